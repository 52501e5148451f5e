// What a sender checks before a message leaves it, and what its errors say.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'opens-at-sent-unsealed',
    patch: { file: 'client/json/outgoing.ts', from: '!== null && !isSealed(data)', to: '!== null && false' },
    killedBy: 'an unsealed message with opensAt is neither sent nor signed',
  },
  {
    name: 'changed-signed-message-sent',
    patch: {
      file: 'client/json/outgoing.ts',
      from: 'id === claimed',
      to: 'id !== undefined',
    },
    killedBy: 'a signed message that no longer matches its id is not sent',
  },
  {
    name: 'sealed-message-signed-afterwards',
    patch: { file: 'client/signing/signing.ts', from: 'isSealed(signing.message.data)', to: 'false' },
    killedBy: 'sign and seal combine only in ways that readers accept',
  },
  {
    name: 'never-one-block-early',
    patch: {
      file: 'client/consumer/delivery.ts',
      from: 'latest >= expiresAt',
      to: 'latest + 1 >= expiresAt',
    },
    killedBy: 'a delivery is final, pending or never',
  },
  {
    name: 'never-despite-pruning',
    patch: { file: 'client/consumer/delivery.ts', from: 'pruned.has(id) ?', to: 'false ?' },
    killedBy: 'one pruned block of a window rules out',
  },
  {
    name: 'changed-message-called-never',
    patch: {
      file: 'client/consumer/delivery.ts',
      from: 'height: expiresAt }).ok',
      to: 'height: expiresAt })',
    },
    killedBy: 'a changed, unsigned or void message gets no answer',
  },
] satisfies Mutant[]
