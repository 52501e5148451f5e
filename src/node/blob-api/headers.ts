// Formats block headers as Celestia extended headers. Fields without a DISEQ counterpart are empty; there are no rows
// or columns to sample.
import { bytesToHex, hexToBytes } from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import type { Validator } from '../../core/types/index.ts'
import type { BlockView } from './chain.ts'

export interface HeaderContext {
  readonly chainId: string
  /** The validators at the header's height, by index. Former validators keep their index, with power 0. */
  readonly validators: readonly Pick<Validator, 'votingKey' | 'power'>[]
}

export function headerJson(view: BlockView, { chainId, validators }: HeaderContext): Record<string, unknown> {
  const {
    id,
    height,
    time,
    previous,
    validatorsHash,
    nextValidatorsHash,
    stateRoot,
    sequenceRoot,
    round,
    leader,
  } = factsOf(view)
  const blockId = (hash: string) => ({
    hash: hash.toUpperCase(),
    parts: { total: 1, hash: hash.toUpperCase() },
  })
  const members = validators.filter(({ power }) => power > 0).map(memberJson)
  const own = validators[leader]
  const proposer = own === undefined ? undefined : memberJson(own)
  return {
    header: {
      version: { block: '11', app: '1' },
      chain_id: chainId,
      height,
      time,
      last_block_id: blockId(previous),
      last_commit_hash: '',
      data_hash: sequenceRoot.toUpperCase(),
      validators_hash: validatorsHash.toUpperCase(),
      next_validators_hash: nextValidatorsHash.toUpperCase(),
      consensus_hash: '',
      app_hash: stateRoot.toUpperCase(),
      last_results_hash: '',
      evidence_hash: '',
      proposer_address: proposer?.address ?? '',
    },
    validator_set: { validators: members, proposer },
    commit: { height, round, block_id: blockId(id), signatures: [] },
    dah: { row_roots: [], column_roots: [] },
    // Rollups fall back on these fields.
    height: String(height),
    chain_id: chainId,
    time,
  }
}

/** A validator in Tendermint's JSON format. Its address is a prefix of the key's hash. */
function memberJson({ votingKey, power }: HeaderContext['validators'][number]) {
  const key = hexToBytes(votingKey)
  return {
    address: bytesToHex(sha256(key).subarray(0, 20)).toUpperCase(),
    pub_key: { type: 'tendermint/PubKeyEd25519', value: Buffer.from(key).toString('base64') },
    voting_power: String(power),
    proposer_priority: '0',
  }
}

export function idOf(view: BlockView): string {
  return view.kind === 'genesis' ? view.id : view.block.id
}

/** RFC 3339. */
export function timeOf(view: BlockView): string {
  return new Date(view.kind === 'genesis' ? view.time : view.block.header.time).toISOString()
}

function factsOf(view: BlockView) {
  const time = timeOf(view)
  if (view.kind === 'genesis') {
    const none = { previous: '', validatorsHash: '', nextValidatorsHash: '', stateRoot: '', sequenceRoot: '' }
    return { id: view.id, height: 0, round: 0, leader: 0, time, ...none }
  }
  const { id, header } = view.block
  return { ...header, id, time, previous: header.previousBlockId, round: header.view }
}
