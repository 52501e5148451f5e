// Finds latent damage: reads all of the database in the background, slowly, through the code that serves requests, so
// that each read repairs what it finds. Once damage is found, LevelDB's files are verified without delay. Also retries
// failed repairs and failed reads, and deletes unused value files.
import { stat } from 'node:fs/promises'
import { join } from 'node:path'
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises'
import { homePaths } from '../../../state/home/home-paths.ts'
import { StoredSummaries } from '../../replica/index.ts'
import type { Log } from '../../replica/ports.ts'
import {
  Bookmark,
  type ChainStore,
  corrupted,
  describeKey,
  type Finding,
  isNamespaceKey,
  type LevelStore,
  lostError,
  type NamespaceIndex,
  namesIn,
  ReadFailure,
} from '../../../state/storage/index.ts'
import { exists, readIfThere } from '../../../state/storage/whole-file.ts'
import type { Scan } from '../../../util/progress.ts'
import { ScrubPass, type Stage } from './scrub-pass.ts'
import type { RepairingTrie } from './trie-repair.ts'

interface ScrubOptions {
  readonly home: string
  readonly level: LevelStore
  readonly store: ChainStore
  readonly namespaces: NamespaceIndex
  readonly trie: Pick<RepairingTrie, 'scrub'>
  /** Share of one core; 0 disables the scrub. */
  readonly cpuPercent: number
  readonly log: Log
  readonly onPass: () => void
  /** Called for damage that only a new database repairs. */
  readonly onLost: (error: Error) => void
}

/** CPU time between two pauses. */
const sliceMs = 4
/** The rests before the first pass and between passes, at 1% of a core. A small database takes no time to read. */
const restMs = { first: 5_000, later: 30_000 }
const choresEveryMs = { first: 5_000, later: 5_000 }
/** Share of one core for verifying LevelDB's files after damage. */
const urgentCpuPercent = 50

/** Ends a pass. Its cause is for `onLost`. */
class Lost extends Error {
  declare readonly cause: Error
}

/** Starts the scrub. Returns a function that stops it. */
export function startScrub(options: ScrubOptions): () => Promise<void> {
  const { level, store, cpuPercent, log, onPass } = options
  const stopping = new AbortController()
  const { signal } = stopping
  const rest = (ms: number) => pause(ms, undefined, { signal })
  const repeat = async (work: () => Promise<void>, { first, later }: typeof restMs) => {
    for (let ms = first; !signal.aborted; ms = later)
      await rest(ms)
        .then(work)
        .catch((error: unknown) => {
          if (error instanceof Lost) options.onLost(error.cause)
          else if (error instanceof ReadFailure) noteUnreadable(error)
          else if (!signal.aborted) log.warn({ error }, 'the scrub failed; retrying')
        })
  }
  const { unreadable } = store.repairs
  function noteUnreadable({ path, message }: ReadFailure): void {
    if (!unreadable.has(path))
      log.error({ reason: message }, 'a file of the database cannot be read; retrying')
    unreadable.add(path)
  }
  async function readAgain(): Promise<void> {
    for (const path of unreadable) {
      if (!(await isReadable(path))) continue
      unreadable.delete(path)
      log.info({ path }, 'the file can be read again')
    }
  }
  level.onReadFailure = noteUnreadable
  const repairCount = () => [...store.repairs.counts.values()].reduce((sum, count) => sum + count)

  async function throttled(work: AsyncIterable<void>, percent: number): Promise<void> {
    let slice = { cpuMs: cpuMs(), repairs: repairCount() }
    for await (const _ of work) {
      const usedMs = cpuMs() - slice.cpuMs
      if (usedMs < sliceMs && !signal.aborted) continue
      // Repairs are not throttled.
      if (repairCount() > slice.repairs) await nextTurn(undefined, { signal })
      else await rest(usedMs * (100 / percent - 1))
      slice = { cpuMs: cpuMs(), repairs: repairCount() }
    }
  }

  // A read cannot repair a table. Left to the next pass, a flipped bit in it would stop a compaction or be made permanent
  // by one, and a block that no peer has would be unreadable for days.
  let verifiedAfter = 0
  async function verifyAfterDamage(): Promise<void> {
    const damageCount = repairCount() + store.repairs.unrepaired.length
    if (damageCount === verifiedAfter || unreadable.size > 0) return
    await throttled(fileSteps(options), urgentCpuPercent)
    verifiedAfter = damageCount
  }

  const pass = new ScrubPass({
    stages: stagesOf(options),
    bookmark: new Bookmark(join(homePaths(options.home).database, 'scrubbed')),
    tipHeight: () => store.tip.height,
    elapsedMs: () => performance.now(),
    log,
  })
  const finishPass = () => throttled(steps(options, pass), cpuPercent).then(onPass)
  void repeat(readAgain, choresEveryMs)
  void repeat(verifyAfterDamage, choresEveryMs)
  void repeat(() => level.tidy().then(() => store.repairs.retry()), choresEveryMs)
  if (cpuPercent > 0)
    void repeat(finishPass, { first: restMs.first / cpuPercent, later: restMs.later / cpuPercent })
  return async () => {
    stopping.abort()
    // Last chance to save the writes of a damaged log from memory.
    for await (const finding of level.scrubFiles(0)) if (finding?.isLost !== true) noteFinding(store, finding)
    await pass.save()
  }
}

