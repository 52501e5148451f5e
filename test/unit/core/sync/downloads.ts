// The four kinds of download, each as a function that resolves when it has everything from virtual peers.
import assert from 'node:assert/strict'
import { networkOf } from '../../../../src/node/check/check-chain.ts'
import type { RequestWatch } from '../../../../src/core/codec/index.ts'
import { createBlockRepair, EraJoin, withDisk } from '../../../../src/node/replica/index.ts'
import { BatchFetcher } from '../../../../src/node/replica/peers/batch-fetcher.ts'
import { BlockSync, type ReceivedBlock, sizeOfBlock } from '../../../../src/core/sync/index.ts'
import type { BatchId, PeerId } from '../../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../../../support/chain-builder.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import type { Sized, VirtualPeers } from '../../../support/virtual-peers.ts'

export type Download = (peers: VirtualPeers) => Promise<unknown>

const quiet = () => undefined
const log = { debug: quiet, info: quiet, warn: quiet, error: (fields: object) => assert.fail(fields.error) }
const reportPeer = (peer: PeerId, reason: string) => assert.fail(`${peer} is blamed: ${reason}`)
const itemsOf = (peers: VirtualPeers, peer: PeerId, count: number) =>
  Math.min(count, peers.manners.get(peer)?.itemsMax ?? count)

async function only<T>(records: AsyncIterable<T>): Promise<T | undefined> {
  return (await Array.fromAsync(records))[0]
}

/** Peers without keys that all have this chain. */
function transportOf(peers: VirtualPeers, chain: ChainBuilder) {
  const disk = withDisk(chain.store, { onFault: assert.fail })
  const sizeOf = {
    ids: ({ header, batchIds, messageIds }) => header.length + 32 * (batchIds.length + messageIds.length),
    blocks: sizeOfBlock,
  }
  async function* stream(peer: PeerId, name: 'ids' | 'blocks', { from, count }, watch?: RequestWatch) {
    const values = await Array.fromAsync(disk.ask(peer, name, { from, count: itemsOf(peers, peer, count) }))
    const records = values.map((value) => ({ value, sizeBytes: sizeOf[name](value) }))
    yield* peers.reply(peer, records, watch)
  }
  return {
    peers: () => [...peers.manners.keys()].map((peerId) => ({ peerId, validator: null })),
    roundTripMs: () => peers.roundTripMs,
    reportPeer,
    ask: (peer, name, request, watch) =>
      name in sizeOf
        ? stream(peer, name, request, watch)
        : disk
            .ask(peer, name, request)
            .then((value) => only(peers.reply(peer, [{ value, sizeBytes: 16 }], watch))),
  }
}

/** Joins after an era of this many blocks. */
export async function stateSync({ eraBlocks = 0, messageCount = 0 }): Promise<Download> {
  const chain = await ChainBuilder.create({ validatorCount: 1, rules: { protocol: 3, eraBlocks } })
  while (chain.state.height < eraBlocks + 2) {
    const textOf = (at: number) => `${chain.state.height}/${at}`
    const lastHeight = chain.state.height + 10
    await chain.addBlock({
      messages: Array.from({ length: messageCount }, (_, at) => aMessage(textOf(at), { lastHeight })),
    })
  }
  const { genesis } = chain
  const verifier = { ...networkOf(genesis).verifier, verifyFinalBlock: () => ({ ok: true }) }
  return async (peers) => {
    const options = { genesis, verifier, log, clock: peers.clock, transport: transportOf(peers, chain) }
    const join = new EraJoin({ ...options, bestHeight: () => chain.state.height })
    assert.equal(await join.run(new MemoryStore()), eraBlocks)
  }
}

/** Repairs one block of about this size, `count` times. */
export async function repair(sizeBytes: number, count = 1): Promise<Download> {
  const chain = await ChainBuilder.create({ validatorCount: 1 })
  const messages = Array.from({ length: 32 }, (_, at) => aMessage(`${at}`.padEnd(sizeBytes / 32)))
  await chain.addBlock({ messages: [], batches: messages.map((message) => chain.batch([message])) })
  const { genesis, store } = chain
  const verifier = { verifyFinalBlock: () => ({ ok: true }) }
  return async (peers) => {
    const transport = transportOf(peers, chain)
    const repairBlock = createBlockRepair({ genesis, store, transport, verifier, clock: peers.clock, log })
    for (let at = 0; at < count; at++) assert.ok(await repairBlock(1))
  }
}

export function blockSync({ blockCount = 0, blockBytes = 0, applyMs = 0 }): Download {
  const blockAt = (height: number): Sized<ReceivedBlock> => {
    const batches = [{ bytes: { length: blockBytes - 1_000 }, messages: [] }]
    const value = {
      block: { header: { height }, commitments: [] },
      finalization: { signatures: [] },
      batches,
    }
    return { value, sizeBytes: blockBytes }
  }
  return async (peers) => {
    const done = Promise.withResolvers<void>()
    let tip = 0
    const sync = new BlockSync({
      clock: peers.clock,
      roundTripMs: () => peers.roundTripMs,
      reportPeer,
      tipHeight: () => tip,
      connectedPeers: () => [...peers.manners.keys()],
      downloadBlocks: (peer, { from, count }, watch) => {
        const blocks = Array.from({ length: itemsOf(peers, peer, count) }, (_, at) => blockAt(from + at))
        return peers.reply(peer, blocks, watch)
      },
      applyBlock: async ({ block }) => {
        await peers.sleep(applyMs)
        if (block.header.height !== ++tip) done.reject(new Error(`block ${tip} was skipped`))
        if (tip === blockCount) done.resolve()
        return 'applied'
      },
    })
    const sendStatuses = () => {
      for (const peer of peers.manners.keys()) sync.onPeerHeight(peer, blockCount)
      peers.clock.schedule(2_000, sendStatuses)
    }
    sendStatuses()
    await done.promise.finally(() => sync.stop())
  }
}

/** Fetches the batches of several blocks, one block after the other. Every peer has listed them. */
export function batchFetching({ blockCount = 1, batchCount = 0, batchBytes = 0 }): Download {
  return async (peers) => {
    const connected = [...peers.manners.keys()].map((peerId, validator) => ({ peerId, validator }))
    const missing = new Set<BatchId>()
    let onComplete = () => {}
    const ask = (peer: PeerId, _: string, { wanted }: { wanted: BatchId[] }, watch: RequestWatch) => {
      const ids = wanted.slice(0, itemsOf(peers, peer, wanted.length))
      const value = ids.map((id) => ({ kind: 'batch', batch: { id, bytes: { length: batchBytes } } }))
      return only(peers.reply(peer, [{ value, sizeBytes: ids.length * batchBytes }], watch, 65_536))
    }
    const fetcher = new BatchFetcher({
      genesis: {},
      transport: { peers: () => connected, roundTripMs: () => peers.roundTripMs, ask },
      clock: peers.clock,
      log,
      blockPace: { intervalMs: 100 },
      onBatch: ({ id }) => missing.delete(id) && missing.size === 0 && onComplete(),
    })
    const holders = connected.map(({ validator }) => validator)
    for (let height = 1; height <= blockCount; height++) {
      for (let at = 0; at < batchCount; at++) missing.add(`${height}/${at}` as BatchId)
      for (const id of missing) fetcher.want(id, { height, holders, isUrgent: true })
      await new Promise<void>((resolve) => {
        onComplete = resolve
      })
      fetcher.onFinal(height)
    }
    fetcher.stop()
  }
}
