// Fetches and verifies final blocks and their order.
import type { VerifiedBlock } from '../logic/blocks.ts'
import type { VerifiedOrder } from '../logic/order.ts'
import { describeRejection } from '../logic/rejection.ts'
import { getJson, getText } from './api.ts'
import type { Selection } from './worker.ts'
import { verify } from './verifier.ts'
import { reportFailure } from './feed.ts'
import type { HeightSummary, OrderReply, ValidatorsReply } from './replies.ts'

/** Undefined if there is no final block at this height. */
export async function loadBlock(height: number, selection: Selection): Promise<VerifiedBlock | undefined> {
  const [text, proof] = await Promise.all([getText(`/v1/blocks/${height}`), proofOf(height)])
  // A block may become final between the two responses.
  if (text === undefined || (proof === undefined && height > 0)) return undefined
  const result = await verify({ kind: 'block', height, text, proof, selection })
  if (!result.ok) reportFailure({ height, reason: describeRejection(result), proof: { block: text, proof } })
  return result
}

/** Undefined if there is no final block at this height. */
export async function loadOrder(height: number): Promise<VerifiedOrder | undefined> {
  const [order, proof, set] = await Promise.all([
    getJson<OrderReply>(`/v1/blocks/${height}/order`),
    proofOf(height),
    getJson<ValidatorsReply>(`/v1/validators?height=${height}`),
  ])
  if (order === undefined || proof === undefined) return undefined
  if (set === undefined) return { ok: false, reason: 'the node did not return its validator set' }
  return verify({ kind: 'order', order: { ...order, height }, proof, set })
}

/** The header and its finalization; undefined for genesis. */
async function proofOf(height: number): Promise<unknown> {
  return height === 0 ? undefined : getJson<unknown>(`/v1/headers?from=${height}&limit=1`)
}

/** Unverified summaries of consecutive blocks, ascending. */
export async function loadSummaries(from: number, limit: number): Promise<readonly HeightSummary[]> {
  const reply = await getJson<{ heights: readonly HeightSummary[] }>(
    `/v1/heights?from=${from}&limit=${limit}`,
  )
  return reply?.heights ?? []
}
