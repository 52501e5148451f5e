// The modes of `diseq attest` that print, check and update attester lists.
import assert from 'node:assert/strict'
import { Client, ClientError } from '../../../client/index.ts'
import {
  type AttestedBlock,
  attestedBlock,
  attesterChanges,
  attesterList,
  type CheckedList,
  decodeAttesters,
} from '../../../client/ethereum/index.ts'
import { Failure, UsageError } from '../../errors.ts'
import { readTrust } from '../../genesis-trust.ts'
import { MaybeLagging, NotYet } from '../../lagging-node.ts'
import { trustOfGenesisAt } from '../../periods.ts'
import { atOnce, catchUpMs } from '../../read-nodes.ts'
import type { TrustRoots } from '../../trust-roots.ts'
import { type AttestOptions, creationOf, requireThreshold, jsonOf, namesOf, print } from './output.ts'

type Report = CheckedList & { readonly absent: readonly number[] | undefined }

/** Prints the latest attester list, alone or as part of the contract's deployment data. */
export async function printList(options: AttestOptions): Promise<void> {
  const { contract, node, terminal } = options
  const flag = contract ? '--contract' : '--attesters'
  const { constructorData, ...found } = await checked(flag, options)
  if (!found.isNewest) throw await noList(flag, node)
  print({ data: contract ? creationOf('DiseqLightClient', constructorData) : found.list, ...found }, options)
  terminal.note(await reserveOf(found, node))
}

export async function printCheck(list: Uint8Array, options: AttestOptions): Promise<void> {
  const { node, terminal, json } = options
  const { constructorData: _, ...found } = await checked('--check', options, list)
  if (json === true) return terminal.print(jsonOf(found))
  const age = found.isNewest ? 'It has the latest validator set.' : 'The validator set has changed since.'
  terminal.print(`Valid attester list for this chain, from height ${found.height}. ${age}`)
  terminal.print(await reserveOf(found, node))
}

/** Without a genesis file there is one node, whose lists are compared with its own chain. */
export async function printChanges(
  after: Uint8Array | number,
  options: AttestOptions,
  roots: TrustRoots | undefined,
): Promise<void> {
  const { node, nodes, terminal } = options
  const { calls, isComplete, staleReason } = await attesterChanges({
    nodes,
    trust: roots?.ofBlock(heightOfList(after) + 2) ?? (await trustOfGenesisAt(nodes)),
    after,
    catchUpTimeoutMs: catchUpMs,
  })
  for (const call of calls) print(call, options)
  if (staleReason !== undefined) throw new Failure(`--after: ${staleReason}; ask another node`)
  if (!isComplete) {
    const last = calls.at(-1)
    const list = last === undefined ? 'this list' : `the list at height ${last.height}`
    throw new Failure(
      `--after: ${node} has no handover from ${list} to the latest list yet; a quorum of both the old and the new validators must run with "attest: on", and a block must follow that list`,
    )
  }
  if (calls.length === 0) terminal.note('The contract is up to date.')
}

function heightOfList(list: Uint8Array | number): number {
  if (typeof list === 'number') return list
  const decoded = decodeAttesters(list)
  assert(decoded.ok, 'the option has been parsed')
  return decoded.value.height
}

async function checked(
  flag: string,
  { node, nodes, genesis }: AttestOptions,
  list?: Uint8Array,
): Promise<Report> {
  if (genesis === undefined) throw new UsageError(`${flag} requires --genesis`)
  const found = await attesterList({ ...atOnce(...nodes), trust: readTrust(genesis), list })
  if (found === undefined) throw await noList(flag, node)
  return { ...found, absent: await absentOf(found, node) }
}

/** Diagnoses why a node has no attester list for the latest validator set. */
async function noList(flag: string, node: string): Promise<Failure> {
  const last = await lastAttested(node)
  if (last === undefined)
    return new MaybeLagging(`${flag}: ${node} has no final blocks yet; send a message first`)
  await requireThreshold(flag, last, { node })
  return new NotYet(`${flag}: the latest validators have not signed their list yet; retry in a few seconds`)
}

/** Listed validators that are not currently signing because they are offline, have left, or have turned `attest` off.
 *  Undefined if the node cannot query them, which does not invalidate the list. */
async function absentOf(
  { attesters }: Pick<CheckedList, 'attesters'>,
  node: string,
): Promise<number[] | undefined> {
  try {
    const signers = (await lastAttested(node))?.validators ?? []
    return attesters.flatMap(({ validator }) => (signers.includes(validator) ? [] : [validator]))
  } catch (error) {
    if (error instanceof ClientError) return undefined
    throw error
  }
}

/** Undefined before the first block. */
async function lastAttested(node: string): Promise<AttestedBlock | undefined> {
  const { finalHeight: height } = await new Client({ nodes: [node] }).status()
  return height === 0 ? undefined : attestedBlock({ nodes: [node], height })
}

async function reserveOf(
  { power, threshold, missing, absent }: Omit<Report, 'constructorData'>,
  node: string,
): Promise<string> {
  const parts = [
    `Listed voting power: ${power}; threshold: ${threshold}; tolerates ${power - threshold} offline.`,
  ]
  if (missing.length > 0) parts.push(`Not listed: ${await namesOf(node, missing)}.`)
  if (absent === undefined) parts.push(`${node} could not check who is signing.`)
  else if (absent.length > 0) parts.push(`Listed, but not currently signing: ${await namesOf(node, absent)}.`)
  return parts.join(' ')
}
