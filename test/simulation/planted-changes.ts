// The lines that each planted bug replaces. If two layers keep a rule (the core, and the record of signatures), the bug
// changes both, because each layer catches a fault of the other.

import type { FaultGroup } from '../../src/simulation/index.ts'
import { seamBugs } from './seam-bugs.ts'
import { setBugs } from './set-bugs.ts'
import { timedChanges } from './timed-changes.ts'

export interface Change {
  /** Path under src/. */
  readonly file: string
  /** Occurs exactly once in the file. */
  readonly from: string
  readonly to: string
}

const record = 'storage/signing/signing-record.ts'
const rules = 'storage/signing/signing-rules.ts'
const outputs = 'replica/voting/outputs.ts'

/** Continues when a signature of its own key arrives that its record lacks. */
const heedless: Change = {
  file: 'replica/voting/signing.ts',
  from: '  #halt({ kind, bytes }: SignedPayload): void {\n',
  to: '  #halt({ kind, bytes }: SignedPayload): void {\n    if (kind !== undefined) return\n',
}

/** Signs payloads of this kind without a line in the record. */
function unrecorded(kind: string): Change[] {
  return [
    { file: record, from: '      number += 1\n', to: `      if (request.kind !== '${kind}') number += 1\n` },
    {
      file: record,
      from: '      fresh.push(entry)\n',
      to: `      if (request.kind !== '${kind}') fresh.push(entry)\n`,
    },
    heedless,
  ]
}

const bothOfOneView: Change = {
  file: rules,
  from: 'if (other === undefined) return',
  to: 'if (other === undefined || other !== undefined) return',
}

