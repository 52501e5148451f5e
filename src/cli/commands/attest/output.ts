// Options and output helpers shared by all modes of `diseq attest`.
import { readFileSync } from 'node:fs'
import { Client } from '../../../client/index.ts'
import type { AttestedCall } from '../../../client/ethereum/index.ts'
import type { CommonOptions } from '../../command.ts'
import { MaybeLagging } from '../../lagging-node.ts'
import type { Terminal } from '../../terminal.ts'

export interface AttestOptions extends CommonOptions {
  readonly terminal: Terminal
  /** The node that is furthest ahead, by its own word. */
  readonly node: string
  /** All nodes, that one first. Any of them can prove that the validators have changed. */
  readonly nodes: readonly string[]
  readonly record?: number
  readonly recorded?: true
  readonly list?: Uint8Array
  readonly contract?: true
  readonly attesters?: true
  readonly after?: Uint8Array | number
  readonly check?: Uint8Array
  readonly genesis?: string
  readonly namespace?: string
  readonly height?: number
  readonly blocks?: number
  readonly inbox?: string
}

/** Prints the data in hex, or the whole result with `--json`. */
export function print(
  result: { readonly data: Uint8Array },
  { terminal, json }: Pick<AttestOptions, 'terminal' | 'json'>,
): void {
  terminal.print(json === true ? jsonOf(result) : hexOf(result.data))
}

export function jsonOf(value: object): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key, field: unknown) {
    // `field` is already the result of Buffer's `toJSON`.
    const original = this[key]
    return original instanceof Uint8Array ? hexOf(original) : field
  })
}

function hexOf(bytes: Uint8Array): string {
  return `0x${Buffer.from(bytes).toString('hex')}`
}

/** The transaction data that deploys a contract. */
export function creationOf(
  name: 'DiseqLightClient' | 'OrderedInbox',
  constructorData: Uint8Array,
): Uint8Array {
  const artifact = new URL(`../../../../contracts/${name}.json`, import.meta.url)
  const { bytecode } = JSON.parse(readFileSync(artifact, 'utf8')) as { bytecode: string }
  return Buffer.concat([Buffer.from(bytecode.slice(2), 'hex'), constructorData])
}

/** @throws MaybeLagging if too little voting power has signed, naming the missing validators. */
export async function requireThreshold(
  subject: string,
  call: AttestedCall,
  { node, list }: Pick<AttestOptions, 'node' | 'list'>,
): Promise<void> {
  const { power, threshold, declined, silent } = call
  if (power >= threshold) return
  const parts = [`${subject}: only ${power} of the required ${threshold} voting power has signed`]
  if (silent.length > 0) parts.push(`${await namesOf(node, silent)} did not respond`)
  if (declined.length > 0)
    parts.push(
      `${await namesOf(node, declined)} did not attest, which requires "attest: on", the blocks and the key; a validator cannot attest blocks that it has pruned`,
    )
  if (list !== undefined)
    parts.push('if the validator set has changed since this list, --after prints the updates')
  throw new MaybeLagging(parts.join('; '))
}

export async function namesOf(node: string, validators: readonly number[]): Promise<string> {
  const known = (await new Client({ nodes: [node] }).validators())?.validators ?? []
  return validators.map((at) => known[at]?.name || `validator ${at}`).join(', ')
}
