// Fault injection: starts and ends a scenario's faults, and tracks the nodes that count as Byzantine because of disk
// damage.
import { isDeepStrictEqual } from 'node:util'
import { allOf, metaKeys } from '../state/storage/index.ts'
import type { Checkpoint } from '../core/types/index.ts'
import type { Report } from './checks/context.ts'
import { flipAndRead } from './flipped-bit.ts'
import type { SimulatedNode } from './node.ts'
import { type Fault, type FaultKind, forGoodMs, type HealedPaths } from './scenario.ts'
import { type DiskImage, emptyImage } from './world/disk.ts'
import type { NetworkConditions } from './world/network-conditions.ts'
import type { Random } from './world/random.ts'
import type { Scheduler } from './world/scheduler.ts'
import type { SimulatedSigner } from './world/shared-signer.ts'

interface FaultOptions {
  readonly scheduler: Scheduler
  readonly conditions: NetworkConditions
  readonly nodes: readonly SimulatedNode[]
  readonly random: Random
  /** Time by which every temporary fault has ended. */
  readonly healMs: number
  readonly trace: (text: string) => void
  /** Called when a disk is lost, along with all messages that only this node had accepted. */
  readonly onDiskLost: (node: SimulatedNode) => void
  readonly onRecordLost: (node: SimulatedNode) => void
  readonly violate: Report
  /** Called when an operator's command failed. */
  readonly onFailed: (error: unknown) => void
}

type NodeFault = Extract<Fault, { readonly node: number }>

export class FaultInjector {
  readonly #options: FaultOptions
  readonly #gone = new Set<SimulatedNode>()
  /** Nodes whose signing record and database were both rolled back to old copies. They count as Byzantine. */
  readonly #tainted = new Set<SimulatedNode>()
  readonly #rolledBack = new Set<SimulatedNode>()
  readonly #counts: Partial<Record<FaultKind, number>> = {}
  readonly #activeFaults = new Set<() => void>()
  #isHealed = false
  #hasLasting = false

  constructor(options: FaultOptions) {
    this.#options = options
  }

  get counts(): Readonly<Partial<Record<FaultKind, number>>> {
    return this.#counts
  }

  /** Whether a fault is active. */
  get isActive(): boolean {
    return this.#activeFaults.size > 0 || this.#gone.size > 0 || this.#hasLasting
  }

  /** Whether any validator counts as Byzantine because its signing record was rolled back. */
  get hasTainted(): boolean {
    return this.#tainted.size > 0
  }

  isGone(node: SimulatedNode): boolean {
    return this.#gone.has(node)
  }

  isTainted(node: SimulatedNode): boolean {
    return this.#tainted.has(node)
  }

  /** Whether the node's database was replaced by an old copy. Queried when the node starts; returns true only once. */
  wasRolledBack(node: SimulatedNode): boolean {
    return this.#rolledBack.delete(node)
  }

  /** Permanently shuts down a node that the network no longer needs. Messages that it accepted must still become
   *  final. */
  shutDown(node: SimulatedNode): void {
    this.#gone.add(node)
    node.crash({ losesPower: false })
  }

