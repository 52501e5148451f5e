// Verifies proofs in a web worker. Each signature takes milliseconds, which would block the UI.

import { isValidPublicKey } from '../../core/crypto/portable/index.ts'
import type { Trust } from '../../proofs/index.ts'
import {
  type Proven,
  type ProvenSpans,
  type TrustedBlock,
  trustGenesis,
  verifyHeaders,
  verifyProof,
  verifySets,
  verifySpans,
} from '../../proofs/index.ts'
import { thresholdsOf } from '../../core/quorum/index.ts'
import type { Message } from '../../core/types/index.ts'
import { type VerifiedBlock, verifyBlock } from '../logic/blocks.ts'
import { type Content, decodeContent } from '../logic/content.ts'
import { type Opening, type OpeningJob, openSealed } from '../logic/opening.ts'
import { type VerifiedOrder, verifyOrder } from '../logic/order.ts'
import type { Rejection } from '../logic/rejection.ts'
import type { OrderReply, ValidatorsReply } from './replies.ts'

/** The first n messages of a block, or those at the given indexes. */
export type Selection = number | readonly number[]

export interface GenesisInfo {
  readonly hash: string
  readonly chainId: string
}

export type Job =
  | { readonly kind: 'trust'; readonly genesis: string }
  | {
      readonly kind: 'headers'
      readonly proof: unknown
      readonly from: number
      readonly trusted?: TrustedBlock
    }
  /** `subject` holds the fields that the result must have, so that a valid proof of something else is rejected. */
  | { readonly kind: 'proof'; readonly proof: unknown; readonly subject: Readonly<Record<string, unknown>> }
  | { readonly kind: 'content'; readonly message: Message; readonly height: number }
  | ({ readonly kind: 'opening' } & OpeningJob)
  | {
      readonly kind: 'block'
      readonly height: number
      readonly text: string
      readonly proof: unknown
      readonly selection: Selection
    }
  | {
      readonly kind: 'order'
      readonly order: OrderReply
      readonly proof: unknown
      readonly set: ValidatorsReply
    }
  /** A proof of validator set changes, which later proofs depend on. */
  | { readonly kind: 'sets'; readonly proof: unknown }
  | { readonly kind: 'keys'; readonly keys: readonly string[] }

export interface VerifiedHeader {
  readonly height: number
  readonly id: string
  readonly time: number
}

/** The result type of each job. */
export interface Results {
  readonly trust: { readonly ok: true; readonly info: GenesisInfo } | Rejection
  readonly headers: { readonly ok: true; readonly headers: readonly VerifiedHeader[] } | Rejection
  readonly proof: ({ readonly ok: true } & (Proven | ProvenSpans)) | Rejection
  readonly content: Content
  readonly opening: Opening
  readonly block: VerifiedBlock
  readonly order: VerifiedOrder
  /** `from` is the first height of the newest known validator set. */
  readonly sets: { readonly ok: boolean; readonly from: number }
  readonly keys: { readonly invalid: ReadonlySet<string> }
}

let trust: Trust | undefined

function run(job: Job): Results[Job['kind']] {
  if (job.kind === 'trust') {
    const decoded = trustGenesis(job.genesis)
    if (!decoded.ok) return decoded
    trust = decoded.value
    const { hash, chainId } = trust.genesis
    return { ok: true, info: { hash, chainId } }
  }
  if (job.kind === 'keys') return { invalid: new Set(job.keys.filter((key) => !isValidPublicKey(key))) }
  if (trust === undefined) return { ok: false, reason: 'no genesis is trusted yet' }
  if (job.kind === 'proof') return verifyProofOf(trust, job)
  if (job.kind === 'content') return decodeContent(trust, job)
  if (job.kind === 'opening') return openSealed(trust, job)
  if (job.kind === 'sets') {
    const verdict = verifySets({ trust, proof: job.proof })
    if (verdict.ok) trust = verdict.trust
    return { ok: verdict.ok, from: trust.sets.at(-1)?.from ?? 1 }
  }
  if (job.kind === 'block') {
    const { selection } = job
    const isShown = (index: number) =>
      typeof selection === 'number' ? index < selection : selection.includes(index)
    return verifyBlock(trust, { ...job, isShown })
  }
  if (job.kind === 'order') return recomputeOrder(trust, job)
  const { proof, from, trusted } = job
  const verdict = verifyHeaders({ trust, proof, from, ...(trusted === undefined ? {} : { trusted }) })
  if (!verdict.ok) return verdict
  const headers = verdict.headers.map(({ id, header }) => ({ id, height: header.height, time: header.time }))
  return { ok: true, headers }
}

function verifyProofOf(trust: Trust, { proof, subject }: Job & { readonly kind: 'proof' }): Results['proof'] {
  const verdict = (subject.kind === 'spans' ? verifySpans : verifyProof)({ trust, proof })
  const mismatch = Object.keys(subject).find((name) => Reflect.get(verdict, name) !== subject[name])
  return !verdict.ok || mismatch === undefined
    ? verdict
    : { ok: false, reason: `it is for a different ${mismatch}` }
}

/** Recomputes a block's order with the validator set that the node reports; a wrong set would give a different order. */
function recomputeOrder(
  trust: Trust,
  { order, proof, set }: Job & { readonly kind: 'order' },
): VerifiedOrder {
  const verdict = verifyHeaders({ trust, proof, from: order.height, to: order.height })
  if (!verdict.ok) return verdict
  const powers = set.validators.map(({ power }) => power)
  const thresholds = thresholdsOf(powers, set.faultModel)
  return verifyOrder(order, { id: verdict.block.id, powers, thresholds })
}

interface WorkerRequest {
  readonly number: number
  readonly job: Job
}

// The project is typed for a window, and only `postMessage` differs in a worker.
const reply = postMessage as (message: unknown) => void
addEventListener('message', ({ data: { number, job } }: MessageEvent<WorkerRequest>) => {
  try {
    reply({ number, result: run(job) })
  } catch (error) {
    // The node's response has an unexpected shape.
    reply({ number, error: String(error) })
  }
})
