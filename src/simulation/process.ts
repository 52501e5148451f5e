// One incarnation of a simulated node, from start to crash: the real replica on its machine's disk and a simulated
// transport. After the crash, its pending work never resumes and it receives nothing.
import { decodingLimits, type Frame, type VerifiedFrame } from '../core/codec/index.ts'
import { signingInput } from '../core/crypto/native/index.ts'
import type { FrameVerifier, goodSignatures } from '../node/network/frames/verify.ts'
import type { ReferenceLinks } from '../node/network/inbound.ts'
import type { AnySigning, FinalEvent } from '../node/replica/index.ts'
import {
  internalError,
  openStateTrie,
  ChainReplica,
  type ReplicaOptions,
  type ReplicaSettings,
  SharedSigning,
  Signing,
  ValidatorSets,
} from '../node/replica/index.ts'
import type { ConnectedPeer, Keys, Log, Transport } from '../node/replica/ports.ts'
import { ChainStore, checkAgainstDatabase, messagesOf, SigningRecord } from '../state/storage/index.ts'
import type { Genesis, PeerId, SignedKind, ValidatorIndex } from '../core/types/index.ts'
import type { SimulatedHistory } from './history.ts'
import type { Identity, SimulatedSchemes } from './schemes.ts'
import { createVerifier } from './verifier.ts'
import type { SimulatedDisk } from './world/disk.ts'
import type { Guard } from './world/guard.ts'
import type { HardwareSpec } from './world/hardware.ts'
import { Inbound, type InboundOptions } from './world/inbound.ts'
import { LateTrie } from './world/late-trie.ts'
import type { Random } from './world/random.ts'
import type { SimulatedRecordFile } from './world/record-disk.ts'
import type { Scheduler } from './world/scheduler.ts'
import type { SimulatedSigner } from './world/shared-signer.ts'
import { type CarriedRequest, createWire } from './world/wire.ts'

/** Small enough that crashes interrupt the sorting and merging of the message index. */
const partMessages = 2

/** Values that all nodes of a run share. */
export interface Common {
  readonly genesis: Genesis
  /** Signatures that some node has verified. */
  readonly good: ReturnType<typeof goodSignatures>
  readonly settings: ReplicaSettings
  readonly blockIntervalsMs?: readonly (number | null)[] | undefined
  readonly schemes: SimulatedSchemes
  readonly scheduler: Scheduler
  readonly hardware?: HardwareSpec | undefined
  readonly hasImmediateTries: boolean
  readonly referenceThresholdBytes?: number | undefined
  readonly requestTimeoutMs?: number | undefined
  /** Standby nodes, each with its validator. */
  readonly delegations: readonly { readonly peer: PeerId; readonly validator: ValidatorIndex }[]
  /** Called at each start of a node of a closed network. */
  readonly guardOf?: (node: number, sets: ValidatorSets) => Guard
  /** The accounts that a node applies to its peers' batches; called at each of its starts. */
  readonly accountsOf?: ((node: Identity, now: () => number) => InboundOptions['accounts']) | undefined
}

/** Events that a process reports to its run. */
export interface ProcessEvents {
  /** Called with a frame to broadcast. */
  readonly onBroadcast: (frame: Frame) => void
  readonly peers: () => readonly ConnectedPeer[]
  /** Absent if the node has no direct streams. */
  readonly referenceLinks?: () => Omit<ReferenceLinks, 'roundTripMs'>
  readonly carry: (request: CarriedRequest) => void
  readonly onSeen: (frame: Frame) => void
  /** Called with each new verified frame, except for retransmissions. */
  readonly onAccepted?: (frame: Frame, from: PeerId) => void
  readonly onStep: NonNullable<ReplicaOptions['observe']>
  readonly onBlamed: (peer: PeerId, reason: string) => void
  /** Height up to which the run knows the chain. */
  readonly reportedHeight: () => number
  readonly onFinal: (event: FinalEvent) => void
  readonly onStarted: () => void
  /** The node has started on a state-synced database. */
  readonly onJoined: () => void
  /** The validator has discarded its pool commitment for this height. */
  readonly onDiscarded: (height: number) => void
  readonly onLog: (level: string, text: string, fields: object) => void
}