  schedule(fault: Fault): void {
    const { scheduler } = this.#options
    if (
      (fault.kind === 'stale-database' || fault.kind === 'stale-record') &&
      this.#nodeOf(fault) !== undefined
    ) {
      this.#scheduleStale(fault)
      return
    }
    if (fault.kind === 'stale-signer') {
      this.#scheduleStaleSigner(fault)
      return
    }
    scheduler.after(fault.atMs, () => {
      if (!this.#isHealed) this.#begin(fault)
    })
  }

  /** Ends all active faults, and starts every node that is not permanently down.
   *  @param paths if given, only these links are exempt from the faults that never end, and only these nodes start. */
  heal(paths?: HealedPaths): void {
    this.#isHealed = true
    for (const end of [...this.#activeFaults]) end()
    this.#options.conditions.heal(paths?.links ?? [])
    for (const node of this.#options.nodes) {
      if (paths?.nodes.includes(node.number) === false) continue
      node.crashAtWrite = undefined
      if (!this.#gone.has(node)) node.start()
    }
  }

  #begin(fault: Fault): void {
    this.#count(fault)
    this.#options.trace(`fault: ${JSON.stringify(fault)}`)
    const { conditions } = this.#options
    switch (fault.kind) {
      case 'partition': {
        const groupOf = new Map(fault.groups.flatMap((group, at) => group.map((node) => [node, at] as const)))
        const cuts = (from: number, to: number) => (groupOf.get(from) ?? 0) !== (groupOf.get(to) ?? 0)
        this.#endAfter(fault.forMs, conditions.disturb({ cuts }))
        return
      }
      case 'one-way-cut': {
        const [from, to] = [new Set(fault.from), new Set(fault.to)]
        this.#endAfter(fault.forMs, conditions.disturb({ cuts: (a, b) => from.has(a) && to.has(b) }))
        return
      }
      case 'link-cut': {
        const cuts = (a: number, b: number) =>
          fault.links.some((link) => link.includes(a) && link.includes(b))
        this.#endAfter(fault.forMs, conditions.disturb({ cuts, isSilent: fault.isSilent }))
        return
      }
      case 'gossip-loss':
        this.#endAfter(fault.forMs, conditions.disturb({ losesGossip: true }))
        return
      case 'loss':
        this.#endAfter(fault.forMs, conditions.disturb({ loss: fault.rate }))
        return
      case 'selective-loss':
        this.#endAfter(fault.forMs, conditions.disturb({ selectiveLoss: fault }))
        return
      case 'duplication':
        this.#endAfter(fault.forMs, conditions.disturb({ duplication: fault.rate }))
        return
      case 'reordering':
        this.#endAfter(fault.forMs, conditions.disturb({ delay: { rate: fault.rate, maxMs: fault.maxMs } }))
        return
      default: {
        const node = this.#nodeOf(fault)
        if (node !== undefined && !this.#gone.has(node)) this.#beginAt(node, fault)
      }
    }
  }

  #beginAt(node: SimulatedNode, fault: NodeFault): void {
    switch (fault.kind) {
      case 'crash':
        // A Byzantine validator's twin runs on the same machine.
        for (const each of this.#options.nodes) if (each.peerId === node.peerId) this.#crash(each, fault)
        return
      case 'slow-node':
        node.lagMs = fault.lagMs
        this.#endAfter(fault.forMs, () => {
          node.lagMs = 0
        })
        return
      case 'slow-disk':
      case 'slow-cpu':
      case 'slow-link':
        node.hardware.slowMs[fault.kind] = fault.delayMs
        this.#endAfter(fault.forMs, () => {
          node.hardware.slowMs[fault.kind] = 0
        })
        return
      case 'clock-jump':
        node.clockOffsetMs += fault.byMs
        return
      case 'disk-full':
        node.disk.isFull = true
        node.record.isFull = true
        this.#endAfter(fault.forMs, () => {
          node.disk.isFull = false
          node.record.isFull = false
          if (!this.#gone.has(node)) node.start()
        })
        return
      case 'flipped-byte':
        node.disk.isDamaged = true
        this.#endAfter(fault.forMs, () => this.#replaceDisk(node, emptyImage))
        return
      case 'damaged-database':
        node.disk.isDamaged = true
        this.#endAfter(fault.forMs, () => this.#repair(node, fault.lost))
        return
      case 'flipped-record-byte':
        this.#flipRecord(node, fault.forMs)
        return
      case 'lost-record':
        this.#loseRecord(node, fault)
        return
      case 'start-over':
        node.crash({ losesPower: false })
        this.#startAfter(node, fault.forMs, () => node.resume({ isDecided: false }))
        return
      case 'move':
        node.crash({ losesPower: false })
        if (!fault.withDatabase) this.loseDisk(node)
        this.#endAfter(fault.forMs, () => node.start())
        return
      case 'signer-cut':
        node.isCutFromSigner = true
        this.#endAfter(fault.forMs, () => {
          node.isCutFromSigner = false
        })
        return
      case 'signer-crash':
        if (node.signer !== undefined) this.#crashSigner(node.signer, fault)
        return
      case 'flipped-bit':
        flipAndRead(node, this.#options).catch(this.#options.onFailed)
        return
      case 'checkpoint':
        node.history.checkpoint = checkpointOf(this.#options.nodes)
        return
      case 'gone':
        this.#gone.add(node)
        node.crash({ losesPower: true })
        this.#options.onDiskLost(node)
        return
      case 'stale-database':
      case 'stale-record':
      case 'stale-signer':
    }
  }

  /** With a remote signer, its nodes keep running in the meantime. */
  #loseRecord(node: SimulatedNode, fault: Extract<Fault, { kind: 'lost-record' }>): void {
    const recordOwner = node.signer ?? node
    node.signer?.stop()
    if (recordOwner === node || fault.withDatabase) node.crash({ losesPower: false })
    recordOwner.record.restore(undefined)
    this.#options.onRecordLost(node)
    if (fault.withDatabase) this.loseDisk(node)
    this.#startAfter(node, fault.forMs, () => recordOwner.resume(fault))
  }

  /** After a delay, the operator runs a command and starts the node. */
  #startAfter(node: SimulatedNode, forMs: number, command: () => Promise<void>): void {
    this.#endAfter(forMs, () => {
      command().then(() => node.start(), this.#options.onFailed)
    })
  }

  #crash(node: SimulatedNode, fault: Extract<Fault, { kind: 'crash' }>): void {
    const { moment, skip, losesPower, forMs } = fault
    if (moment === 'now') node.crash({ losesPower })
    else node.crashAtWrite = { moment: moment === 'before-write' ? 'before' : 'after', skip, losesPower }
    this.#endAfter(forMs, () => {
      node.crashAtWrite = undefined
      if (!this.#gone.has(node)) node.start()
    })
  }

  #crashSigner(signer: SimulatedSigner, fault: Extract<Fault, { kind: 'signer-crash' }>): void {
    const { moment, skip, forMs } = fault
    if (moment === 'now') signer.stop()
    else signer.crashAtWrite = { moment: moment === 'before-write' ? 'before' : 'after', skip }
    this.#endAfter(forMs, () => {
      signer.crashAtWrite = undefined
      signer.start()
    })
  }

  /** Copies the signer's record, and restores the copy later. Its nodes keep running. */
  #scheduleStaleSigner(fault: Extract<Fault, { kind: 'stale-signer' }>): void {
    const { scheduler, trace, onRecordLost, onFailed } = this.#options
    const node = this.#nodeOf(fault)
    const signer = node?.signer
    if (node === undefined || signer === undefined) return
    let copy: Uint8Array | undefined
    scheduler.after(Math.max(0, fault.atMs - fault.agoMs), () => {
      copy = signer.record.content
    })
    scheduler.after(fault.atMs, () => {
      if (this.#isHealed) return
      this.#count(fault)
      trace(`fault: ${JSON.stringify(fault)}`)
      signer.stop()
      if (!isDeepStrictEqual(copy, signer.record.content)) {
        signer.restore(copy)
        onRecordLost(node)
      }
      this.#endAfter(fault.forMs, () => {
        if (fault.isResumed) signer.resume({ isDecided: false }).catch(onFailed)
        else signer.start()
      })
    })
  }

  /** Snapshots the disk, and restores the snapshot later. */
  #scheduleStale(fault: Extract<Fault, { kind: 'stale-database' | 'stale-record' }>): void {
    const { scheduler } = this.#options
    const node = this.#nodeOf(fault)
    if (node === undefined) return
    let image: { database: DiskImage; record: Uint8Array | undefined } | undefined
    scheduler.after(Math.max(0, fault.atMs - fault.agoMs), () => {
      image = { database: node.disk.image(), record: node.record.content }
    })
    scheduler.after(fault.atMs, () => {
      if (this.#isHealed || image === undefined || this.#gone.has(node)) return
      node.crash({ losesPower: false })
      // A copy that lacks only signatures unknown to the database is as good as the record itself. But the database
      // may have lost its note of later signatures (protocol D3). That is equivalent to rolling back both, which makes
      // the node Byzantine, so the fault is skipped.
      if (fault.kind === 'stale-record' && node.disk.hasLost(metaKeys.signingNumber)) {
        this.#endAfter(fault.forMs, () => node.start())
        return
      }
      this.#count(fault)
      this.#options.trace(`fault: ${JSON.stringify(fault)}`)
      if (fault.kind === 'stale-record') {
        node.record.restore(image.record)
        this.#endAfter(fault.forMs, () => node.start())
        return
      }
      if (fault.withRecord) {
        if (fault.isFoundOut !== true) this.#tainted.add(node)
        node.record.restore(image.record)
      }
      this.#replaceDisk(node, image.database, fault.forMs)
    })
  }

  #replaceDisk(node: SimulatedNode, image: DiskImage, forMs = 0): void {
    if (this.#gone.has(node)) return
    node.crash({ losesPower: false })
    this.loseDisk(node, image)
    if (forMs === 0) node.start()
    else this.#endAfter(forMs, () => node.start())
  }

  /** Starts the node on a new database, rebuilt from the damaged one as `diseq start` does. */
  #repair(node: SimulatedNode, lost: number): void {
    const { random } = this.#options
    if (this.#gone.has(node)) return
    node.crash({ losesPower: false })
    setAsideDamaged(node, { lost, random, kinds: ['blockBatch'] })
    this.#rolledBack.add(node)
    node.start()
  }

  /** Replaces the database of a node that is down. */
  loseDisk(node: SimulatedNode, image = emptyImage): void {
    node.history.reset()
    node.disk.restore(image)
    this.#rolledBack.add(node)
    this.#options.onDiskLost(node)
  }

  /** Stops the node and flips a byte of its record. The node must not sign with that record. Its operator then restores
   *  the right one. */
  #flipRecord(node: SimulatedNode, forMs: number): void {
    const { random } = this.#options
    node.crash({ losesPower: false })
    const { content } = node.record
    if (content === undefined || content.length === 0) {
      node.start()
      return
    }
    const damaged = content.slice()
    const at = random.between(0, damaged.length - 1)
    damaged[at] = (damaged[at] ?? 0) ^ (1 << random.between(0, 7))
    node.record.restore(damaged)
    node.start()
    this.#endAfter(forMs, () => {
      // If the flipped byte was in an entry torn by a crash, the record is complete without that entry and may have
      // grown since.
      if (node.isUp && !node.refusesToSign) return
      node.crash({ losesPower: false })
      node.record.restore(content)
      if (!this.#gone.has(node)) node.start()
    })
  }

  /** Runs `end` after a delay, or when the network heals. */
  #endAfter(forMs: number, end: () => void): void {
    if (forMs === forGoodMs) {
      this.#hasLasting = true
      return
    }
    const once = () => {
      if (this.#activeFaults.delete(once)) end()
    }
    this.#activeFaults.add(once)
    this.#options.scheduler.after(forMs, once)
  }

  #count({ kind }: Fault): void {
    this.#counts[kind] = (this.#counts[kind] ?? 0) + 1
  }

  #nodeOf(fault: Fault): SimulatedNode | undefined {
    return 'node' in fault ? this.#options.nodes[fault.node] : undefined
  }
}

