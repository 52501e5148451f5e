// The parts of a replica that hold batches, on a real chain in memory, with a clock that the test moves.
import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import type { Frame } from '../../src/core/codec/index.ts'
import { createSigner, signingInput } from '../../src/core/crypto/native/index.ts'
import { Mempool } from '../../src/core/mempool/index.ts'
import { HeldBatches } from '../../src/node/replica/blocks/held-batches.ts'
import { Lease } from '../../src/node/replica/pool/lease.ts'
import { Orphans } from '../../src/node/replica/pool/orphans.ts'
import { OwnBatches } from '../../src/node/replica/pool/own-batches.ts'
import { PoolAdmission } from '../../src/node/replica/pool/pool-admission.ts'
import { Renewal } from '../../src/node/replica/pool/renewal.ts'
import { Submissions } from '../../src/node/replica/pool/submission.ts'
import { SubmissionLog } from '../../src/node/replica/pool/submission-log.ts'
import { restorePool } from '../../src/node/replica/restart.ts'
import { lastHeightOf } from '../../src/core/sequencing/index.ts'
import type { Batch, PublicKey } from '../../src/core/types/index.ts'
import { type BlockOptions, ChainBuilder } from './chain-builder.ts'

export const signer = createSigner(new Uint8Array(32).fill(7))

/** A clock whose timers run only in `pass`, except for those that are due at once. */
export function aClock(startMs = 0) {
  let nowMs = startMs
  const timers = new Set<{ atMs: number; action: () => void }>()
  return {
    nowMs: () => nowMs,
    elapsedMs: () => nowMs,
    schedule(delayMs: number, action: () => void) {
      const timer = { atMs: nowMs + delayMs, action }
      timers.add(timer)
      if (delayMs <= 0) queueMicrotask(() => timers.delete(timer) && action())
      return () => void timers.delete(timer)
    },
    async pass(durationMs: number) {
      for (const endMs = nowMs + durationMs; nowMs < endMs;) {
        nowMs = Math.min(endMs, nowMs + 10)
        for (const timer of [...timers]) if (timer.atMs <= nowMs && timers.delete(timer)) timer.action()
        await turn()
      }
    },
  }
}

/** Starts the parts as a node does, with the pool that the chain's store has saved.
 *  @param overrides options in place of those that the parts would get. */
export async function aPoolNode({ chain, maxPoolBytes = 2 ** 30, ...overrides }: PoolNodeOptions = {}) {
  const builder = chain ?? (await ChainBuilder.create())
  const { genesis, store } = builder
  const head = {
    get state() {
      return builder.state
    },
  }
  const mempool = new Mempool({
    maxBytes: maxPoolBytes,
    maxBatches: 10_000,
    reservedAuthors: [],
    nextHeight: head.state.height + 1,
    lastHeightOf: (message) => lastHeightOf(head.state.nextSet, message),
  })
  const clock = aClock(head.state.time + 1)
  const batches = new HeldBatches({ mempool, store, clock })
  const published: Batch[] = []
  const base = {
    genesis,
    store,
    head,
    mempool,
    orphans: new Orphans({ mempool, batches }),
    batches,
    core: { commitments: new Map() },
    clock,
    keys: {
      votingKey: '' as PublicKey,
      nodeKey: signer.publicKey,
      signBatch: (bytes: Uint8Array) =>
        signer.sign(signingInput({ kind: 'batch', genesisHash: genesis.hash, bytes })),
    },
    spacingMinMs: 0,
    backlogMaxMs: 4_000,
    blockPace: { intervalMs: 0 },
    isBlockComing: () => false,
    isFollower: () => false,
    publishesWithVote: () => false,
    validatorCount: () => 4,
    maxBytes: 100_000,
    verifySigned: () => false,
    transport: { publish: (frame: Frame) => frame.kind === 'batch' && published.push(frame.batch) },
    log: { warn: () => {} },
    poolWork: { notify: () => {} },
    onFatal: (error: unknown) => assert.fail(String(error)),
    ...overrides,
  }
  const lease = new Lease(base)
  const admission = new PoolAdmission(base as never)
  const own = new OwnBatches({ ...base, lease, admission })
  const submissionLog = new SubmissionLog({ ...base, own, lease })
  const parts = { ...base, lease, admission, own, submissionLog }
  const renewal = new Renewal(parts as never)
  const submissions = new Submissions(parts as never)
  const [pooled, logged] = [await store.loadPool(), await store.loadLog()]
  await restorePool({ ...parts, renewal, pooled, logged, commitments: [] })
  own.start()

  /** Makes a block final, and tells the parts as the replica does. */
  const finalize = async (options: BlockOptions = {}) => {
    const event = await builder.addBlock(options)
    const batchIds = event.final.batches.map(({ id }) => id)
    const { removed, expired } = mempool.settle({
      batchIds,
      messageIds: event.messageIds,
      nextHeight: event.height + 1,
    })
    if (head.state.nextSet.eraBlocks !== head.state.set.eraBlocks) mempool.redate()
    batches.settle(event.height)
    renewal.renewIfDue()
    await batches.collect()
    submissions.replan()
    admission.onFinal([...batchIds, ...removed])
    own.onFinal()
    await turn()
    return { ...event, expired }
  }
  return { ...parts, chain: builder, submissions, published, finalize }
}

interface PoolNodeOptions {
  readonly chain?: ChainBuilder
  readonly maxPoolBytes?: number
  readonly [option: string]: unknown
}
