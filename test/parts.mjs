// The slow tests that the gate does not run, by the part of DISEQ that they test. `npm run test:part -- NAME` runs those of
// a part, and the soak run has them all. Every other test file outside test/soak and test/compat is in the gate.
//
// Do not list a test of agreement, durability or liveness unless the gate keeps one of the same kind, nor the last real
// test of a part. A name is a whole path from this folder, without `.test.ts`.

/** @type {Record<string, string[]>} */
export const parts = {
  accounts: [
    'full/accounts-commands',
    'full/accounts-quotas',
    'full/accounts-running',
    'full/billing',
    'full/simulation/accounts',
  ],
  api: [
    'full/http/behind-a-proxy',
    'full/http/proxy',
    'full/http/read-budget',
    'full/http/stream',
    'full/real-messages',
  ],
  bench: ['full/paired-cost', 'full/tcp-links'],
  cli: ['full/process/starters', 'full/process/states', 'full/position-file'],
  clients: ['full/cpu/readers', 'full/http/credentials', 'full/python-delivery', 'full/real-delivery'],
  consensus: [
    'full/cpu/spec-searches',
    'full/simulation/exhaustive-search',
    'full/simulation/jobs',
    'full/simulation/replacing',
    'full/simulation/rule-mutants',
    'full/simulation/slow-validators',
  ],
  consortium: ['full/consortium-forgetful', 'full/consortium-forgetful-servers'],
  ethereum: [
    'full/attesting/earlier-release',
    'full/attesting/network',
    'full/attesting/outsiders',
    'full/ethereum/changes',
    'full/ethereum/gas',
    'full/ethereum/inbox',
    'full/ethereum/models',
  ],
  explorer: ['full/http/page-application', 'full/http/page-coverage', 'full/http/page-customer'],
  mutants: ['mutants/mutants'],
  network: [
    'full/bad-input/container',
    'full/bad-input/overload',
    'full/bad-input/slow-peers',
    'full/bad-input/spam',
    'full/cpu/small-pieces',
    'full/public-network',
  ],
  operations: [
    'full/disk/eras',
    'full/disk/lost-volume',
    'full/disk/only-validator',
    'full/disk/pod-init',
    'full/disk/restored-validator',
    'full/disk/retention',
    'full/procedures/three',
  ],
  proofs: [
    'full/cpu/proofs-any-json',
    'full/cpu/selection-proofs',
    'full/forest',
    'full/span-proofs',
    'full/summaries',
  ],
  storage: [
    'full/disk/backups',
    'full/disk/live-damage',
    'full/disk/offline-commands',
    'full/disk/root-servers',
    'full/disk/slow-disk',
  ],
  trie: ['full/cpu/trie-prove', 'full/cpu/trie-slab'],
}
