// Implements the blob API's methods on a node. Parameters are positional.

import { setTimeout as pause } from 'node:timers/promises'
import { maxNamespaces, requireRights, whileAllowed } from './access.ts'
import type { Call, CallHandler } from './calls.ts'
import { type Blob, BlobChain } from './chain.ts'
import { blobNotFound, headerNotFound, noSampling, RpcError, rpcCodes, wrongParams } from './errors.ts'
import { headerJson, idOf, timeOf } from './headers.ts'
import { namespaceOf } from './namespace.ts'
import { bytesOf, fieldsOf, hashOf, heightOf, listOf } from './params.ts'
import type { BlobPorts } from './ports.ts'
import { BlobSubmissions } from './submitting.ts'
import { isSubscription, Subscriptions } from './subscriptions.ts'

type Method = (call: Call) => unknown

const maxHeaders = 500
const readinessPollMs = 100

export class Methods implements CallHandler {
  readonly #ports: BlobPorts
  readonly #chain: BlobChain
  readonly #submissions: BlobSubmissions
  readonly #methods: ReadonlyMap<string, Method>
  readonly #subscriptions: Subscriptions

  constructor(ports: BlobPorts) {
    this.#ports = ports
    this.#chain = new BlobChain(ports)
    this.#submissions = new BlobSubmissions(ports)
    this.#methods = new Map(Object.entries(this.#table()))
    this.#subscriptions = new Subscriptions({
      tipHeight: () => ports.tipHeight(),
      firstHeight: () => ports.firstHeight(),
      onFinalBlock: (listener) => ports.onFinalBlock(listener),
      header: (height) => this.#header(height),
      blobs: async (height, namespace) => ({
        chainId: ports.status().chainId,
        time: timeOf(await this.#chain.block(height)),
        blobs: blobsJson(await this.#chain.blobs(height, [namespace])),
      }),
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
    const chain = this.#chain
    const head = () => this.#header(this.#ports.tipHeight())
    const find = async ([height, namespace, commitment]: readonly unknown[]) =>
      chain.blob(heightOf(height), namespaceOf(namespace, 'namespace'), bytesOf(commitment, 'commitment'))
    return {
      'blob.Submit': (call) => this.#submissions.submit(call.params[0], call),
      'blob.Get': async ({ params }) => blobJson(await find(params)),
      'blob.GetAll': async ({ params: [height, namespaces] }) => {
        const wanted = listOf(namespaces ?? [], 'namespaces', maxNamespaces).map((each, at) =>
          namespaceOf(each, `namespace ${at}`),
        )
        return blobsJson(await chain.blobs(heightOf(height), wanted))
      },
      'blob.GetProof': async ({ params }) => {
        const { id, index } = await find(params)
        const proof = await this.#ports.finalityProof(id, { withTrie: false, height: heightOf(params[0]) })
        if (proof === undefined) throw new RpcError(blobNotFound)
        const nodes = [Buffer.from(proof).toString('base64')]
        return [{ start: index, end: index + 1, nodes, is_max_namespace_ignored: false }]
      },
      'blob.Included': async ({ params: [height, namespace, , commitment] }) => {
        const blobs = await chain.blobs(heightOf(height), [namespaceOf(namespace, 'namespace')])
        const wanted = bytesOf(commitment, 'commitment')
        return blobs.some((blob) => Buffer.compare(blob.commitment, wanted) === 0)
      },
      'blob.GetCommitmentProof': () => {
        throw new RpcError(noSampling)
      },
      'header.GetByHeight': ({ params: [height] }) => this.#header(heightOf(height)),
      'header.GetByHash': ({ params: [hash] }) => {
        const height = this.#ports.heightOfBlock(hashOf(hash))
        if (height === undefined) throw new RpcError(headerNotFound)
        return this.#header(height)
      },
      'header.GetRangeByHeight': ({ params: [from, to] }) => this.#range(from, heightOf(to, 'to')),
      'header.WaitForHeight': async ({ params: [height], signal }) => {
        const wanted = heightOf(height)
        await this.#subscriptions.untilFinal(wanted, signal)
        return this.#header(wanted)
      },
      'header.LocalHead': head,
      'header.NetworkHead': head,
      'header.Tail': () => this.#header(this.#ports.firstHeight()),
      'header.SyncState': () => this.#syncState(),
      'header.SyncWait': ({ signal }) => this.#untilReady(signal),
    }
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

  async #header(height: number): Promise<unknown> {
    const block = await this.#chain.block(height)
    // Genesis has no header of its own, so use the validators of block 1.
    const known = await this.#ports.validatorSet(Math.max(1, height))
    const { chainId } = this.#ports.status()
    return headerJson(block, { chainId, validators: known?.set.validators ?? [] })
  }

  /** Reports a single sync from the first block: DISEQ nodes fetch whole blocks in order and keep no sync history. */
  async #syncState(): Promise<unknown> {
    const { finalHeight, startedAt } = this.#ports.status()
    const from = Math.min(this.#ports.firstHeight(), finalHeight)
    const [first, last] = await Promise.all([this.#chain.block(from), this.#chain.block(finalHeight)])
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
  async #range(from: unknown, to: number): Promise<unknown[]> {
    const first =
      heightOf(fieldsOf(fieldsOf(from, 'from').header, 'from.header').height, 'from.header.height') + 1
    if (to - first > maxHeaders) throw wrongParams(`to: at most ${maxHeaders} headers at a time`)
    const headers: unknown[] = []
    for (let height = first; height < to; height += 1) headers.push(await this.#header(height))
    return headers
  }
}

function blobsJson(blobs: readonly Blob[]): unknown {
  return blobs.length === 0 ? null : blobs.map(blobJson)
}

function blobJson({ namespace, data, commitment, index }: Blob): unknown {
  const base64 = (bytes: Uint8Array) =>
    Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
  return {
    namespace: base64(namespace),
    data: base64(data),
    share_version: 0,
    commitment: base64(commitment),
    index,
  }
}
