// The options `--since` and `--until` of the commands that read a period.
import { Option } from 'commander'
import { subjectOf } from '../client/consumer/cursor.ts'
import { firstBlockAt } from '../client/consumer/until.ts'
import { Client } from '../client/index.ts'
import { type Trust, type TrustedBlock, trustGenesis } from '../proofs/index.ts'
import { timeOrDateOption } from './command.ts'
import { Failure, UsageError } from './errors.ts'
import type { Selected } from './namespaces.ts'

interface Search {
  readonly nodes: readonly string[]
  readonly signal?: AbortSignal
  /** Without it, the search trusts the genesis file of a node. */
  readonly trust: Trust | undefined
  readonly selected: Selected | undefined
}

export function untilOption(): Option {
  const description = 'only blocks before this time; fails if no later block proves that end yet'
  return new Option('--until <time>', description).argParser(timeOrDateOption).conflicts('to')
}

/** @throws UsageError */
export function requirePeriod({
  since = 0,
  until = Infinity,
}: {
  readonly since?: number
  readonly until?: number
}): void {
  if (until < since) throw new UsageError('--until is before --since')
}

/** The first block at or after a time. @throws ClientError if there is none yet. */
export async function firstBlockAtTime(
  { trust, selected, ...options }: Search,
  time: number,
): Promise<TrustedBlock> {
  const own = trust ?? (await trustOfGenesisAt(options.nodes))
  return firstBlockAt({ ...options, trust: own }, selected && subjectOf(selected), time)
}

/** For a command that trusts its nodes anyway. @throws Failure */
export async function trustOfGenesisAt(nodes: readonly string[]): Promise<Trust> {
  const trust = trustGenesis(Object(await new Client({ nodes }).genesis()))
  if (trust.ok) return trust.value
  throw new Failure(`${nodes.join(', ')} sent an invalid genesis file: ${trust.reason}`)
}
