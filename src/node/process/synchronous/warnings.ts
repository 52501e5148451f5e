// Node-side support for the synchronous model: supplies the replica with measured delays and persisted forks, and
// reports them to the operator.
import type { SynchronyView, WarningView } from '../../api/index.ts'
import type { Network } from '../../network/index.ts'
import type { ChainReplica, ValidatorSets } from '../../replica/index.ts'
import { ForkFile } from '../../../state/storage/index.ts'
import type { Genesis, ValidatorIndex } from '../../../core/types/index.ts'
import { systemClock } from '../clock.ts'
import { Delays } from './delays.ts'

interface NodeSynchronyOptions {
  readonly genesis: Genesis
  readonly sets: ValidatorSets
  /** This validator's index at the next height; undefined if it has no voting power there. */
  readonly self: () => ValidatorIndex | undefined
  readonly network: () => Network | undefined
  readonly replica: () => ChainReplica | undefined
  /** File in which forks are persisted. */
  readonly path: string
}

/** Polling interval for this process's pauses. */
const pollMs = 1_000

export class NodeSynchrony {
  readonly delays: Delays
  readonly #deltaMs: number
  readonly #options: NodeSynchronyOptions
  readonly #file: ForkFile
  readonly #known: Awaited<ReturnType<ForkFile['load']>>
  #cancel: () => void = () => undefined

  /** Returns undefined for other fault models. @throws StorageError if the fork file is unreadable. */
  static async open(options: NodeSynchronyOptions): Promise<NodeSynchrony | undefined> {
    const { deltaMs } = options.genesis
    if (deltaMs === undefined) return undefined
    const file = new ForkFile(options.path)
    return new NodeSynchrony(options, { deltaMs, file, known: await file.load() })
  }

  private constructor(
    options: NodeSynchronyOptions,
    {
      deltaMs,
      file,
      known,
    }: { deltaMs: number; file: ForkFile; known: Awaited<ReturnType<ForkFile['load']>> },
  ) {
    const { sets, self, network } = options
    this.#options = options
    this.#deltaMs = deltaMs
    this.#file = file
    this.#known = known
    this.delays = new Delays({
      deltaMs,
      clock: systemClock,
      rules: () => sets.next,
      self,
      connected: () =>
        (network()?.peers() ?? []).flatMap(({ peer, validator, greeted }) =>
          validator === undefined || !greeted ? [] : [{ peerId: peer, validator }],
        ),
      echo: async (peer, sizeBytes) => network()?.requestEcho(peer, sizeBytes),
    })
  }

  /** Options to pass to the replica. */
  get ports(): Pick<Parameters<typeof ChainReplica.open>[0], 'forks' | 'reachesQuorum'> {
    return {
      forks: { known: this.#known, save: (forks) => this.#file.save(forks) },
      reachesQuorum: () => this.delays.reachesQuorum,
    }
  }

  start(): void {
    this.delays.start()
    this.#poll()
  }

  stop(): void {
    this.delays.stop()
    this.#cancel()
  }

  warnings(): readonly WarningView[] {
    const brokenAt = this.#options.replica()?.synchrony?.brokenAt
    if (brokenAt === undefined) return this.delays.warnings()
    const reason = `votes at height ${brokenAt} show that the ${this.#deltaMs} ms delay bound was exceeded, or that too many validators are Byzantine; the log lists the blocks and their signers`
    return [{ code: 'delays-above-bound', reason }]
  }

  view(): SynchronyView {
    const { sets, replica } = this.#options
    const worst = sets.next.set.validators.map((_, index) => this.delays.worstMs(index) ?? 0)
    return {
      deltaMs: this.#deltaMs,
      reachedPower: this.delays.reachedPower,
      longestDelayMs: Math.round(Math.max(...worst)),
      longestPauseMs: Math.round(this.delays.worstPauseMs),
      timesAway: replica()?.synchrony?.away?.timesAway ?? 0,
    }
  }

  #poll(): void {
    const pauseMs = this.#options.replica()?.synchrony?.away?.takeLongestPause()
    if (pauseMs !== undefined) this.delays.onPause(pauseMs)
    this.#cancel = systemClock.schedule(pollMs, () => this.#poll())
  }
}
