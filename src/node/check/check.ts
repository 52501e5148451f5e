// `diseq check`: an offline integrity check of a stopped node's home. It replays the chain from genesis into a second
// database and compares the two key by key. Data not derived from the chain is verified by checksum and signatures. It
// reads only the home's own files.
import { publicKeyOf } from '../../core/crypto/native/index.ts'
import { checkpointIn } from '../../state/home/checkpoint.ts'
import { loadConfig } from '../../state/home/config.ts'
import { readGenesisFile } from '../../state/home/genesis.ts'
import { homePaths } from '../../state/home/home.ts'
import { readVotingKeys } from '../../state/home/keys.ts'
import { isOnOwnChain, isUnsigned, OtherHistory, readServedFacts, ValidatorSets } from '../replica/index.ts'
import { checkEvidence } from '../../core/sequencing/index.ts'
import {
  type AuditOptions,
  auditIndex,
  auditNamespaces,
  auditStore,
  ChainStore,
  checkFormat,
  checkGenesis,
  defaultPartMessages,
  describeKey,
  findingsIn,
  type HeightFrame,
  isDamage,
  type KeyValueStore,
  LevelStore,
  readFirstHeight,
  readPieces,
  readSigningNumber,
  StorageError,
  storedHeight,
} from '../../state/storage/index.ts'
import { exists } from '../../state/storage/whole-file.ts'
import type { Checkpoint, Genesis } from '../../core/types/index.ts'
import type { OnStep, Scan } from '../../util/progress.ts'
import { rebuildBase } from './check-base.ts'
import { faultOfBatch, type Network, networkOf, Replay } from './check-chain.ts'
import { checkSigningRecord } from './check-signing.ts'
import { checkTrie } from './check-trie.ts'
import { openScratch, type Scratch } from './scratch.ts'
import { withWritable } from './snapshot.ts'

/** What a check verifies, in this order. Replaying the blocks takes most of the time. */
export const checkStages = [
  "LevelDB's files",
  'the blocks',
  'the keys',
  'the message index',
  'the namespace index',
  'the tries',
  'the copies of keys',
] as const
export type CheckStage = (typeof checkStages)[number]

/** Called after each small step. Stages that would otherwise not return to the event loop wait for it. */
export type OnProgress = (stage: CheckStage, ...step: Parameters<OnStep>) => ReturnType<OnStep>

interface CheckResult {
  /** One sentence per problem, with its kind and location: at most `problemsMax`, followed by a count of the rest.
   *  Empty if the check passed. */
  readonly problems: readonly string[]
  /** Height of the last replayed block. */
  readonly height: number
  /** Height of the home's checkpoint, if the blocks end before it, so that nothing ties them to it. */
  readonly unreachedCheckpoint?: number
}

/** Enough to diagnose the damage. A truncated database has a problem in every key. */
const problemsMax = 100

/** Checks a home, and resumes the replay of a check whose process was stopped.
 *  Needs free disk space equal to the database's size, and memory for one block.
 *  @throws HomeError for a home without genesis or keys; StorageError if its node is running (`home-locked`), the disk
 *  fails, or the database has an older format or belongs to another network. Damage is reported in the result, not
 *  thrown. */
export async function checkHome({
  home,
  onProgress = () => undefined,
}: {
  home: string
  onProgress?: OnProgress
}): Promise<CheckResult> {
  const genesis = readGenesisFile(homePaths(home).genesis)
  const paths = homePaths(home)
  const checkpoint = checkpointIn(paths)
  let network = networkOf(genesis)
  const found = new Problems()
  const scanOf = (stage: CheckStage): Scan => ({
    from: 0,
    onStep: (_, ...step) => void onProgress(stage, ...step),
  })
  let height = 0
  let databaseNumber: number | undefined
  // Opening the database would create one.
  if (exists(paths.database)) {
    const check = async (directory: string) => {
      // Opening the database would repair these.
      const findings = await findingsIn(directory, { repairs: false, scan: scanOf("LevelDB's files") })
      for (const { path, fault } of findings)
        found.add(`${path.replace(directory, paths.database)}: ${fault}`)
      if (findings.length > 0) return
      const stored = await LevelStore.open(directory)
      try {
        await requireOwnChain(stored, network)
        const checked = await checkResuming(directory, { network, stored, onProgress, found, checkpoint })
        height = checked.height
        network = checked.network
        databaseNumber = signingNumberOf(stored)
        for await (const key of stored.differences(scanOf('the copies of keys')))
          if (key !== undefined) found.add(`${describeKey(key)}: it differs from its copy`)
      } finally {
        for (const [path, fault] of stored.valueFaults)
          found.addCause(`${path.replace(directory, paths.database)}: ${fault}`)
        await stored.close()
      }
    }
    await found.guard(() => withWritable(paths.database, check))
  }
  // A remote signer holds the key and the record.
  if (loadConfig({ home, flags: {}, env: {} }).signer === undefined) {
    const votingKey = publicKeyOf(readVotingKeys(home).votingSeed)
    const check = { network, path: paths.signingRecord, votingKey, databaseNumber }
    for (const problem of await checkSigningRecord(check)) found.add(problem)
  }
  const isUnreached = checkpoint !== undefined && height < checkpoint.height
  return { problems: found.list(), height, ...(isUnreached && { unreachedCheckpoint: checkpoint.height }) }
}

