// From `Client.send` to a published batch: the producer and drafts.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'drafts-deleted-before-their-batch',
    patch: {
      file: 'replica/blocks/held-batches.ts',
      from: 'this.#superseded.push(entry.batch.id)',
      to: 'this.#due.size > 0 && this.#options.store.saveStep({ batches: [], removedPoolBatches: [entry.batch.id] })',
    },
    killedBy: 'after a power cut at any moment, every acknowledged message is restored',
  },
  {
    name: 'batch-overtakes-drafts',
    patch: { file: 'replica/pool/submission.ts', from: 'if (!isDraft) this.#publishDrafts()', to: '' },
    killedBy: 'a vote, a group and a large request each publish the drafts first',
  },
  {
    name: 'draft-offered-to-others',
    patch: {
      file: 'mempool/mempool.ts',
      from: 'return this.#drafts.has(batchId) || undeclared',
      to: 'return undeclared',
    },
    killedBy: 'a draft is pending for clients, but is neither offered',
  },
  {
    name: 'merged-drafts-free-their-room',
    patch: {
      file: 'mempool/shares.ts',
      from: "return admission.kind === 'admitted' ? admission : charge(",
      to: "if (admission.kind === 'admitted') this.release(admission.charge)\n    return charge(",
    },
    killedBy: 'small requests fill the pool of a halted chain no further',
  },
  {
    name: 'draft-passes-for-group',
    patch: {
      file: 'replica/pool/submission.ts',
      from: 'for the group.\n    this.#publishDrafts()',
      to: 'for the group.',
    },
    killedBy: 'a draft does not count as a group',
  },
  {
    name: 'drafts-kept-at-stop',
    patch: {
      file: 'replica/pool/submission.ts',
      from: 'onStopping(): void {\n    this.#publishDrafts()',
      to: 'onStopping(): void {',
    },
    killedBy: 'a node that stops publishes its drafts',
  },
  {
    name: 'call-overtakes-side-queue',
    patch: {
      file: 'client/writing/producer.ts',
      from: ' || call.keys.some((key) => this.#sideQueues.has(key))',
      to: '',
    },
    killedBy: 'whatever is refused, throttled or slow, every call settles',
  },
  {
    name: 'refusal-fails-all-sharers',
    patch: {
      file: 'client/writing/producer.ts',
      from: 'calls.length > 1 && (isRefusal(error) || ',
      to: 'calls.length > 1 && (',
    },
    killedBy: 'an invalid or forbidden message fails only its own call',
  },
  {
    name: 'quota-fails-all-sharers',
    patch: { file: 'client/writing/producer.ts', from: ' || error instanceof OverQuota', to: '' },
    killedBy: 'calls that the quota covers are accepted',
  },
  {
    name: 'unencodable-call-fails-sharers',
    patch: { file: 'client/writing/call.ts', from: 'return this.reject(error)', to: 'throw error' },
    killedBy: 'a message that cannot be encoded fails only its own call',
  },
  {
    name: 'empty-group-sent',
    patch: {
      file: 'client/writing/send-many.ts',
      from: 'messages.length === 0 ? Promise.resolve([]) : ',
      to: '',
    },
    killedBy: 'an empty group does not end sendMany',
  },
  {
    name: 'side-queue-keeps-namespaces',
    patch: { file: 'client/writing/producer.ts', from: 'this.#release(request.calls, queue)', to: '' },
    killedBy: 'a call with two namespaces does not tie one to the other afterwards',
  },
] satisfies Mutant[]