/** The parts of a node that survive a process restart. */
export interface Machine {
  readonly number: number
  readonly peerId: PeerId
  readonly disk: SimulatedDisk
  readonly record: SimulatedRecordFile
  readonly history: SimulatedHistory
  /** Wall-clock time. */
  nowMs(): number
  /** Extra delay added to everything that the process waits for. */
  readonly lagMs: number
  /** Whether the process stops when another one signs with its key. */
  readonly detectsDoppelganger: boolean
  /** The latest protocol version that the installed release supports. */
  readonly knownProtocol: number
  /** The remote signer that holds the validator's record; undefined if the record is local. */
  readonly signer?: SimulatedSigner | undefined
  readonly isCutFromSigner: boolean
  readonly attestingKey: ReplicaOptions['attestingKey']
}

/** Short enough that a run spans several eras. */
export const fewestEraBlocks = 4

interface ProcessOptions {
  readonly machine: Machine
  readonly identity: Identity
  readonly common: Common
  readonly trieRandom: Random
  readonly events: ProcessEvents
  /** Signs with the voting key. */
  readonly sign: (kind: SignedKind, bytes: Uint8Array) => Uint8Array
  /** Whether the replica gets an admitted frame. A Byzantine behavior may hide it. */
  readonly accepts: (frame: Frame, from: PeerId) => boolean
  /** Called when the signing record was read. `refusesToSign`: it is older than the database, and the node signs
   *  nothing. */
  readonly onRecordRead: (refusesToSign: boolean) => void
  /** Called when state sync is complete. The process must restart. */
  readonly onJoined: () => void
  /** Called when the replica cannot continue. */
  readonly onFailed: (error: unknown) => void
}

/** Small enough that a run of a few dozen blocks starts, interrupts, resumes and completes checkpoints, and evicts
 *  pages from memory. */
const trieSettings = {
  fullTrieLeaves: 8,
  cachedBytesMax: 30_000,
  rule: { dirtyBytesMax: 20_000, leavesMax: 40, blocksMax: 6, pieceBytes: 3_000, slackBytes: 5_000 },
}

/** A Byzantine validator's signing, which continues even if another process uses its key. */
class ByzantineSigning extends Signing {
  override notice(): void {}
  override onFinal(): void {}
}

export class SimulatedProcess {
  guard: Guard | undefined
  readonly #options: ProcessOptions
  #isAlive = true
  #replica: ChainReplica | undefined
  #store: ChainStore | undefined
  #signing: AnySigning | undefined
  #leaveSigner: () => void = () => undefined
  #inbound: Inbound | undefined

  constructor(options: ProcessOptions) {
    this.#options = options
  }

  get isAlive(): boolean {
    return this.#isAlive
  }

  /** Undefined while the process is starting. */
  get replica(): ChainReplica | undefined {
    return this.#replica
  }

  /** Undefined while the process is starting. */
  get store(): ChainStore | undefined {
    return this.#store
  }

  /** Undefined while the process is starting. */
  get inbound(): Inbound | undefined {
    return this.#inbound
  }

  /** Undefined until the signing record has been read, or if it is older than the database. */
  get signing(): AnySigning | undefined {
    return this.#signing
  }

  /** Call once. Failures are reported to `onFailed`. */
  start(): void {
    this.#run().catch((error: unknown) => this.#fail(error))
  }

  kill(): void {
    this.#isAlive = false
    this.#leaveSigner()
  }