/** A resumed check counts only if it passes. Otherwise the fault may be with what the interrupted one left, so the check
 *  starts over. */
async function checkResuming(directory: string, check: StoresCheck): ReturnType<typeof checkStores> {
  checkFormat(check.stored)
  const open = () => openScratch(directory, readFirstHeight(check.stored))
  const scratch = await open()
  if (scratch.resumed === undefined) return checkStores(scratch, check)
  const found = new Problems()
  const checked = await checkStores(scratch, { ...check, found }).catch((error: unknown) => {
    // A full disk would end the next attempt too.
    if (error instanceof StorageError && error.code === 'write-failed') throw error
    return undefined
  })
  return checked !== undefined && found.isEmpty ? checked : checkStores(await open(), check)
}

/** Checks only the database, in any store. @param rebuild creates an empty store, which is closed afterwards. */
export async function checkDatabase(options: {
  genesis: Genesis
  stored: KeyValueStore
  rebuild: () => Promise<KeyValueStore>
  onProgress?: OnProgress
  /** Option of `ChainStore.open`. */
  partMessages?: number
  /** Minimum era length; defaults to the production minimum. */
  fewestEraBlocks?: number
  /** Leaves in a full trie; defaults to the production value. */
  fullTrieLeaves?: number
}): Promise<CheckResult> {
  const { genesis, fewestEraBlocks, fullTrieLeaves, onProgress = () => undefined, ...stores } = options
  const network = { ...networkOf(genesis), fewestEraBlocks, fullTrieLeaves }
  const found = new Problems()
  let height = 0
  await found.guard(async () => {
    checkFormat(stores.stored)
    height = (await checkStores({ store: await stores.rebuild() }, { ...stores, network, onProgress, found }))
      .height
  })
  return { problems: found.list(), height }
}

/** Problems in the order in which they were found. */
class Problems {
  readonly #problems: string[] = []
  #count = 0

  get isEmpty(): boolean {
    return this.#count === 0
  }

