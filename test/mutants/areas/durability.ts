// What a node keeps or hands over when it crashes, stops or leaves: the submission log and the signing number's file.
import type { Mutant } from '../index.ts'

const log = 'node/replica/pool/submission-log.ts'
const numberFile = 'state/storage/signing/number-file.ts'
const leaving = 'node/replica/peers/leaving.ts'

export default [
  {
    name: 'log-entry-overwrites-the-last',
    patch: { file: log, from: 'this.#lastNumber = number', to: '' },
    killedBy: 'each acknowledgement takes one write, no signature and no time',
  },
  {
    name: 'log-write-not-awaited',
    patch: { file: log, from: 'await store.saveStep(', to: 'void store.saveStep(' },
    killedBy: 'after a power cut at any moment, every acknowledged message is restored',
  },
  {
    name: 'log-outlives-its-batch',
    patch: { file: log, from: 'batches.removeLogEntries(this.#saved.splice(0))', to: '' },
    killedBy: 'the write that saves the batch empties the log',
  },
  {
    name: 'late-log-entry-kept',
    patch: { file: log, from: 'if (this.isEmpty) batches', to: 'if (false) batches' },
    killedBy: 'a vote does not wait for an append, whose entry a later write deletes',
  },
  {
    name: 'log-restored-backwards',
    patch: { file: log, from: 'saved.flatMap(', to: 'saved.toReversed().flatMap(' },
    killedBy: 'a start replaces the log with one batch',
  },
  {
    name: 'restored-log-not-pinned',
    patch: { file: log, from: 'pinned: true', to: 'pinned: false' },
    killedBy: 'a start replaces the log with one batch',
  },
  {
    name: 'restored-log-dated-by-its-oldest-entry',
    patch: { file: log, from: 'saved.at(-1)?.receivedAt', to: 'saved.at(0)?.receivedAt' },
    killedBy: 'a restored log has the time of its newest entry',
  },
  {
    name: 'log-never-due',
    patch: { file: 'node/replica/pool/submission.ts', from: 'else this.#timer.plan()', to: '' },
    killedBy: 'each acknowledgement takes one write, no signature and no time',
  },
  {
    name: 'stopping-node-keeps-its-log',
    patch: { file: 'node/process/node.ts', from: 'parts.add(() => replica.onStopping())', to: '' },
    killedBy: 'a stopping validator hands its logged messages to its peers',
  },
  {
    name: 'stopping-node-drops-its-gossip',
    patch: {
      file: 'node/network/gossip/gossip.ts',
      from: 'next !== undefined; next = this.#next())',
      to: 'false; )',
    },
    killedBy: 'a stopping validator hands its logged messages to its sentry',
  },
  {
    name: 'outgoing-ignores-its-log',
    patch: { file: leaving, from: ' + Math.sign(mempool.logged.count)', to: '' },
    killedBy: 'an outgoing validator must not stop while its submission log has messages',
  },
  {
    name: 'outgoing-ignores-its-batches',
    patch: { file: leaving, from: 'mempool.stats().pinnedBatches + ', to: '' },
    killedBy: 'an outgoing validator may stop once enough others',
  },
  {
    name: 'outgoing-trusts-the-faulty',
    patch: { file: leaving, from: 'faultyMax + 1', to: 'faultyMax' },
    killedBy: 'an outgoing validator may stop once enough others',
  },
  {
    name: 'outgoing-asks-for-an-earlier-block',
    patch: { file: leaving, from: 'powerAt(from - 1)', to: 'powerAt(from - 2)' },
    killedBy: 'an outgoing validator may stop once enough others',
  },
  {
    name: 'outgoing-a-height-early',
    patch: { file: leaving, from: 'height + 1 < from', to: 'height + 2 < from' },
    killedBy: 'a validator is not outgoing until it has the last block of its term',
  },
  {
    name: 'signing-number-appended',
    patch: { file: numberFile, from: "? 'w' : 'r+'", to: "? 'w' : 'a'" },
    killedBy: 'each signing number overwrites the last',
  },
  {
    name: 'signing-number-written-at-the-cursor',
    patch: {
      file: numberFile,
      from: 'writeAll(this.#handle, operation.value, 0)',
      to: 'this.#handle.write(operation.value)',
    },
    killedBy: 'each signing number overwrites the last',
  },
  {
    name: 'damaged-number-file-not-truncated',
    patch: { file: numberFile, from: "? 'w' : 'r+'", to: "? 'a' : 'r+'" },
    killedBy: 'a start replaces a damaged file',
  },
  {
    name: 'number-file-unchecked',
    patch: { file: numberFile, from: 'value && checksumFault(key, value) === undefined', to: 'value' },
    killedBy: 'the signing number outlives the process at once',
  },
  {
    name: 'outdated-number-file-wins',
    patch: { file: numberFile, from: ' && Buffer.compare(this.#value, stored) > 0', to: '' },
    killedBy: 'the signing number outlives the process at once',
  },
  {
    name: 'synced-number-only-in-its-file',
    patch: {
      file: 'state/storage/level.ts',
      from: '!sync && this.#number.tryWrite',
      to: 'this.#number.tryWrite',
    },
    killedBy: 'the signing number outlives the process at once',
  },
  {
    name: 'signature-sent-before-its-number',
    patch: {
      file: 'node/replica/voting/outputs.ts',
      from: 'await store.noteSigningNumber(',
      to: 'void store.noteSigningNumber(',
    },
    killedBy: 'is saved for, signed, numbered and published, in that order',
  },
  {
    name: 'signing-numbers-written-concurrently',
    patch: {
      file: numberFile,
      from: 'undefined\n    return this.#writes.run(',
      to: 'undefined\n    return new SerialQueue().run(',
    },
    killedBy: 'a write that hangs holds back its callers and later numbers',
  },
  {
    name: 'repeated-signing-number-not-awaited',
    patch: {
      file: 'state/storage/chain-store.ts',
      from: '    }\n    await this.#numberWrite',
      to: '      await this.#numberWrite\n    }',
    },
    killedBy: 'a write that hangs holds back its callers and later numbers',
  },
  {
    name: 'signing-number-written-on-the-main-thread',
    patch: {
      file: numberFile,
      from: 'await writeAll(this.#handle, operation.value, 0)',
      to: "process.getBuiltinModule('fs').writeSync(this.#handle.fd, operation.value, 0, 12, 0)",
    },
    killedBy: 'a write that hangs holds back its callers and later numbers',
  },
] satisfies Mutant[]
