// Implements the blob API's methods on a node. Parameters are positional.

import { setTimeout as pause } from 'node:timers/promises'
import type { Lane } from '../api/budget/read-budget.ts'
import type { WriteBudget } from '../api/budget/write-budget.ts'
import { stalenessOf } from '../api/staleness.ts'
import { mapInSteps, type Pace, paced, unpaced } from '../../util/steps.ts'
import { maxNamespaces, requireRights, whileAllowed } from './access.ts'
import type { Call, CallHandler } from './calls.ts'
import { type Blob, BlobChain, type BlobPace, LargeRead } from './chain.ts'
import { belowTail, headerNotFound, noSampling, RpcError, rpcCodes, syncing, wrongParams } from './errors.ts'
import { headerJson, idOf, timeOf } from './headers.ts'
import { namespaceOf } from './namespace.ts'
import { bytesOf, fieldsOf, hashOf, heightOf, listOf } from './params.ts'
import type { BlobPorts, CallStore } from './ports.ts'
import { BlobSubmissions } from './submitting.ts'
import { isSubscription, Subscriptions } from './subscriptions.ts'

type Method = (call: Call) => unknown
type ReadMethod = (params: readonly unknown[], pace: BlobPace) => unknown

const maxHeaders = 500
/** In base64 this is 32 MiB, the largest reply that the read budget counts in full. */
const ordinaryBlobBytes = 24 * 1024 * 1024
/** A longer list of blobs is encoded while it is serialized, so that its data is not in memory a third time. */
const eagerBlobBytes = 1024 * 1024
const readinessPollMs = 100
/** How long `header.NetworkHead` waits for blocks that are known to be final. */
const catchUpMs = 2_000

export class Methods implements CallHandler {
  readonly #ports: BlobPorts
  readonly #chain: BlobChain
  readonly #submissions: BlobSubmissions
  readonly #methods: ReadonlyMap<string, Method>
  readonly #subscriptions: Subscriptions

