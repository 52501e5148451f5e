// Explains why a command is waiting, by polling its nodes' readiness. A partitioned node still accepts messages and
// keeps streams open, so the command would otherwise hang without explanation.
import { Client, ClientError, type NodeStatus } from '../client/index.ts'
import type { Terminal } from './terminal.ts'

/** Nodes are briefly unready while they catch up, so a reason is reported only after two consecutive polls find it. */
const pollIntervalMs = 4_000

/** Polls until the returned function is called. Each reason is reported once. */
export function reportUnready(
  nodes: readonly string[],
  terminal: Pick<Terminal, 'note'>,
  { everyMs = pollIntervalMs, statusOf = askStatus }: { everyMs?: number; statusOf?: typeof askStatus } = {},
): () => void {
  const seen = new Map<string, string>()
  const reported = new Map<string, string>()
  let isEnded = false
  const poll = async () => {
    const states = await Promise.all(nodes.map((node) => stateOf(node, statusOf)))
    if (isEnded) return
    for (const [at, node] of nodes.entries()) {
      const { code, text } = states[at] ?? ready
      if (seen.get(node) === code && (reported.get(node) ?? ready.code) !== code) {
        terminal.note(`${node}: ${text}`)
        reported.set(node, code)
      }
      seen.set(node, code)
    }
    timer = setTimeout(poll, everyMs)
  }
  let timer = setTimeout(poll, everyMs)
  return () => {
    isEnded = true
    clearTimeout(timer)
  }
}

/** A suffix for "not found" errors, because a node that is not ready may still receive the data. */
export async function unreadyHint(node: string, statusOf = askStatus): Promise<string> {
  const { code, text } = await stateOf(node, statusOf)
  if (text.startsWith('not ready')) return `; the node is ${text}`
  return code === 'halted' ? `. ${text.replace(/\.$/, '')}` : ''
}

/** Describes a node's state, with a one-second timeout. Never throws. */
export async function describeState(node: string): Promise<string> {
  const status = await askStatus(node, 1_000).catch(() => undefined)
  if (status === undefined) return 'it has not responded yet.'
  if (!status.isReady) return `it is not ready: ${status.reason ?? 'starting'}.`
  return status.health?.sentence ?? 'it is ready.'
}

const ready = { code: 'ready', text: 'ready again' }

function askStatus(node: string, timeoutMs = 3_000): Promise<NodeStatus> {
  return new Client({ nodes: [node], busyTimeoutMs: 0, timeoutMs }).status()
}

async function stateOf(
  node: string,
  statusOf: typeof askStatus,
): Promise<{ readonly code: string; readonly text: string }> {
  try {
    const status = await statusOf(node)
    const { health } = status
    // All validators may be connected and healthy while too few of them sign.
    if (status.isReady && health?.state === 'halted') return { code: 'halted', text: health.sentence }
    if (status.isReady) return ready
    const { reason = 'starting', reasonCode = reason } = status
    return { code: reasonCode, text: `not ready: ${reason}` }
  } catch (error) {
    if (error instanceof ClientError) return { code: error.code, text: 'not responding' }
    throw error
  }
}
