// The pace of a person. People take longer from one step of the manual to the next than a network takes for a block, and
// the pages count on that. A test does not, so it waits for what they would find.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import type { MessageState, NodeStatus } from '../../../src/client/index.ts'
import type { Machine } from './machine.ts'

const timeoutMs = 300_000
/** Commands that fail at once if their node is not connected yet, or lacks a block that another node has. */
const needingNewest = /\bdiseq (validators (propose|sign|ready|submit)|attest)\b/

/** Before such commands the machine's nodes are ready, and have the blocks that any node had when the step came. */
export async function untilCaughtUp(
  commands: string,
  machine: Machine,
  all: readonly Machine[],
): Promise<void> {
  if (!needingNewest.test(commands)) return
  const statuses = await Promise.all(
    all.flatMap(({ nodeUrls }) => nodeUrls).map((url) => get<NodeStatus>(`${url}/v1/status`)),
  )
  const height = Math.max(0, ...statuses.map((status) => status?.finalHeight ?? 0))
  for (const url of machine.nodeUrls)
    await until<NodeStatus>(
      `${machine.name}'s node is ready and has block ${height}`,
      `${url}/v1/status`,
      ({ isReady, finalHeight }) => isReady && finalHeight >= height,
    )
}

/** A message that was posted without a wait is final before the next one comes, which could share its block otherwise. */
export async function untilPostedIsFinal(printed: string, machine: Machine): Promise<void> {
  const id = /^\{"ids":\["(\w+)"\]\}$/m.exec(printed)?.[1]
  if (id === undefined) return
  const url = `${machine.url}/v1/messages/${id}`
  await until<MessageState>('the posted message is final', url, ({ state }) => state === 'final')
}

async function until<T>(what: string, url: string, holds: (reply: T) => boolean): Promise<void> {
  const deadline = performance.now() + timeoutMs
  for (;;) {
    const reply = await get<T>(url)
    if (reply !== undefined && holds(reply)) return
    assert(performance.now() < deadline, `not in ${timeoutMs} ms: ${what} (${url}: ${JSON.stringify(reply)})`)
    await pause(100)
  }
}

/** Undefined if the node does not answer, or lacks the thing. */
function get<T>(url: string): Promise<T | undefined> {
  return fetch(url)
    .then(async (reply) => {
      const body = (await reply.json()) as T
      return reply.ok ? body : undefined
    })
    .catch(() => undefined)
}