  constructor(ports: BlobPorts, writeBudget?: WriteBudget, calls?: CallStore) {
    this.#ports = ports
    this.#chain = new BlobChain(ports)
    this.#submissions = new BlobSubmissions(ports, writeBudget, calls)
    this.#methods = new Map(Object.entries(this.#table()))
    this.#subscriptions = new Subscriptions({
      tipHeight: () => ports.tipHeight(),
      firstHeight: () => ports.firstHeight(),
      onFinalBlock: (listener) => ports.onFinalBlock(listener),
      header: async (height, call) => this.#header(height, await this.#turnFrom(height, call)),
      blobs: async (height, namespace, call) =>
        bySize(call, await this.#turnFrom(height, call), async (pace) => ({
          chainId: ports.status().chainId,
          time: timeOf(await this.#chain.block(height, pace)),
          blobs: await blobsJson(await this.#chain.blobs(height, [namespace], pace), pace),
        })),
    })
  }

  start(): void {
    this.#submissions.start()
  }

  stop(): void {
    this.#submissions.stop()
  }

  channel(call: Call): AsyncIterable<unknown> | undefined {
    if (!isSubscription(call.method) || this.#ports.withheld?.() !== undefined) return undefined
    return whileAllowed(call, (signal) => this.#subscriptions.channel({ ...call, signal }))
  }

  async answer(call: Call): Promise<unknown> {
    const withheld = this.#ports.withheld?.()
    if (withheld !== undefined) throw new RpcError(withheld)
    const method = this.#methods.get(call.method)
    if (method !== undefined) {
      requireRights(call)
      return method(call)
    }
    if (isSubscription(call.method))
      throw new RpcError(
        `method '${call.method}' not supported in this mode (no out channel support)`,
        rpcCodes.method,
      )
    const isAboutShares = /^(share|das|fraud)\./.test(call.method)
    const reason = isAboutShares ? `: ${noSampling}` : '; DISEQ supports blob.* and header.*'
    throw new RpcError(`method '${call.method}' not found${reason}`, rpcCodes.method)
  }

  #table(): Record<string, Method> {
    const reads = Object.entries(this.#singleReads()).map(([name, read]): [string, Method] => [
      name,
      async (call) =>
        bySize(call, await turnOf(call, name.startsWith('blob.') ? 'blob' : 'single'), async (pace) =>
          read(call.params, pace),
        ),
    ])
    return {
      ...Object.fromEntries(reads),
      'blob.Submit': (call) => this.#submissions.submit(call.params[0], call, call.params[1]),
      'blob.GetCommitmentProof': () => {
        throw new RpcError(noSampling)
      },
      'header.GetRangeByHeight': (call) => this.#range(call),
      'header.WaitForHeight': async (call) => {
        const wanted = heightOf(call.params[0])
        await this.#subscriptions.untilFinal(wanted, call.signal)
        return this.#header(wanted, await turnOf(call, 'single'))
      },
      'header.NetworkHead': (call) => this.#networkHead(call),
      'header.SyncWait': ({ signal }) => this.#untilReady(signal),
    }
  }

  /** The methods that read about one block. */
  #singleReads(): Record<string, ReadMethod> {
    const chain = this.#chain
    const find = ([height, namespace, commitment]: readonly unknown[], pace: BlobPace) =>
      chain.blob(
        heightOf(height),
        namespaceOf(namespace, 'namespace'),
        bytesOf(commitment, 'commitment'),
        pace,
      )
    return {
      'blob.Get': async (params, pace) => blobJson(await find(params, pace)),
      'blob.GetAll': async ([height, namespaces], pace) => {
        const wanted = listOf(namespaces ?? [], 'namespaces', maxNamespaces).map((each, at) =>
          namespaceOf(each, `namespace ${at}`),
        )
        return blobsJson(await chain.blobs(heightOf(height), wanted, pace), pace)
      },
      'blob.GetProof': async (params, pace) => {
        const { id, index } = await find(params, pace)
        const proof = await this.#ports.finalityProof(
          id,
          { withTrie: false, height: heightOf(params[0]) },
          pace,
        )
        // The blob exists, so its block has been pruned since.
        if (proof === undefined) throw belowTail(heightOf(params[0]), this.#ports.firstHeight())
        const nodes = [
          Buffer.from(typeof proof === 'string' ? proof : JSON.stringify(proof)).toString('base64'),
        ]
        return [{ start: index, end: index + 1, nodes, is_max_namespace_ignored: false }]
      },
      'blob.Included': async ([height, namespace, proof, commitment], pace) => {
        const blobs = await chain.blobs(heightOf(height), [namespaceOf(namespace, 'namespace')], pace)
        const wanted = bytesOf(commitment, 'commitment')
        const equal = blobs.filter((blob) => Buffer.compare(blob.commitment, wanted) === 0)
        if (equal.length === 0) return false
        return isNoProof(proof) || this.#provesOneOf(proof, equal, heightOf(height))
      },
      'header.GetByHeight': ([height], pace) => this.#header(heightOf(height), pace),
      'header.GetByHash': ([hash], pace) => {
        const height = this.#ports.heightOfBlock(hashOf(hash))
        if (height === undefined) throw this.#behind() ?? new RpcError(headerNotFound)
        return this.#header(height, pace)
      },
      'header.LocalHead': (_, pace) => this.#header(this.#ports.tipHeight(), pace),
      'header.Tail': (_, pace) => this.#header(this.#ports.firstHeight(), pace),
      'header.SyncState': (_, pace) => this.#syncState(pace),
    }
  }

  /** Whether `proof` is what `blob.GetProof` returns, at any node, for one of these blobs of a block. */
  async #provesOneOf(proof: unknown, blobs: readonly Blob[], height: number): Promise<boolean> {
    const [only, ...others] = listOf(proof, 'proof', Number.POSITIVE_INFINITY)
    if (only === undefined || others.length > 0) return false
    // Go's encoding omits a start of 0.
    const { start = 0, end, nodes } = fieldsOf(only, 'proof')
    if (!Array.isArray(nodes) || nodes.length !== 1) return false
    const proven = await this.#ports.provenPosition(bytesOf(nodes[0], 'proof: nodes'), height)
    if (proven?.height !== height || start !== proven.index || end !== proven.index + 1) return false
    return blobs.some(({ id, index }) => id === proven.id && index === proven.index)
  }

  /** Waits for the turn of a range or a subscription. */
  #turnFrom(height: number, call: Call): Promise<Pace> {
    return turnOf(call, call.reading?.laneFrom(height, this.#ports.tipHeight()) ?? 'backlog')
  }

  /** Defined while the node knows that it lacks blocks (protocol CL7). */
  #behind(): RpcError | undefined {
    const stale = stalenessOf(this.#ports)
    return stale?.code === 'catching-up' ? syncing(this.#ports.tipHeight(), stale.reason) : undefined
  }

  /** The node of a busy chain is often behind for a moment, so it is enough to reach the head as of the call. */
  async #networkHead(call: Call): Promise<unknown> {
    if (this.#behind() !== undefined) {
      const wanted = this.#ports.bestKnownHeight()
      const isAhead = wanted > this.#ports.tipHeight()
      const timeout = AbortSignal.timeout(catchUpMs)
      await this.#subscriptions.untilFinal(wanted, AbortSignal.any([call.signal, timeout]))
      const behind = isAhead && !timeout.aborted ? undefined : this.#behind()
      if (behind !== undefined) throw behind
    }
    const pace = await turnOf(call, 'single')
    return this.#header(this.#ports.tipHeight(), pace)
  }

  /** Polls, because on an idle chain a node becomes ready without a new block. */
  async #untilReady(signal: AbortSignal): Promise<null> {
    while (!this.#ports.readiness().isReady) {
      await pause(readinessPollMs, undefined, { signal }).catch(() => {
        throw new RpcError('timed out before the node had all blocks')
      })
    }
    return null
  }

  async #header(height: number, pace: Pace): Promise<unknown> {
    const block = await this.#chain.block(height, pace)
    // Genesis has no header of its own, so use the validators of block 1.
    const known = await this.#ports.validatorSet(Math.max(1, height))
    if (pace.isDue()) await pace.pause()
    const { chainId } = this.#ports.status()
    return headerJson(block, { chainId, validators: known?.set.validators ?? [] })
  }

  /** Reports a single sync from the first block: DISEQ nodes fetch whole blocks in order and keep no sync history. */
  async #syncState(pace: Pace): Promise<unknown> {
    const { finalHeight, startedAt } = this.#ports.status()
    const from = Math.min(this.#ports.firstHeight(), finalHeight)
    const [first, last] = [await this.#chain.block(from, pace), await this.#chain.block(finalHeight, pace)]
    return {
      id: 1,
      height: finalHeight,
      from_height: from,
      to_height: this.#ports.bestKnownHeight(),
      from_hash: idOf(first).toUpperCase(),
      to_hash: idOf(last).toUpperCase(),
      start: new Date(startedAt).toISOString(),
      end: timeOf(last),
      error: null,
    }
  }

  /** Headers after the given one, up to but excluding `to`. */
  async #range(call: Call): Promise<unknown[]> {
    const [from, to] = [call.params[0], heightOf(call.params[1], 'to')]
    const first =
      heightOf(fieldsOf(fieldsOf(from, 'from').header, 'from.header').height, 'from.header.height') + 1
    if (to - first > maxHeaders) throw wrongParams(`to: at most ${maxHeaders} headers at a time`)
    const pace = await this.#turnFrom(first, call)
    const headers: unknown[] = []
    for (let height = first; height < to; height += 1) headers.push(await this.#header(height, pace))
    return headers
  }
}

