// The verified consumer, and the failover of clients.
import type { Mutant } from '../index.ts'

const resumes = 'a consumer that resumes from any cursor yields exactly the items after it'

const vectors = 'every span vector is accepted or refused as it says'

export default [
  {
    name: 'jump-crosses-set-change',
    patch: {
      file: 'proofs/anchor.ts',
      from: 'isOneTerm && first.nextValidatorsHash === next.validatorsHash',
      to: 'true',
    },
    killedBy: vectors,
  },
  {
    name: 'jump-covers-checkpoint',
    patch: { file: 'proofs/anchor.ts', from: 'pinned < first.height || pinned >= next.height', to: 'true' },
    killedBy: vectors,
  },
  {
    name: 'cursor-passes-unread-messages',
    patch: { file: 'light/consume.ts', from: 'entry === messages.at(-1)', to: 'true' },
    killedBy: resumes,
  },
  {
    name: 'resumed-consumer-repeats-block',
    patch: { file: 'light/consume.ts', from: 'index < next.index', to: 'false' },
    killedBy: resumes,
  },
  {
    name: 'consumer-yields-untied-page',
    patch: { file: 'light/pages.ts', from: 'if (end.id === pin.id)', to: 'if (true)' },
    killedBy: 'before a trusted checkpoint, a consumer yields only blocks that lead to it',
  },
  {
    name: 'tip-ahead-of-yielded-block',
    patch: {
      file: 'light/light-client.ts',
      from: 'trustedBlockOf(this.trust, block)',
      to: 'trustedBlockOf(this.trust, blocks.at(-1))',
    },
    killedBy: 'tip is the last block that it has yielded',
  },
  {
    name: 'position-saved-after-failed-output',
    patch: { file: 'cli/commands/follow/position-file.ts', from: 'if (isWritten && ', to: 'if (' },
    killedBy: 'no position is saved past output that could not be written',
  },
  {
    name: 'writer-gives-up-at-restart',
    patch: { file: 'client/polling.ts', from: '!isDown(error)', to: 'true' },
    killedBy: 'a writer outlasts a restart of its only node',
  },
] satisfies Mutant[]
