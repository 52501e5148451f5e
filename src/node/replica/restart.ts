// Crash recovery (protocol D2). At startup, restores three things: the chain state, from the last blocks; the pool; and
// consensus at the current height, from its saved frames (blocks and certificates) and the signing record (the file of
// this validator's latest signatures).
import {
  type ChainState,
  genesisState,
  restoreState,
  restoreWindowBlocks,
  trieRulesAt,
} from '../../core/chain/index.ts'
import { decodingLimits, maxJustification, predecessorsOf } from '../../core/codec/index.ts'
import type { RestoredHeight } from '../../core/consensus/index.ts'
import { beaconOf, sha256 } from '../../core/crypto/native/index.ts'
import { assert } from '../../util/assert.ts'
import { mark } from '../../util/marks.ts'
import {
  type ChainStore,
  corrupted,
  type HeightFrame,
  type LogEntry,
  type PoolBatch,
  type RecordedSignature,
} from '../../state/storage/index.ts'
import type { StateTrie } from '../../core/trie/index.ts'
import type {
  Block,
  Certificate,
  Genesis,
  Height,
  PoolCommitment,
  Proposal,
  Verified,
  Vote,
} from '../../core/types/index.ts'
import { type Pace, unpaced } from '../../util/steps.ts'
import type { HeldBatches } from './blocks/held-batches.ts'
import { StoredSummaries } from './blocks/stored-summaries.ts'
import type { PoolAdmission } from './pool/pool-admission.ts'
import type { Renewal } from './pool/renewal.ts'
import type { SubmissionLog } from './pool/submission-log.ts'
import { type Keys, trusted, type Verifier } from './ports.ts'
import { ValidatorSets, storedRules } from './validator-sets.ts'
import { nativeSchemes, type Schemes } from './signature-schemes.ts'
import { statementOf } from './signing/own-statements.ts'
import type { AnySigning } from './signing/signing.ts'

/** Rebuilds the chain state at the tip from the most recent blocks, and replays the trie up to the tip. */
export async function loadChain(options: {
  genesis: Genesis
  store: ChainStore
  trie: StateTrie
  schemes?: Schemes
  /** Lets probes be answered during a long replay. */
  newPace?: (() => Pace) | undefined
}): Promise<ChainState> {
  const { genesis, store, trie, schemes = nativeSchemes } = options
  const { height } = store.tip
  await catchUpTrie(genesis, store, trie, options.newPace?.() ?? unpaced)
  if (height === 0) return genesisState(genesis, sha256)
  const blocks = []
  for (let at = Math.max(1, height - restoreWindowBlocks + 1); at <= height; at++) {
    const outline = await store.readOutline(at)
    if (outline === undefined)
      throw corrupted(`block ${at}`, `it is missing, although the latest block is ${height}`)
    blocks.push(outline)
  }
  const last = blocks.at(-1)?.block
  assert(last !== undefined, 'a chain without blocks')
  const output = schemes.vrfOutputOf(last.header.vrfProof)
  assert(output !== undefined, 'the last block has no VRF output')
  const convictions = await store.readConvictions()
  const known = await ValidatorSets.of(genesis, store)
  const [set, nextSet] = [known.at(height + 1)?.set, known.at(height + 2)?.set]
  assert(set !== undefined && nextSet !== undefined, 'the next heights have no validators')
  if (set.hash !== last.header.nextValidatorsHash)
    throw corrupted(`validator set of height ${height + 1}`, 'it does not match the latest block')
  return restoreState({
    genesis,
    sha256,
    recent: blocks,
    beacon: beaconOf(output),
    trie: trie.top,
    convicted: convictions.map(({ validator }) => validator),
    sets: { set, nextSet },
    summaries: await new StoredSummaries(store).ofNextBlock(),
  })
}

/** Replays the blocks since the trie's checkpoint and compares each root with its header. A mismatch means that the
 *  database is damaged: LevelDB silently drops damaged records, even from the middle of its write-ahead log. */