/** The type of the crate celestia-rpc is one proof instead of a list, and can hold neither DISEQ's nor null. */
function isNoProof(proof: unknown): boolean {
  if (proof === null || proof === undefined) return true
  const { nodes } = proof as { readonly nodes?: unknown }
  return Array.isArray(nodes) && nodes.length === 0
}

async function turnOf({ reading }: Call, lane: Lane): Promise<Pace> {
  return (await reading?.begin(lane)) ?? unpaced
}

/** A writer can make a block's blobs 64 times as large as the block, which shows only while they are being read. Such a read
 *  drops what it has, and starts again in the lane that runs one at a time. */
async function bySize<T>({ reading }: Call, turn: Pace, read: (pace: BlobPace) => Promise<T>): Promise<T> {
  if (reading === undefined) return read(turn)
  try {
    return await read({ ...turn, maxBytes: ordinaryBlobBytes })
  } catch (error) {
    if (!(error instanceof LargeRead)) throw error
    return read(await reading.begin('large'))
  }
}

async function blobsJson(blobs: readonly Blob[], pace: Pace): Promise<unknown> {
  if (blobs.length === 0) return null
  const isLong = blobs.reduce((sum, { data }) => sum + data.length, 0) > eagerBlobBytes
  return paced(
    mapInSteps(blobs, isLong ? lazyBlobJson : blobJson, ({ data }) => data.length),
    pace,
  )
}

function lazyBlobJson(blob: Blob): object {
  const json = blobJson({ ...blob, data: new Uint8Array() })
  return Object.defineProperty(json, 'data', { get: () => base64(blob.data) })
}

function blobJson({ namespace, data, commitment, index }: Blob): object {
  return {
    namespace: base64(namespace),
    data: base64(data),
    share_version: 0,
    commitment: base64(commitment),
    index,
  }
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
}
