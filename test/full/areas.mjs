// The slow tests of the gate, by the area that they test. The gate runs one when its inputs differ from those with which
// it last passed (passed.json): its own file, what that imports from test/, and the inputs of its area. A test in no area
// runs in every gate. Most of these start whole nodes, which any change can break, so the soak run has them all.
//
//   tests    prefixes of paths in this folder; a test belongs to the first area that matches
//   inputs   Git pathspecs

/** Inputs of every area. */
export const commonInputs = ['package-lock.json']

export const areas = {
  accounts: {
    tests: ['accounts', 'billing', 'guards', 'simulation/accounts'],
    inputs: ['src/accounts', 'src/node/accounts', 'src/node/settings', 'src/cli/commands/account*'],
  },
  api: {
    tests: ['http/behind-a-proxy', 'http/connections', 'http/proxy', 'http/read-budget', 'http/stream'],
    inputs: ['src/api', 'docs/run/behind-a-proxy.md'],
  },
  clients: {
    tests: [
      'consumer',
      'cpu/client-',
      'cpu/consumer-',
      'cpu/readers',
      'http/credentials',
      'ledger',
      'position-file',
    ],
    inputs: ['src/client', 'src/light', 'src/tls', 'examples'],
  },
  commands: {
    tests: ['process/', 'signer'],
    inputs: ['src/cli/*.ts', ':!src/cli/commands', 'src/signer', 'src/testing', 'docs/guides/testing.md'],
  },
  conformance: {
    tests: ['cpu/conformance'],
    inputs: ['src/client', 'src/light', 'python', 'test/conformance'],
  },
  consensus: {
    tests: [
      'cpu/spec-searches',
      'fork',
      'simulation/exhaustive-search',
      'simulation/rule-mutants',
      'synchronous',
    ],
    inputs: ['src/consensus', 'src/quorum', 'src/node/synchronous', 'spec'],
  },
  ethereum: {
    tests: ['attesting/', 'ethereum/'],
    inputs: ['src/ethereum', 'src/replica/attesting', 'contracts', 'docs/guides/ethereum.md'],
  },
  explorer: {
    tests: ['http/browser', 'http/page'],
    inputs: ['src/explorer', 'src/crypto/portable'],
  },
  manual: {
    tests: ['manual'],
    inputs: ['README.md', 'docs/tutorial.md', 'docs/guides', 'docs/run', 'src/cli/commands'],
  },
  network: {
    tests: ['bad-input/', 'cpu/small-pieces', 'earlier-transport', 'permissioned', 'public-network'],
    inputs: ['src/network', 'src/mempool', 'src/util'],
  },
  package: {
    tests: ['package'],
    inputs: ['package.json', 'tsconfig.build.json', 'scripts', ':!scripts/test*', 'src/index.ts'],
  },
  procedures: {
    tests: ['procedures/'],
    inputs: ['docs/run', 'src/home', 'src/membership', 'src/node/signing'],
  },
  proofs: {
    tests: [
      'cpu/audit',
      'cpu/ed25519',
      'cpu/proofs-',
      'cpu/selection-proofs',
      'cpu/summaries',
      'forest',
      'span-proofs',
      'summaries',
    ],
    inputs: ['src/proofs', 'src/codec', 'src/crypto', 'src/trie'],
  },
  python: {
    tests: ['python-package', 'cpu/python-', 'cpu/selection-python'],
    inputs: ['python', 'test/conformance', 'docs/guides/python.md', 'docs/guides/replicated-application.md'],
  },
  replica: {
    tests: ['cpu/era-join', 'cpu/former-keys', 'cpu/trust', 'hostile', 'simulation/'],
    inputs: [
      'src/chain',
      'src/consensus',
      'src/mempool',
      'src/replica',
      'src/sequencing',
      'src/simulation',
      'src/sync',
      'test/hostile',
    ],
  },
  storage: {
    tests: ['cpu/check-database', 'cpu/pruning-on-disk', 'crash', 'disk/', 'submission-log'],
    inputs: ['src/storage', 'src/check', 'src/node/history'],
  },
  trie: {
    tests: ['cpu/stored-trie', 'cpu/trie-'],
    inputs: ['src/trie', 'src/threads'],
  },
  upgrade: {
    tests: ['earlier-release'],
    inputs: ['src/codec', 'src/network', 'src/storage', 'src/types'],
  },
}
