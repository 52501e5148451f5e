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
      from: 'id !== undefined && id === claimed',
      to: 'id !== undefined',
    },
    killedBy: 'a signed message that no longer matches its id is not sent',
  },
  {
    name: 'sealed-message-signed-afterwards',
    patch: { file: 'client/signing/signing.ts', from: 'isSealed(signing.message.data)', to: 'false' },
    killedBy: 'sign and seal combine only in ways that readers accept',
  },
] satisfies Mutant[]