  async #run(): Promise<void> {
    const { machine, common, events } = this.#options
    const { genesis, schemes, good } = common
    const blockIntervalMs = common.blockIntervalsMs?.[machine.number] ?? common.settings.blockIntervalMs
    const settings = { ...common.settings, blockIntervalMs }
    const log = this.#log()
    const hasJoined = await machine.history.takeJoined(genesis)
    const store = await ChainStore.open({ store: machine.disk.open(), genesis, partMessages })
    if (hasJoined) events.onJoined()
    const { checkpoint, forks } = machine.history
    const sets = await ValidatorSets.of(genesis, store, checkpoint, machine.knownProtocol)
    for (const { peer, validator } of common.delegations)
      sets.addDelegation(peer, { validator, until: Number.MAX_SAFE_INTEGER })
    const verifier = createVerifier({ genesis, sets, schemes, good })
    const old = await machine.history.openDamaged(store, genesis)
    const signing = await this.#openSigning(store, sets, log)
    if (signing !== undefined) this.#reportDiscards(signing)
    this.#signing = signing
    this.guard = common.guardOf?.(machine.number, sets)
    const inbound = this.#inboundOf({ sets, verifier, store, log })
    const transport = this.#wire(sets, inbound)
    if (events.referenceLinks !== undefined && genesis.deltaMs === undefined) {
      const links = {
        ...events.referenceLinks(),
        roundTripMs: (peer: PeerId) => transport.roundTripMs?.(peer),
      }
      inbound.startReferences({ self: machine.peerId, links, thresholdBytes: common.referenceThresholdBytes })
    }
    const clock = {
      nowMs: () => machine.nowMs(),
      elapsedMs: () => common.scheduler.nowMs,
      schedule: (delayMs: number, action: () => void) => this.#after(delayMs, action),
    }
    const onFatal = (error: unknown) => this.#fail(error)
    const replica = await ChainReplica.open({
      genesis,
      sets,
      settings,
      store,
      trieSettings,
      ...(!this.#options.common.hasImmediateTries && this.#options.trieRandom.chance(0.5)
        ? { openTrie: this.#openLateTrie }
        : {}),
      keys: this.#keys(),
      signing,
      attestingKey: machine.attestingKey,
      transport,
      verifier,
      oldBlocks: old,
      checkpoint,
      forks: {
        known: forks,
        save: async (all) => {
          machine.history.forks = all
        },
      },
      schemes,
      fewestEraBlocks,
      observe: events.onStep,
      clock,
      log,
      onFatal,
    })
    replica.onFinal((event) => {
      if (this.#isAlive) events.onFinal(event)
    })
    await this.#reportPending(store)
    await replica.start()
    if (!this.#isAlive) return
    this.#replica = replica
    this.#store = store
    this.#inbound = inbound
    events.onStarted()
    machine.history.start({
      genesis,
      replica,
      store,
      old,
      signing,
      transport,
      verifier,
      clock,
      log,
      isAlive: () => this.#isAlive,
      onJoined: this.#options.onJoined,
      onFatal,
    })
  }

  readonly #openLateTrie: NonNullable<ReplicaOptions['openTrie']> = async (...given) => {
    const { common, trieRandom } = this.#options
    const { scheduler } = common
    return new LateTrie(await openStateTrie(...given), {
      random: trieRandom,
      nowMs: () => scheduler.nowMs,
      after: (delayMs, action) => {
        scheduler.after(delayMs, () => {
          if (this.#isAlive) action()
        })
      },
    })
  }

  /** Reports blocks that were written just before a crash: they are final, but the run was never notified. */
  async #reportPending(store: ChainStore): Promise<void> {
    const { events } = this.#options
    for (let height = events.reportedHeight() + 1; height <= store.tip.height; height++) {
      const final = await store.readFinal(height)
      if (final === undefined) return
      const messages = messagesOf(final)
      const messageIds = messages.map(({ id }) => id)
      events.onFinal({
        height,
        final,
        messages,
        messageIds,
        leaves: [],
        expired: [],
        refused: [],
        removedBatches: [],
      })
    }
  }

  async #reachSigner(
    signer: SimulatedSigner,
    store: ChainStore,
    sets: ValidatorSets,
    log: Log,
  ): Promise<AnySigning> {
    const { identity, common, machine } = this.#options
    const { votingKey } = identity
    const link = signer.connect({
      databaseNumber: () => store.signingNumber,
      onNumber: (number) => void store.noteSigningNumber(number).catch((error: unknown) => this.#fail(error)),
      isCut: () => machine.isCutFromSigner,
    })
    this.#leaveSigner = () => link.close()
    if (!this.#isAlive) link.close()
    const entries = await link.connected
    const { entriesMax } = decodingLimits(common.genesis)
    return new SharedSigning({ signer: link, votingKey, sets, entriesMax, entries, log })
  }

  async #openSigning(store: ChainStore, sets: ValidatorSets, log: Log): Promise<AnySigning | undefined> {
    const { machine, identity, common, sign, onRecordRead } = this.#options
    const { genesis } = common
    const { votingKey } = identity
    if (machine.signer !== undefined) return this.#reachSigner(machine.signer, store, sets, log)
    const file = machine.record.open()
    const { hash: genesisHash, faultModel } = genesis
    const record = await SigningRecord.open({ file, genesisHash, faultModel, votingKey, sign })
    await record.compareWithDatabase(store.signingNumber)
    const problem = checkAgainstDatabase(record, store.signingNumber)
    onRecordRead(problem !== undefined)
    if (problem !== undefined) return undefined
    return new (machine.detectsDoppelganger ? Signing : ByzantineSigning)({ record, votingKey, sets, log })
  }

  #reportDiscards(signing: AnySigning): void {
    const discardCommitment = signing.discardCommitment.bind(signing)
    signing.discardCommitment = async (signature) => {
      // Only the commitment for the current height may be discarded (protocol D11).
      const height = this.#replica?.core.context.height
      await discardCommitment(signature)
      if (height !== undefined) this.#options.events.onDiscarded(height)
    }
  }