/** Reads a file completely, or lists a directory. A path that is gone cannot fail any more. */
async function isReadable(path: string): Promise<boolean> {
  try {
    if (exists(path)) await ((await stat(path)).isDirectory() ? namesIn(path, /^$/) : readIfThere(path))
    return true
  } catch {
    return false
  }
}

/** Includes the process's other work, so the scrub slows down on a busy node. */
function cpuMs(): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}

async function* steps(options: ScrubOptions, pass: ScrubPass): AsyncGenerator<void, void> {
  for await (const key of options.level.lostKeys()) yield options.store.scrubKey(key)
  // The last attempt failed, perhaps at a table that was damaged after this pass had verified it.
  if (pass.isPastFirstStage) yield* fileSteps(options)
  yield* pass.steps()
}

/** A bookmark names a stage by its position in this list. */
function stagesOf(options: ScrubOptions): Stage[] {
  const { store, namespaces, trie } = options
  return [
    { name: "LevelDB's files", steps: (scan) => fileSteps(options, scan) },
    { name: 'the copies of keys', steps: (scan) => copySteps(options, scan) },
    { name: 'the message index', steps: (scan) => store.scrubIndex(scan) },
    { name: 'the blocks', steps: (scan, last) => store.scrubBlocks(scan, namespaces.verifier(), last) },
    { name: 'the namespace summaries', steps: (scan) => new StoredSummaries(store).scrub(scan) },
    { name: 'the tries', steps: (scan) => trie.scrub(scan) },
  ]
}

async function* fileSteps({ level, store }: ScrubOptions, scan?: Scan): AsyncGenerator<void, void> {
  for await (const finding of level.scrubFiles(Number.POSITIVE_INFINITY, scan)) {
    if (finding?.isLost === true) throw new Lost(finding.path, { cause: lostError(finding) })
    yield noteFinding(store, finding)
  }
}

async function* copySteps(
  { level, store, namespaces }: ScrubOptions,
  scan: Scan,
): AsyncGenerator<void, void> {
  yield* level.addCopies()
  for await (const key of level.differences(scan)) {
    yield
    if (key === undefined) continue
    const [part, reason] = [describeKey(key), 'it differs from its copy']
    if (await level.reconcile(key)) store.repairs.note({ kind: 'leveldb', part, reason })
    else if (isNamespaceKey(key)) namespaces.noteDamage(corrupted(part, reason))
    else throw new Lost(part, { cause: corrupted(part, reason) })
  }
}

/** Records the repair of one of LevelDB's files. */
export function noteFinding({ repairs }: Pick<ChainStore, 'repairs'>, finding: Finding | undefined): void {
  if (finding !== undefined) repairs.note({ kind: 'leveldb', part: finding.path, reason: finding.fault })
}