const changes: Readonly<Record<string, readonly Change[]>> = {
  // Bugs that the node once had (test/full/simulation/regressions.test.ts).
  'once: listed batch dropped': [
    {
      file: 'replica/blocks/batches-in-hand.ts',
      from: '?? this.#listed.get(id)?.batch ',
      to: '',
    },
    {
      file: 'replica/blocks/chain-head.ts',
      from: '.filter((id) => !this.#batches.isKeptAt(id, height))',
      to: '',
    },
  ],
  'once: commitment made ahead forgotten': [
    {
      file: 'replica/restart.ts',
      from: '[...ofHeight(own.commitments), ...ahead].map(trusted)',
      to: 'ofHeight(own.commitments).map(trusted)',
    },
    {
      file: 'replica/restart.ts',
      from: '    commitments: commitments.map(trusted),\n',
      to: '    commitments: [],\n',
    },
  ],
  'once: sync believed claims': [
    {
      file: 'sync/block-sync.ts',
      from: '!isBusy && finalHeight >= range.from)',
      to: '!isBusy && finalHeight >= range.from + range.count - 1)',
    },
  ],
  'once: sync took batches in any order': [
    {
      file: 'replica/blocks/block-work.ts',
      from: 'batchIds.length !== final.batches.length || batchIds.some((id, at) => id !== final.batches[at]?.id)',
      to: 'batchIds.length !== final.batches.length',
    },
  ],
  'once: signing number shared the next write': [
    {
      file: 'storage/chain-store.ts',
      from: 'await this.store.write([putSealed(metaKeys.signingNumber, encodeNumber(number))], { sync: false })',
      to: 'await Promise.resolve()',
    },
    {
      file: 'storage/chain-store.ts',
      from: '    operations.push(...frames)\n',
      to: '    operations.push(...frames)\n    if (operations.length > 0) operations.push(putSealed(metaKeys.signingNumber, encodeNumber(this.#signingNumber)))\n',
    },
  ],
  'vote-before-sync': [
    {
      file: record,
      from: 'await this.#write(() => this.#options.file.append(lines))',
      to: 'void this.#write(() => this.#options.file.append(lines)).catch(() => undefined)',
    },
    heedless,
  ],
  'key-in-use-not-heeded': [heedless],
  'proposal-not-persisted': unrecorded('proposal'),
  'pool-commitment-not-persisted': unrecorded('pool-commitment'),
  'nullify-not-persisted': unrecorded('nullify'),
  'notarize-not-persisted': unrecorded('notarize'),
  'batch-lost-after-commitment': [
    { file: 'replica/voting/pool-commitments.ts', from: '      basis.addBatch(batch, receivedAt)\n', to: '' },
  ],
  'proposal-lost-after-notarize': [
    {
      file: 'replica/voting/signing-basis.ts',
      from: "    this.#frames.push({ kind: 'block', block })\n",
      to: '',
    },
  ],
  'quorum-off-by-one': [
    {
      file: 'quorum/quorum.ts',
      from: 'powerTotal - faultyMax\n',
      to: 'Math.max(1, powerTotal - faultyMax - 1)\n',
    },
    { file: 'quorum/quorum.ts', from: 'if (2 * quorum - powerTotal <= lyingMax)', to: 'if (lyingMax < 0)' },
  ],
  'nullify-after-finalize': [
    {
      file: 'consensus/voting.ts',
      from: 'view.own.finalize !== undefined || view.own.nullify',
      to: 'view.own.nullify',
    },
    bothOfOneView,
  ],
  'finalize-after-nullify': [
    { file: 'consensus/voting.ts', from: ' || own.nullify || own.finalize', to: ' || own.finalize' },
    bothOfOneView,
  ],
  'missing-notarization-justification': [
    {
      file: 'consensus/voting.ts',
      from: 'if (proposed.madeIn < proposed.view && view?.notarized.has(proposed.blockId)) return true',
      to: 'if (proposed.madeIn < proposed.view) return true',
    },
    {
      file: 'consensus/proposing.ts',
      from: '  if (highest !== undefined) return sign(',
      to: '  const { proposal } = state.views.get(state.view - 1) ?? {}\n  if (proposal !== undefined) return sign(state, { blockId: proposal.blockId, justification }, outputs)\n  if (highest !== undefined) return sign(',
    },
  ],
  'missing-nullification-justification': [
    {
      file: 'consensus/voting.ts',
      from: 'if (view?.nullification === undefined) return false',
      to: 'if (view?.nullification === undefined) continue',
    },
    {
      file: 'consensus/proposing.ts',
      from: 'proposeOn(state, highestBelow(state), outputs)',
      to: 'proposeOn(state, undefined, outputs)',
    },
    {
      file: 'consensus/proposing.ts',
      from: 'if (nullification === undefined) return undefined',
      to: 'if (nullification === undefined) continue',
    },
  ],
  'next-commitment-lists-this-height': [
    {
      file: 'replica/voting/pool-commitments.ts',
      from: 'if (assuming === undefined) return new Set()',
      to: 'if (assuming !== null) return new Set()',
    },
  ],
  'fair-time-as-maximum': [
    {
      file: 'sequencing/order.ts',
      from: 'if (exceedsFaulty(thresholds, power)) return reception.receivedAt\n',
      to: 'if (exceedsFaulty(thresholds, power)) return receptions.at(-1)?.receivedAt\n',
    },
  ],
  'duplicate-id-not-skipped': [
    {
      file: 'replica/blocks/execution.ts',
      from: 'isMessageInChain: (id) => known.has(id)',
      to: 'isMessageInChain: (id) => known.has(id) && false',
    },
  ],
  'timer-not-growing': [
    { file: 'replica/voting/core-timers.ts', from: 'firstViewMs * 2 ** growth', to: 'pace.viewTimeoutMs' },
  ],
  'sync-not-verifying': [
    {
      file: 'replica/peers/open-sync.ts',
      from: 'const verified = verifier.verifyFinalBlock(received)\n',
      to: 'const verified = { ok: verifier !== undefined, detail: "" }\n',
    },
  ],
  'certificate-not-forwarded': [
    {
      file: outputs,
      from: "          transport.publish({ kind: 'certificate', certificate: output.certificate })\n",
      to: '',
    },
  ],
  'restart-with-old-record': [
    {
      file: record,
      from: 'if ((recordNumber ?? 0) >= databaseNumber) return undefined',
      to: 'if (databaseNumber >= 0) return undefined',
    },
    heedless,
  ],
  'line-without-share-for-the-rest': [
    {
      file: 'sequencing/entries.ts',
      from: 'takeFromLine(Math.floor(entriesMax / 2))',
      to: 'takeFromLine(entriesMax)',
    },
  ],
  'order-by-clamped-time': [
    {
      file: 'sequencing/order.ts',
      from: 'receptions.sort((a, b)',
      to: 'for (const [at, each] of receptions.entries()) receptions[at] = { ...each, receivedAt: Math.min(each.receivedAt, clampMs) }\n  receptions.sort((a, b)',
    },
    {
      file: 'sequencing/order.ts',
      from: '  const ordered: OrderedBatch[] = []\n',
      to: '  const times = commitments.map(({ time }) => time).sort((a, b) => a - b)\n  clampMs = times[Math.floor((times.length - 1) / 2)] ?? 0\n  const ordered: OrderedBatch[] = []\n',
    },
    {
      file: 'sequencing/order.ts',
      from: '\nfunction fairTimeOf(',
      to: '\nlet clampMs = 0\nfunction fairTimeOf(',
    },
  ],
  'answered-before-disk': [
    {
      file: 'replica/pool/submission.ts',
      from: 'await isSaved\n',
      to: 'void isSaved\n',
    },
  ],
  'pool-wiped-after-block': [
    {
      file: 'mempool/mempool.ts',
      from: '    kill(messageIds)\n',
      to: '    kill(messageIds)\n    for (const entry of [...this.#entries.values()]) leave(entry)\n',
    },
  ],
  'view-certificate-not-persisted': [
    {
      file: outputs,
      from: '          basis.addCertificate(output.certificate)\n',
      to: '',
    },
  ],
  'listed-batches-not-fetched': [
    {
      file: 'replica/peers/batch-fetcher.ts',
      from: '    if (this.#isStopped) return\n    const { height, holders',
      to: '    if (!this.#isStopped) return\n    const { height, holders',
    },
  ],
  'own-votes-not-pushed-again': [
    {
      file: 'replica/peers/exchange.ts',
      from: 'pushed: ownFrames(core)',
      to: 'pushed: ownFrames(core).slice(0, 0)',
    },
    {
      file: 'replica/peers/height-view.ts',
      from: "for (const [validator, vote] of votes) if (!held?.includes(validator)) frames.push({ kind: 'vote', vote })",
      to: "for (const [validator, vote] of []) if (!held?.includes(validator)) frames.push({ kind: 'vote', vote })",
    },
  ],
  'one-lister-is-enough': [
    {
      file: 'sequencing/order.ts',
      from: 'if (exceedsFaulty(thresholds, power)) return reception.receivedAt\n',
      to: 'if (exceedsFaulty(thresholds, power) || power > 0) return reception.receivedAt\n',
    },
  ],
  'view-timer-on-any-vote': [
    {
      file: 'consensus/timers.ts',
      from: 'exceedsLying(thresholds, powerOf(powers, state.votersSeen))',
      to: 'state.votersSeen.size > 0',
    },
  ],
  'expired-not-skipped': [
    {
      file: 'sequencing/content.ts',
      from: 'if (isNew && isDue(message) && ',
      to: 'if (isNew && ',
    },
  ],
  'checkpoint-before-its-pages': [
    { file: 'storage/chain-store.ts', from: 'await this.store.pages.sync()\n', to: '' },
  ],
  'cleaned-page-lost': [
    {
      file: 'trie/stored-trie.ts',
      from: 'if (!this.#dead.has(id)) this.#reclaim(id, bytes)\n',
      to: '',
    },
  ],
  'leader-not-checked': [
    {
      file: 'consensus/proposals.ts',
      from: 'if (proposal.leader !== leaderOf(state.context.leaders, proposal.view)) return\n',
      to: '',
    },
    {
      file: 'consensus/proposals.ts',
      from: 'const isByLeader = block.header.leader === leaderOf(state.context.leaders, block.header.view)',
      to: 'const isByLeader = block.header.leader >= 0',
    },
    {
      file: 'consensus/proposing.ts',
      from: 'if (state.context.voters.self !== leaderOf(state.context.leaders, state.view)) return false',
      to: 'if (state.context.voters.self === undefined) return false',
    },
  ],
}