  add(problem: string): void {
    this.#count += 1
    if (this.#count <= problemsMax) this.#problems.push(problem)
  }

  /** Adds a problem before the others, which it explains. */
  addCause(problem: string): void {
    this.#count += 1
    this.#problems.unshift(problem)
  }

  list(): string[] {
    const rest = this.#count - this.#problems.length
    return rest === 0 ? this.#problems : [...this.#problems, `and ${rest} more problems`]
  }

  /** Reports damage that LevelDB itself detects as a problem. Nothing after it can be read. */
  async guard(action: () => Promise<void>): Promise<void> {
    try {
      await action()
    } catch (error) {
      if (!(error instanceof StorageError) || error.code !== 'corrupted') throw error
      this.add(error.message)
    }
  }
}

interface StoresCheck {
  readonly network: Network
  readonly stored: KeyValueStore
  readonly onProgress: OnProgress
  readonly found: Problems
  readonly checkpoint?: Checkpoint | undefined
  readonly partMessages?: number
}

/** @returns the network with the validators of the last replayed block. */
async function checkStores(
  { store: scratch, resumed, onBase }: Scratch,
  check: StoresCheck,
): Promise<{ height: number; network: Network }> {
  const { stored, onProgress, found, partMessages = defaultPartMessages } = check
  let { network } = check
  const { genesis } = network
  const onProblem = (problem: string) => found.add(problem)
  const stepOf = (stage: CheckStage): OnStep => onProgress.bind(undefined, stage)
  try {
    const kept = resumed
      ? resumed.kept
      : await rebuildBase({ network, stored, scratch, partMessages, onProblem })
    if (kept === 'halted') return { height: 0, network }
    const rebuilt = await ChainStore.open({ store: scratch, genesis, partMessages })
    if (found.isEmpty) await onBase?.(kept)
    if (kept !== undefined || resumed !== undefined)
      network = { ...network, ...networkOf(genesis, await ValidatorSets.of(genesis, rebuilt)) }
    const total = await storedHeight(stored, network.context, 'last')
    const replay = await Replay.of({ network, stored, rebuilt })
    let step = await replay.next()
    const pruned = rebuilt.firstHeight - 1
    for (; step.kind === 'taken'; step = await replay.next())
      await onProgress('the blocks', replay.height - pruned, total - pruned)
    const { height } = replay
    const halted = step.kind === 'halted' ? { haltedAt: height + 1 } : {}
    if (step.kind === 'halted') {
      for (const problem of step.problems) found.add(problem)
      found.add(`replay stopped at block ${height}; later blocks were not verified`)
    }
    try {
      if (check.checkpoint !== undefined)
        isOnOwnChain(await readServedFacts(genesis, rebuilt), check.checkpoint)
    } catch (error) {
      if (!(error instanceof OtherHistory)) throw error
      found.add(`checkpoint: ${error.message}`)
    }
    const signatures = signaturesOf(network)
    const { context } = network
    await auditStore({
      stored,
      rebuilt: scratch,
      context,
      signatures,
      onProblem,
      height,
      onStep: stepOf('the keys'),
      ...halted,
      ...(kept === undefined ? {} : { kept }),
    })
    const heights = { from: kept?.ids ?? 0, to: step.kind === 'halted' ? height : Number.POSITIVE_INFINITY }
    await auditIndex({ stored, rebuilt: scratch, heights, onProblem, onStep: stepOf('the message index') })
    await auditNamespaces({ stored, rebuilt, onProblem, onStep: stepOf('the namespace index') })
    await checkTrie({ stored, genesis, rebuilt: replay.trie, onProblem, onStep: stepOf('the tries') })
    return { height, network }
  } finally {
    await scratch.close()
  }
}

/** Refuses another network's database. The stored genesis hash may merely be damaged, so a mismatch counts only if
 *  block 1 belongs to another network too, or if the stored chain starts after block 1.
 *  @throws StorageError `other-genesis`. */
async function requireOwnChain(stored: KeyValueStore, { genesis, context }: Network): Promise<void> {
  if (readFirstHeight(stored) > 1) checkGenesis(stored, genesis)
  const { final } = (await readPieces(stored, 1, context)).head
  if (final?.ok === true && final.value.block.header.previousBlockId !== genesis.hash)
    checkGenesis(stored, genesis)
}

function signaturesOf(network: Network): AuditOptions['signatures'] {
  const { genesis, sets, verifier, verifySigned } = network
  const faultOfFrame = (frame: HeightFrame): string | undefined => {
    if (frame.kind === 'block' && isUnsigned(frame.block)) {
      return firstFault(frame.block.commitments, (commitment) =>
        faultOfFrame({ kind: 'pool-commitment', commitment }),
      )
    }
    const verified = verifier.verifyFrame(frame)
    // If the replay ended early, the current validator set is unknown.
    if (verified.ok || verified.rejected === 'unknown-set') return undefined
    return `${verified.rejected}: ${verified.detail}`
  }
  return {
    faultOfBatch: (batch) => faultOfBatch(network, batch),
    faultOfFrame,
    faultOfEvidence: (evidence) => {
      const { validators } = sets.newest.set
      const { faultModel } = genesis
      const checked = checkEvidence({ evidence, genesis: { validators, faultModel }, verify: verifySigned })
      // An unknown validator is not a fault: the replay may have ended before it joined, while the node may have known
      // of it from a set link.
      return checked.ok || checked.rejected === 'unknown-validator' ? undefined : checked.rejected
    },
  }
}

function firstFault<T>(items: readonly T[], faultOf: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const fault = faultOf(item)
    if (fault !== undefined) return fault
  }
  return undefined
}

/** Undefined if the number is damaged, which the audit reports. */
function signingNumberOf(stored: KeyValueStore): number | undefined {
  try {
    return readSigningNumber(stored)
  } catch (error) {
    if (isDamage(error)) return undefined
    throw error
  }
}