async function catchUpTrie(genesis: Genesis, store: ChainStore, trie: StateTrie, pace: Pace): Promise<void> {
  const { tip } = store
  if (trie.height > tip.height)
    throw corrupted('trie', `it is for block ${trie.height}, but the latest block is ${tip.height}`)
  const rulesAt = await storedRules(genesis, store)
  for (let height = trie.height + 1; height <= tip.height; height++) {
    if (pace.isDue()) await pace.pause()
    const [messages, block] = [await store.readMessages(height), await store.readHeader(height)]
    if (messages === undefined || block === undefined)
      throw corrupted(`block ${height}`, `it is missing, although the latest block is ${tip.height}`)
    const data = messages.map(({ message }) => message.data)
    const executed = await trie.execute(height - 1, data, trieRulesAt(rulesAt(height).set, height))
    if (executed?.stateRoot !== block.header.stateRoot)
      throw corrupted(`block ${height}`, 'its messages do not produce the state root in its header')
    const writes = await trie.append(executed)
    assert(writes !== undefined, 'the trie forgot what it just executed')
    await store.saveTrie(writes)
  }
}

interface HeightSources {
  readonly genesis: Genesis
  readonly keys: Keys
  readonly signing: AnySigning | undefined
  readonly verifier: Verifier
  readonly sets: Pick<ValidatorSets, 'indexOf'>
}

interface SavedHeight {
  readonly restored: RestoredHeight
  readonly listed: readonly PoolCommitment[]
}

/** Loads a height's saved frames and this validator's signatures at that height. The result also has this validator's
 *  pool commitments: one signed in advance for the next height, and those whose batches peers
 *  may still request. */
export async function loadHeight(
  options: HeightSources & { readonly store: ChainStore },
  height: Height,
): Promise<SavedHeight> {
  return heightFrom(options, height, await options.store.loadFrames(height))
}

/** Like `loadHeight`, from frames that are already loaded. */
export function heightFrom(
  options: HeightSources,
  height: Height,
  frames: readonly HeightFrame[],
): SavedHeight {
  const { verifier } = options
  const own = statementsOf(options, options.signing?.entries() ?? [])
  const blocks = new Map<string, Block>()
  const certificates: Verified<Certificate>[] = []
  for (const frame of frames) {
    if (frame.kind === 'block' && frame.block.header.height === height) {
      const block = withOwnSignature(frame.block, own.proposals)
      if (verifier.verifyFrame({ kind: 'block', block }).ok) blocks.set(block.id, block)
    }
    if (
      frame.kind === 'certificate' &&
      frame.certificate.height === height &&
      verifier.verifyFrame(frame).ok
    ) {
      certificates.push(trusted(frame.certificate))
    }
  }
  const ofHeight = <T extends { readonly height: Height }>(items: readonly T[]) =>
    items.filter((item) => item.height === height)
  const proposals = ofHeight(own.proposals).map((proposal) => {
    const block = blocks.get(proposal.blockId)
    const below = certificates.filter(({ view, kind }) => view < proposal.view && kind !== 'finalization')
    // Peers reject a proposal with more certificates, and request the older ones.
    const justification = below.sort((a, b) => a.view - b.view).slice(-maxJustification)
    return trusted({ ...proposal, justification, ...(block === undefined ? {} : { block }) })
  })
  const ahead = own.commitments.filter((commitment) => commitment.height === height + 1)
  const restored: RestoredHeight = {
    blocks: [...blocks.values()],
    certificates,
    commitments: [...ofHeight(own.commitments), ...ahead].map(trusted),
    votes: ofHeight(own.votes).map(trusted),
    proposals,
  }
  return {
    restored,
    listed: own.commitments.filter((commitment) => commitment.height >= height),
  }
}