/** Makes a node that is down rebuild its database.
 *  @param lost the fraction of its entries of these `kinds` that are unreadable.
 *  @returns the other entries. */
export function setAsideDamaged(
  { disk, history }: SimulatedNode,
  { lost, random, kinds }: { lost: number; random: Random; kinds: readonly Parameters<typeof allOf>[0][] },
): ReadonlyMap<string, Uint8Array> {
  const { values, pages } = disk.image()
  const prefixes = kinds.map((kind) => Buffer.from(allOf(kind).gte).toString('latin1'))
  const isLost = (key: string) => prefixes.some((prefix) => key.startsWith(prefix)) && random.chance(lost)
  const readable = new Map([...values].filter(([key]) => !isLost(key)))
  disk.restore(emptyImage)
  history.repair({ values: readable, pages })
  return readable
}

/** `diseq checkpoint` from an honest node that has a block, and whose latest validator set is in effect. */
function checkpointOf(nodes: readonly SimulatedNode[]): Checkpoint | undefined {
  for (const { replica, isByzantine } of nodes) {
    if (replica === undefined || isByzantine) continue
    const { height, blockId, set } = replica.head.state
    const from = replica.sets.newestFrom
    if (height > 0 && from <= height + 1) return { height, blockId, set, from }
  }
  return undefined
}
