// Validator sets for tests that have no chain: those of genesis, at every height.
import { rulesOfSet, setOfGenesis } from '../../src/core/codec/index.ts'
import { Succession } from '../../src/state/membership/succession.ts'
import type { NetworkSets } from '../../src/node/network/index.ts'
import type { Genesis } from '../../src/core/types/index.ts'

export function fixedSets(genesis: Genesis): NetworkSets {
  const rules = rulesOfSet(setOfGenesis(genesis), genesis.faultModel)
  const members = new Map(genesis.validators.map(({ peerId }, index) => [peerId, index]))
  const peers = new Set(members.keys())
  return {
    at: () => rules,
    newest: rules,
    newestFrom: 1,
    members,
    succession: new Succession(rules.set),
    onSuccession: () => undefined,
    validatorPeers: { newest: peers, next: peers, provenFrom: undefined, lastBlockTimes: new Map() },
    isRecentMember: (peer) => members.has(peer),
    addDelegation: () => undefined,
    expireDelegations: () => undefined,
    noteGone: () => undefined,
  }
}