/** Restores the saved pool and log, and the batches that this validator's signatures depend on. Deletes the others. */
export async function restorePool(options: {
  readonly pooled: readonly PoolBatch[]
  readonly logged: readonly LogEntry[]
  /** This validator's commitments, from `loadHeight`, whose batches others may still request. */
  readonly commitments: readonly PoolCommitment[]
  /** The saved frames. A block's batches are among those that its commitments list. */
  readonly frames?: readonly HeightFrame[]
  readonly batches: Pick<HeldBatches, 'restore' | 'get' | 'keep' | 'removeLogEntries' | 'collect'>
  readonly submissionLog: Pick<SubmissionLog, 'restore'>
  readonly admission: Pick<PoolAdmission, 'offer'>
  readonly renewal: Pick<Renewal, 'reportDropped' | 'renewIfDue'>
}): Promise<void> {
  const { logged, commitments, frames = [], batches, submissionLog, admission, renewal } = options
  batches.restore(options.pooled)
  const ofBlocks = frames.flatMap((frame) => (frame.kind === 'block' ? frame.block.commitments : []))
  for (const { height, entries } of [...commitments, ...ofBlocks])
    for (const batch of entries.flatMap(({ batchId }) => batches.get(batchId) ?? []))
      batches.keep(batch, height)
  const ofLog = submissionLog.restore(logged)
  const pooled = [...predecessorsFirst(options.pooled), ...ofLog]
  await renewal.reportDropped(pooled)
  const from = { kind: 'restored' } as const
  await Promise.all(
    pooled.map(({ batch, receivedAt, pinned }) =>
      admission.offer({ batch, from, isPinned: pinned, receivedAt }),
    ),
  )
  renewal.renewIfDue()
  for (const { batch } of ofLog) batches.keep(batch)
  batches.removeLogEntries(logged.map(({ number }) => number))
  await batches.collect()
}

/** Stable topological sort: each batch comes after the earlier batches that it names as predecessors. Receive times do
 *  not reflect that order if a batch was saved for a block before it entered the pool. */
function predecessorsFirst(pooled: readonly PoolBatch[]): PoolBatch[] {
  const left = new Map(pooled.map((saved) => [saved.batch.id, saved]))
  const ordered: PoolBatch[] = []
  const stack = pooled.toReversed()
  for (let top = stack.at(-1); top !== undefined; top = stack.at(-1)) {
    const earlier = predecessorsOf(top.batch).flatMap((id) => left.get(id) ?? [])
    if (earlier.length === 0) {
      stack.pop()
      if (left.delete(top.batch.id)) ordered.push(top)
    }
    for (const saved of earlier) stack.push(saved)
  }
  return ordered
}

/** This validator's signatures at a height that the consensus core does not know of, because the database was lost or
 *  the signing record was recovered (protocol D2). Undefined if there are none. */
export function signedEarlier(
  options: Parameters<typeof statementsOf>[0] & { readonly signing: AnySigning | undefined },
  height: Height,
): RestoredHeight | undefined {
  const earlier = options.signing?.earlier(height) ?? []
  if (earlier.length === 0) return undefined
  mark('a recorded signature was sent again by a node that did not know of it')
  const { commitments, votes, proposals } = statementsOf(options, earlier)
  return {
    blocks: [],
    certificates: [],
    commitments: commitments.map(trusted),
    votes: votes.map(trusted),
    proposals: proposals.map(trusted),
  }
}

interface OwnSignatures {
  readonly commitments: PoolCommitment[]
  readonly votes: Vote[]
  readonly proposals: Proposal[]
}

function statementsOf(
  {
    genesis,
    keys,
    sets,
  }: { readonly genesis: Genesis; readonly keys: Keys; readonly sets: Pick<ValidatorSets, 'indexOf'> },
  entries: readonly RecordedSignature[],
): OwnSignatures {
  const own: OwnSignatures = { commitments: [], votes: [], proposals: [] }
  const validator = sets.indexOf(keys.votingKey)
  if (validator === undefined) return own
  const { entriesMax } = decodingLimits(genesis)
  for (const { subject, bytes, signature } of entries) {
    const statement = statementOf({ kind: subject.kind, bytes, signature }, { validator, entriesMax })
    if (statement?.kind === 'pool-commitment') own.commitments.push(statement.commitment)
    if (statement?.kind === 'proposal') own.proposals.push(statement.proposal)
    if (statement?.kind === 'vote') own.votes.push(statement.vote)
  }
  return own
}

/** A validator saves its own block before signing it, so the signature exists only in the signing record. */
function withOwnSignature(block: Block, proposals: readonly Proposal[]): Block {
  const own = proposals.find(({ blockId, view }) => blockId === block.id && view === block.header.view)
  return own === undefined ? block : { ...block, signature: own.signature.slice() }
}
