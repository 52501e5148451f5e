// The rule of trust. The adversary with the keys of former validators finds most of these by itself.
import type { Mutant } from '../index.ts'

const anchor = 'replica/sync/anchor.ts'
const eraJoin = 'replica/sync/era-join.ts'
const knownSets = 'client/known-sets.ts'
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
    patch: { file: 'replica/history/state-sync.ts', from: 'own: replica.ownChain,', to: '' },
    killedBy: nodes,
  },
  {
    name: 'blocks-below-checkpoint-by-signatures',
    patch: { file: anchor, from: 'return height > this.height ||', to: 'return height !== this.height ||' },
    killedBy: nodes,
  },
  {
    name: 'era-below-checkpoint-by-signatures',
    patch: [
      { file: eraJoin, from: 'if (height <= this.#anchor.height) return', to: 'if (false) return' },
      { file: eraJoin, from: ' && last.from <= Math.max(1, from)', to: '' },
    ],
    killedBy: nodes,
  },
  {
    name: 'state-sync-trusts-earlier-header',
    patch: { file: eraJoin, from: 'if (height === 0 || best <= height ||', to: 'if (true ||' },
    killedBy: 'a node that has lost the header of its last block fetches it',
  },
  {
    name: 'untied-block-attested',
    patch: { file: 'replica/attesting/signatures.ts', from: ' || !anchor.isTied', to: '' },
    killedBy: nodes,
  },
  {
    name: 'own-blocks-taken-as-tied',
    patch: { file: anchor, from: 'isAhead ? this.#ownTip.height === 0 :', to: 'isAhead ||' },
    killedBy: 'blocks below a later checkpoint are served only once they are tied to it',
  },
  {
    name: 'checkpoint-unchecked-at-start',
    patch: { file: 'replica/replica.ts', from: 'await requireCheckpoint(', to: 'void (' },
    killedBy: 'a node on a forged history does not start with a checkpoint that its blocks contradict',
  },
  {
    name: 'repair-takes-another-block',
    patch: { file: 'replica/sync/block-repair.ts', from: '.block.id !== id)', to: '.block.id === 0)' },
    killedBy: nodes,
  },
  {
    name: 'rebuild-forgets-own-chain',
    patch: {
      file: 'replica/sync/own-chain.ts',
      from: 'return damaged !== undefined &&',
      to: 'return false &&',
    },
    killedBy: nodes,
  },
  {
    name: 'rebuild-skips-lost-checkpoint',
    patch: { file: anchor, from: 'if (own !== earlier.blockId)', to: 'if (false)' },
    killedBy: 'a rebuild compares its chain with a checkpoint whose block it has lost',
  },
  {
    name: 'check-ignores-checkpoint',
    patch: { file: 'check/check.ts', from: 'if (check.checkpoint !== undefined)', to: 'if (false)' },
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
    patch: { file: 'replica/peers/set-links.ts', from: 'read === otherValidators &&', to: 'false &&' },
    killedBy: 'a peer that contradicts a set known only from a link is not reported',
  },
  {
    name: 'forged-link-blames-honest-peer-in-state-sync',
    patch: { file: eraJoin, from: 'read === otherValidators &&', to: 'false &&' },
    killedBy: 'a link that contradicts genesis is a fault',
  },
  {
    name: 'link-contradicts-checkpoint',
    patch: { file: eraJoin, from: ' ?? ofCheckpoint', to: '' },
    killedBy: 'a forged link to the real set does not replace the block of the checkpoint',
  },
] satisfies Mutant[]
