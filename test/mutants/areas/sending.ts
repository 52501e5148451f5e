// Faults of the client's queue, its links and its watcher.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'link-names-no-node',
    patch: { file: 'client/writing/link.ts', from: 'run({ ...own, nodeId: this.nodeId })', to: 'run(own)' },
    killedBy: 'a writer stays with the node of a balancer',
  },
  {
    name: 'repeated-request-skips-a-failed-array',
    patch: { file: 'client/writing/writer.ts', from: ' && !isAfterFailure(entry)', to: '' },
    killedBy: 'sendMany omits an array from a repeated request',
  },
  {
    name: 'quota-uses-up-patience',
    patch: {
      file: 'client/writing/failures.ts',
      from: ' = entry.stuckSinceMs = undefined',
      to: ' = undefined',
    },
    killedBy: 'a long wait for a quota does not use up the patience for a restart',
  },
  {
    name: 'denial-hides-quota',
    patch: {
      file: 'client/writing/failures.ts',
      from: 'error instanceof OverQuota)\n      .sort',
      to: 'error instanceof OverQuota && errors.length === 1)\n      .sort',
    },
    killedBy: 'sendMany waits for the quota for a resend',
  },
  {
    name: 'acknowledgement-unchecked',
    patch: {
      file: 'client/writing/writer.ts',
      from: '&& !isMadeUp(id)) throw invalid()',
      to: '&& false) throw invalid()',
    },
    killedBy: 'an acknowledgement counts only with the ids of the messages',
  },
  {
    name: 'call-overtakes-paused-one',
    patch: { file: 'client/writing/link.ts', from: 'firstBlocked(key) < entry.number', to: 'false' },
    killedBy: 'a call does not overtake a paused one of its namespace',
  },
  {
    name: 'refusal-blames-the-first-call',
    patch: {
      file: 'client/writing/refusals.ts',
      from: 'parts.length === 1 ? [parts[0] as Part] : []',
      to: '[parts[0] as Part]',
    },
    killedBy: 'an invalid or forbidden message fails only its own call',
  },
  {
    name: 'quota-fails-all-sharers',
    patch: {
      file: 'client/writing/refusals.ts',
      from: 'error instanceof OverQuota && parts.length > 1',
      to: 'false',
    },
    killedBy: 'calls that the quota covers are accepted',
  },
  {
    name: 'empty-array-is-sent',
    patch: {
      file: 'client/writing/send-many.ts',
      from: 'messages.length === 0 ? Promise.resolve([]) : ',
      to: '',
    },
    killedBy: 'an empty group does not end sendMany',
  },
  {
    name: 'resend-gets-a-new-since',
    patch: {
      file: 'client/writing/entry.ts',
      from: 'if (this.copies++ === 0) this.firstHeight',
      to: 'if (this.copies++ >= 0) this.firstHeight',
    },
    killedBy: 'a first request has a since, and a resend keeps it',
  },
  {
    name: 'lagging-node-gets-writes',
    patch: {
      file: 'client/writing/anchor.ts',
      from: 'if (tip.height < anchor.height) {',
      to: 'if (false) {',
    },
    killedBy: 'a node that is behind the anchor gets no write',
  },
  {
    name: 'own-copy-is-a-duplicate',
    patch: {
      file: 'client/writing/entry.ts',
      from: 'this.#acknowledgedCount === this.copies ?',
      to: 'true ?',
    },
    killedBy: 'equal messages in one call, and those that a node knows, are marked',
  },
  {
    name: 'queued-repeat-is-sent',
    patch: {
      file: 'client/writing/queue.ts',
      from: 'inCall.has(at) || isQueued(ids[at])',
      to: 'inCall.has(at)',
    },
    killedBy: 'sendMany stops at a repeat in its input',
  },
  {
    name: 'retry-of-send-many-is-a-duplicate',
    patch: {
      file: 'client/writing/send-many.ts',
      from: 'for (const each of yielded) sender.queue.remember(each)',
      to: '',
    },
    killedBy: 'the retry of a sendMany that failed succeeds once',
  },
  {
    name: 'position-is-not-proven',
    patch: { file: 'client/writing/lookup.ts', from: 'isProven ? anchor.sets : undefined', to: 'undefined' },
    killedBy: 'a wait refuses a position that its proof does not show',
  },
  {
    name: 'close-drops-queued-sends',
    patch: { file: 'client/writing/sender.ts', from: 'blocksFlush || !hasFailed', to: 'blocksFlush' },
    killedBy: 'close delivers the sends that were not awaited',
  },
  {
    name: 'sign-ignores-its-turn',
    patch: { file: 'client/connect/connect.ts', from: '{ signal }), ready])', to: '{ signal })])' },
    killedBy: 'tasks that sign and then send keep their order',
  },
  {
    name: 'send-many-reads-a-changed-array',
    patch: { file: 'client/connect/connect.ts', from: 'Array.from(given, copyIfValid)', to: 'given' },
    killedBy: 'sendMany of an array sends what the array held at the call',
  },
  {
    name: 'send-overtakes-earlier-calls',
    patch: { file: 'client/connect/turns.ts', from: 'this.#lines.size === 0', to: 'true' },
    killedBy: 'a send follows the calls that were started before it',
  },
  {
    name: 'timestamp-excuses-repeat',
    patch: {
      file: 'client/writing/entry.ts',
      from: 'if (!isSigned) this.plain',
      to: 'if (!isSigned && !message.timestamp) this.plain',
    },
    killedBy: 'a timestamp does not excuse a repeat, whether the user',
  },
  {
    name: 'close-does-not-wait',
    patch: {
      file: 'client/writing/sender.ts',
      from: 'if (entries.length === 0 && queue.expired.size === 0 && !earlier) return',
      to: 'return',
    },
    killedBy: 'close waits until what was sent is final',
  },
  {
    name: 'aborted-retry-denies-stored-message',
    patch: { file: 'client/writing/sender.ts', from: 'this.queue.mayHaveStored(entry.ids)', to: 'false' },
    killedBy: 'an aborted retry says that its message may become final',
  },
  {
    name: 'each-call-scans-the-queue',
    patch: {
      file: 'client/writing/link.ts',
      from: 'this.#scan?.candidates.add(entry)',
      to: 'this.#scan = undefined',
    },
    killedBy: 'a call behind a paused one costs no pass',
  },
  {
    name: 'unknown-message-is-overtaken',
    patch: { file: 'client/writing/queue.ts', from: "entry.moveTo('unknown')", to: 'this.#remove(entry)' },
    killedBy: 'a message that no node has acknowledged stops its namespace too',
  },
] satisfies Mutant[]
