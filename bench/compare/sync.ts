// Measures how fast a new node fetches the chain of a turn, from the start of its process.
import { readdirSync, statSync } from 'node:fs'
import { join as joinPath } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { usageOf } from '../../src/cli/load/processes.ts'
import { Failure } from '../../src/cli/errors.ts'
import type { Syncing } from './contender.ts'

/** Answering a poll every 10 ms would take a seventh of a syncing node's main thread. */
const pollMs = 50
/** The chain counts as complete after this time without a new block. */
const quietMs = 1_000
const quietTimeoutMs = 30_000

export interface SyncFigures {
  readonly target: string
  readonly round: number
  readonly blocks: number
  readonly messages: number
  /** Seconds from the start of the process to the first and to the last block. */
  readonly firstSeconds: number
  readonly seconds: number
  readonly messagesPerSecond: number
  /** Highest resident memory, in bytes. */
  readonly residentMaxBytes: number
  /** Size of its files once it has the chain. */
  readonly diskBytes: number
}

/** @throws Failure if the new node does not have the whole chain within `timeoutMs`. */
export async function measureSync(
  { chain, join }: Syncing,
  {
    target,
    round,
    timeoutMs,
  }: { readonly target: string; readonly round: number; readonly timeoutMs: number },
): Promise<SyncFigures> {
  const { height: blocks, messages } = await quietChain(chain)
  const { startedMs, pid, home, height } = await join()
  const seconds = () => (performance.now() - startedMs) / 1_000
  let firstSeconds: number | undefined
  let residentMaxBytes = 0
  for (let here = 0; here < blocks;) {
    // The node does not listen yet, or is busy.
    here = await height().catch(() => here)
    if (here > 0) firstSeconds ??= seconds()
    residentMaxBytes = Math.max(residentMaxBytes, usageOf(pid)?.residentBytes ?? 0)
    if (seconds() * 1_000 > timeoutMs)
      throw new Failure(
        `a new node of ${target} has ${here} of ${blocks} blocks after ${seconds().toFixed(0)} s`,
      )
    await pause(pollMs)
  }
  const took = seconds()
  return {
    target,
    round,
    blocks,
    messages,
    firstSeconds: firstSeconds ?? took,
    seconds: took,
    messagesPerSecond: messages / took,
    residentMaxBytes,
    diskBytes: sizeOf(home),
  }
}

function sizeOf(folder: string): number {
  return (
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      // A compaction may delete a file meanwhile.
      .map((name) => statSync(joinPath(folder, name), { throwIfNoEntry: false }))
      .reduce((sum, stats) => sum + (stats?.isFile() ? stats.size : 0), 0)
  )
}

async function quietChain(chain: Syncing['chain']): Promise<Awaited<ReturnType<Syncing['chain']>>> {
  const deadlineMs = performance.now() + quietTimeoutMs
  for (let last = await chain(); ;) {
    await pause(quietMs)
    const now = await chain()
    if (now.height === last.height) return now
    if (performance.now() > deadlineMs) throw new Failure('blocks go on coming after the last message')
    last = now
  }
}

/** Formats the figures as a Markdown table, each with DISEQ's figure divided by the peer's of the same round. */
export function syncTableOf(all: readonly SyncFigures[]): string {
  const own = (round: number) => all.find((figures) => figures.target === 'diseq' && figures.round === round)
  const rows = [
    [
      'block sync of',
      'round',
      'messages',
      'blocks',
      'first block s',
      'all s',
      'messages/s',
      'diseq ÷ it',
      'MiB',
      'disk B/msg',
    ],
    ['---', '---:', '---:', '---:', '---:', '---:', '---:', '---:', '---:', '---:'],
    ...all.map((figures) => {
      const { target, round, messages, blocks, messagesPerSecond } = figures
      const ratio = (own(round)?.messagesPerSecond ?? Number.NaN) / messagesPerSecond
      return [
        target,
        String(round + 1),
        String(messages),
        String(blocks),
        figures.firstSeconds.toFixed(2),
        figures.seconds.toFixed(1),
        messagesPerSecond.toFixed(0),
        Number.isFinite(ratio) ? ratio.toFixed(2) : '–',
        (figures.residentMaxBytes / 2 ** 20).toFixed(0),
        (figures.diskBytes / messages).toFixed(0),
      ]
    }),
  ]
  return rows.map((row) => `| ${row.join(' | ')} |`).join('\n')
}
