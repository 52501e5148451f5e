// From `Client.send` to a published batch: the producer and the submission log.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'split-group-reported-as-final',
    patch: { file: 'util/adjacent.ts', from: ' && position.height === height', to: '' },
    killedBy: 'a wait for a group succeeds only if its messages are final next to each other',
  },
  {
    name: 'log-emptied-before-its-batch-is-saved',
    patch: {
      file: 'node/replica/blocks/held-batches.ts',
      from: 'for (const number of numbers) this.#removedLogEntries.push(number)',
      to: 'void this.#options.store.saveStep({ removedLogEntries: numbers })',
    },
    killedBy: 'after a power cut at any moment, every acknowledged message is restored',
  },
  {
    name: 'answered-before-the-append',
    patch: { file: 'node/replica/pool/submission.ts', from: 'await appended', to: '' },
    killedBy: 'after a power cut at any moment, every acknowledged message is restored',
  },
  {
    name: 'log-dropped-at-start',
    patch: {
      file: 'node/replica/restart.ts',
      from: 'for (const { batch } of ofLog) batches.keep(batch)',
      to: '',
    },
    killedBy: 'a start replaces the log with one batch',
  },
  {
    name: 'batch-overtakes-log',
    patch: {
      file: 'node/replica/pool/submission.ts',
      from: 'this.#publishLog()\n      const added',
      to: 'const added',
    },
    killedBy: 'a vote, a group and a large request each publish the log first',
  },
  {
    name: 'log-ignores-the-quota',
    patch: {
      file: 'node/replica/pool/submission-log.ts',
      from: 'return mempool.hasRoomForOwn(',
      to: 'return true || mempool.hasRoomForOwn(',
    },
    killedBy: 'small requests fill the pool of a halted chain no further',
  },
  {
    name: 'logged-messages-free-their-room',
    patch: {
      file: 'core/mempool/shares.ts',
      from: "return admission.kind === 'admitted' ? admission : charge(",
      to: "if (admission.kind === 'admitted') this.release(admission.charge)\n    return charge(",
    },
    killedBy: 'small requests fill the pool of a halted chain no further',
  },
  {
    name: 'log-passes-for-group',
    patch: {
      file: 'node/replica/pool/submission.ts',
      from: 'only batches.\n    this.#publishLog()',
      to: 'only batches.',
    },
    killedBy: 'logged messages do not count as a group',
  },
  {
    name: 'log-kept-at-stop',
    patch: {
      file: 'node/replica/pool/submission.ts',
      from: 'onStopping(): void {\n    this.#publishLog()',
      to: 'onStopping(): void {',
    },
    killedBy: 'a node that stops publishes its log',
  },
] satisfies Mutant[]