interface Search {
  readonly faults: readonly FaultGroup[]
  readonly lies?: readonly string[]
  readonly validators?: number
}

/** Without changes of the validators, so that runs stay as they were when they found something. */
export const everything: Search = { faults: ['network', 'crash', 'disk', 'clock', 'liars'] }
const crashes: Search = { faults: ['crash', 'network'] }
/** Faults under which a bug shows best. Others are searched for under all faults. */
const searches: Readonly<Record<string, Search>> = {
  'once: listed batch dropped': { faults: ['liars'], lies: ['equivocating-voter'] },
  // More validators tell each other what they signed, and one alone has nobody to wait for.
  'once: commitment made ahead forgotten': { faults: ['crash'], validators: 2 },
  'once: sync believed claims': { faults: ['liars', 'crash'], lies: ['sync-liar'] },
  'once: sync took batches in any order': { faults: ['liars', 'crash'], lies: ['sync-liar'] },
  'once: signing number shared the next write': { faults: ['disk'] },
  'vote-before-sync': crashes,
  'proposal-not-persisted': crashes,
  'notarize-not-persisted': { faults: ['crash', 'liars'], lies: ['twin'] },
  'nullify-not-persisted': crashes,
  'proposal-lost-after-notarize': crashes,
  'answered-before-disk': crashes,
  'view-certificate-not-persisted': {
    faults: ['crash', 'liars'],
    lies: ['twin', 'vote-completer'],
  },
  'batch-lost-after-commitment': { faults: ['crash', 'liars'], lies: ['batch-withholder'] },
  'finalize-after-nullify': crashes,
  'nullify-after-finalize': crashes,
  'missing-notarization-justification': crashes,
  'missing-nullification-justification': crashes,
  'own-votes-not-pushed-again': crashes,
  'restart-with-old-record': { faults: ['disk'] },
  'key-in-use-not-heeded': { faults: ['liars'], lies: ['copied-home'] },
  'timer-not-growing': { faults: ['network'] },
  'sync-not-verifying': { faults: ['liars', 'crash'], lies: ['sync-liar'] },
  'order-by-clamped-time': { faults: ['clock', 'liars'] },
  'checkpoint-before-its-pages': { faults: ['crash'] },
  'newcomers-alone-are-alive': { faults: ['disk', 'crash', 'validators'] },
  'set-of-a-notarized-block': { faults: [...everything.faults, 'validators'], lies: ['quorum-chooser'] },
}

export function searchedIn(name: string): Search {
  if (seamBugs.some((bug) => bug.name === name)) return { faults: ['seams'] }
  const isOfSets = setBugs.some((bug) => bug.name === name)
  return searches[name] ?? (isOfSets ? { faults: [...everything.faults, 'validators'] } : everything)
}

/** @throws Error for a bug without changes. */
export function changesOf(name: string): readonly Change[] {
  const found =
    changes[name] ?? timedChanges[name] ?? [...setBugs, ...seamBugs].find((bug) => bug.name === name)?.changes
  if (found === undefined) throw new Error(`no change is written down for the bug ${name}`)
  return found
}