  #keys(): Keys {
    const { identity, common } = this.#options
    const { genesis, schemes } = common
    const node = schemes.secretsOf(identity, 'node')
    return {
      votingKey: identity.votingKey,
      nodeKey: identity.nodeKey,
      signBatch: (bytes) => node.sign(signingInput({ kind: 'batch', genesisHash: genesis.hash, bytes })),
      proveVrf: (alpha) => node.prove(alpha),
    }
  }

  #inboundOf({
    store,
    log,
    ...parts
  }: {
    sets: ValidatorSets
    verifier: FrameVerifier
    store: ChainStore
    log: Log
  }): Inbound {
    const { events, common, accepts, identity } = this.#options
    const onFrame = (frame: VerifiedFrame, peerId: PeerId) => {
      if (!this.#isAlive || !accepts(frame, peerId)) return
      try {
        this.#replica?.onFrame(frame, { peerId, validator: parts.sets.members.get(peerId) ?? null })
      } catch (error) {
        this.#fail(error)
      }
    }
    const heightWindow = () => this.#replica?.heightWindow() ?? { final: store.tip.height }
    return new Inbound({
      ...parts,
      ...(this.guard && { access: this.guard.access, isListed: this.guard.isListed }),
      genesis: common.genesis,
      accounts: common.accountsOf?.(identity, () => common.scheduler.nowMs),
      onSeen: events.onSeen,
      onAccepted: (frame, from) => events.onAccepted?.(frame, from),
      onBlamed: events.onBlamed,
      handler: { log, onFrame, heightWindow, onAhead: () => this.#replica?.onAhead() },
      now: () => common.scheduler.nowMs,
      after: (delayMs, action) => void this.#after(delayMs, action),
    })
  }

  #wire(sets: ValidatorSets, inbound: Inbound): Transport {
    const { events } = this.#options
    const { peerScores, rules } = inbound
    const wire = createWire({
      rules,
      requestTimeoutMs: this.#options.common.requestTimeoutMs,
      carry: events.carry,
      elapsedMs: () => this.#options.common.scheduler.nowMs,
      penalize: (peer, reason) => peerScores.penalize(peer, reason),
      peers: () =>
        events
          .peers()
          .filter(({ peerId }) => !peerScores.isBanned(peerId))
          .map(({ peerId }) => ({ peerId, validator: sets.members.get(peerId) ?? null })),
      isAlive: () => this.#isAlive,
      broadcast: (frame) => {
        inbound.remember(frame)
        events.onBroadcast(frame)
      },
      after: (delayMs, action) => {
        this.#after(delayMs, action)
      },
    })
    return { ...wire, ask: this.guard?.requesterOf(wire.ask) ?? wire.ask }
  }

  #after(delayMs: number, action: () => void): () => void {
    const { machine, common } = this.#options
    return common.scheduler.after(delayMs + machine.lagMs, () => {
      if (this.#isAlive) action()
    })
  }

  #fail(error: unknown): void {
    if (this.#isAlive) this.#options.onFailed(error)
  }

  #log(): Log {
    const { events } = this.#options
    const at = (level: string) => (fields: object, text: string) => {
      if (text === internalError && 'error' in fields) this.#fail(fields.error)
      if (this.#isAlive) events.onLog(level, text, fields)
    }
    return { debug: () => undefined, info: at('info'), warn: at('warn'), error: at('error') }
  }
}
