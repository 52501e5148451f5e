// The rule of trust. The adversary with the keys of former validators finds most of these by itself.
import type { Mutant } from '../index.ts'

const anchor = 'node/replica/sync/anchor.ts'
const trust = 'node/replica/trust/chain-trust.ts'
const olderLinks = 'node/replica/trust/older-links.ts'
const knownSets = 'client/verifying/known-sets.ts'
const nodes = 'former validators fool no node whose anchor is after their time'
const clients = 'a light client follows no forged history'
const parentIgnored = {
  file: 'proofs/anchor.ts',
  from: '(parent.nextValidatorsHash ?? validatorsHash)',
  to: 'validatorsHash',
}

export default [
  {
    name: 'state-sync-forgets-own-chain',
    patch: { file: 'node/replica/history/state-sync.ts', from: 'own: replica.ownChain,', to: '' },
    killedBy: 'a node joins no history whose validators contradict its own blocks',
  },
  {
    name: 'blocks-below-checkpoint-by-signatures',
    patch: {
      file: anchor,
      from: 'return height > anchor.height ||',
      to: 'return height !== anchor.height ||',
    },
    killedBy: nodes,
  },
  {
    name: 'any-header-is-tied',
    patch: { file: trust, from: '(sha256Hex(bytes) as string) === blockId ?', to: 'true ?' },
    killedBy: 'no forged block below the checkpoint is stored',
  },
  {
    name: 'any-set-is-tied',
    patch: {
      file: trust,
      from: 'this.#sets.get(hash)\n    return [',
      to: 'this.#sets.get(hash) ?? this.#sets.values().next().value\n    return [',
    },
    killedBy: 'a node that lacks the set after its anchor finds it by its hash',
  },
  {
    name: 'state-sync-trusts-earlier-header',
    patch: {
      file: trust,
      from: 'own.nextTerms.filter(({ from }) => from > this.anchor.height)',
      to: 'own.nextTerms.map((term) => ({ ...term, to: this.anchor.height + 1 }))',
    },
    killedBy: 'a protected node never joins a forged history',
  },
  {
    name: 'untied-block-attested',
    patch: { file: 'node/replica/attesting/signatures.ts', from: ' || !anchor.isTied', to: '' },
    killedBy: nodes,
  },
  {
    name: 'own-blocks-taken-as-tied',
    patch: { file: trust, from: 'return own.tip.height === 0', to: 'return true' },
    killedBy: 'blocks below a later checkpoint are served only once they are tied to it',
  },
  {
    name: 'checkpoint-unchecked-at-start',
    patch: { file: trust, from: 'if (next !== undefined && overlap(', to: 'if (false && overlap(' },
    killedBy: 'a node on a forged history does not start with a checkpoint that its blocks contradict',
  },
  {
    name: 'repair-takes-another-block',
    patch: { file: 'node/replica/sync/block-repair.ts', from: '.block.id !== id)', to: '.block.id === 0)' },
    killedBy: nodes,
  },
  {
    name: 'rebuild-forgets-own-chain',
    patch: {
      file: 'node/replica/sync/own-chain.ts',
      from: 'return damaged !== undefined &&',
      to: 'return false &&',
    },
    killedBy: 'a rebuilt database takes no other block than the one that was lost',
  },
  {
    name: 'rebuild-skips-lost-checkpoint',
    patch: { file: trust, from: 'checkpoint !== undefined && differs(checkpoint)', to: 'false' },
    killedBy: 'a rebuild compares its chain with a checkpoint whose block it has lost',
  },
  {
    name: 'check-ignores-checkpoint',
    patch: { file: 'node/check/check.ts', from: 'if (check.checkpoint !== undefined)', to: 'if (false)' },
    killedBy: 'compares the chain with the checkpoint, and says when',
  },
  {
    name: 'client-ignores-next-set',
    patch: [
      parentIgnored,
      { file: 'proofs/anchor.ts', from: 'hash === (nextValidatorsHash ?? hash)', to: 'true' },
    ],
    killedBy: clients,
  },
  {
    name: 'released-tip-names-no-set',
    patch: { file: knownSets, from: 'if (block.nextValidatorsHash !== undefined ||', to: 'if (true ||' },
    killedBy: clients,
  },
  {
    name: 'audit-ignores-next-set',
    patch: {
      file: '../python/diseq_verify.py',
      from: "is_named = header['validatorsHash'] == parent['nextValidatorsHash']",
      to: 'is_named = True',
    },
    killedBy: 'an audit with a checkpoint accepts no forged export',
  },
  {
    name: 'forged-link-blames-honest-peer',
    patch: {
      file: 'node/replica/trust/links.ts',
      from: '!isHandover) return unrelated',
      to: "!isHandover) return invalid('other')",
    },
    killedBy: 'a link of other validators is ignored',
  },
  {
    name: 'link-contradicts-known-block',
    patch: { file: olderLinks, from: 'if (isOfOtherBlock ||', to: 'if (' },
    killedBy: 'links that contradict a checkpoint or a tied header are replaced',
  },
  {
    name: 'pruned-chain-evades-checkpoint',
    patch: { file: trust, from: 'if (own.served.signers.includes(set.hash))', to: 'if (true)' },
    killedBy: 'an earlier checkpoint of another history stops a node',
  },
  {
    name: 'checkpoint-replaces-own-blocks',
    patch: { file: trust, from: "this.#untied?.source === 'own' ?", to: 'false ?' },
    killedBy: 'a node keeps its blocks, and names the remedy',
  },
  {
    name: 'older-link-dates-a-set',
    patch: {
      file: 'state/storage/set-records.ts',
      from: 'if (areOwn(store, sets, firstHeight)) return',
      to: 'if (true) return',
    },
    killedBy: 'a node reports which heights of a set rest on older links',
  },
  {
    name: 'complaint-for-untied-set',
    patch: { file: 'node/process/opener.ts', from: 'this.#tiedNumbers.has(setNumber)', to: 'true' },
    killedBy: 'for a set that only older links name',
  },
  {
    name: 'bug-passes-for-failed-request',
    patch: {
      file: 'node/replica/failed-requests.ts',
      from: 'fields.error instanceof RequestFailed',
      to: 'true',
    },
    killedBy: "only a failed request counts as a peer's failure",
  },
] satisfies Mutant[]
