// Builds the genesis file and peer ids of a simulated network.
import { peerIdOf, withHashes } from '../core/codec/index.ts'
import { sha256 } from '../core/crypto/native/index.ts'
import type { Genesis, PeerId, TimeMs } from '../core/types/index.ts'
import type { Scenario } from './scenario.ts'
import { identityOf } from './schemes.ts'

const peerIds: PeerId[] = []

/** Cached, because encoding a peer id is slow. */
export function peerIdOfNode(number: number): PeerId {
  peerIds[number] ??= peerIdOf(identityOf(number).nodeKey)
  return peerIds[number]
}

/** The inverse of `peerIdOfNode`; for twins, returns the first. */
export function nodeOfPeerId(peerId: PeerId): number {
  return peerIds.indexOf(peerId)
}

/** The validator registry with these voting powers. */
export function validatorsOf(powers: readonly number[]): Genesis['validators'] {
  return powers.map((power, index) => {
    const { votingKey, vrfKey, nodeKey } = identityOf(index)
    return { name: `v${index}`, votingKey, vrfKey, nodeKey, peerId: peerIdOfNode(index), power }
  })
}

/** Wall-clock time at the start of a run, with headroom for clocks that run behind. */
const startMs: TimeMs = 1_000_000_000

export function genesisOf(
  scenario: Pick<Scenario, 'seed' | 'powers' | 'faultModel' | 'deltaMs' | 'limits' | 'genesisRules'>,
): Genesis {
  const { powers, faultModel, deltaMs, limits } = scenario
  const validators = validatorsOf(powers)
  const timing = deltaMs === undefined ? {} : { deltaMs }
  const chainId = `sim-${scenario.seed}`
  return withHashes(
    { chainId, time: startMs, faultModel, ...timing, limits, validators, ...scenario.genesisRules },
    sha256,
  )
}
