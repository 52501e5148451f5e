// Accounts and credentials: each mutant leaks a secret, or gives an account more than it was granted.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'recorded-guards-ignored',
    patch: {
      file: 'state/home/config.ts',
      from: 'guardOptions({ chosen, kept }',
      to: 'guardOptions({ chosen, kept: {} }',
    },
    killedBy: 'recorded guards replace the defaults',
  },
  {
    name: 'missing-accounts-file-opens',
    patch: { file: 'state/home/config.ts', from: ', ...decided', to: '' },
    killedBy: 'an accounts file outside the home is required',
  },
  {
    name: 'stale-mount-unnoticed',
    patch: {
      file: 'node/process/settings/file-watch.ts',
      from: 'statsOf(this.#path)?.nlink !== 0',
      to: 'true',
    },
    killedBy: 'a file without links is stale',
  },
  {
    name: 'edit-of-stale-file-ignored',
    patch: { file: 'node/process/settings/file-watch.ts', from: ' && stamp === this.#applied', to: '' },
    killedBy: 'a file without links is stale',
  },
  {
    name: 'invalid-file-parsed-again',
    patch: {
      file: 'node/process/settings/file-watch.ts',
      from: 'if (!(error instanceof HomeError)) this.#judged',
      to: 'this.#judged',
    },
    killedBy: 'invalid content is read once',
  },
  {
    name: 'pending-requirement-unreported',
    patch: {
      file: 'node/process/settings/unapplied.ts',
      from: "key === 'requireAccounts' && hasAccounts",
      to: "key === 'requireAccounts'",
    },
    killedBy: 'every changed option awaits a restart',
  },
  {
    name: 'faulty-peer-closes-node',
    patch: {
      file: 'node/process/settings/network-guards.ts',
      from: 'powerOf(claiming) > faultyMax',
      to: 'powerOf(claiming) >= faultyMax',
    },
    killedBy: 'a network has a guard if',
  },
  {
    name: 'first-peer-closes-open-network',
    patch: {
      file: 'node/process/settings/network-guards.ts',
      from: "guard !== 'closed' && isDependent",
      to: 'isDependent',
    },
    killedBy: 'one faulty validator cannot close',
  },
  {
    name: 'closed-chain-id-ignored',
    patch: {
      file: 'state/home/config.ts',
      from: 'isClosedGenesis(paths.genesis)',
      to: 'false',
    },
    killedBy: 'the chain id closes a node',
  },
  {
    name: 'restored-validator-starts-open',
    patch: {
      file: 'state/home/guard-rules.ts',
      from: ' || isRestored',
      to: '',
    },
    killedBy: 'a node looks for the guards that',
  },
  {
    name: 'earlier-release-reported-open',
    patch: {
      file: 'node/process/health/permissions-view.ts',
      from: 'hasAccounts === false',
      to: '!hasAccounts',
    },
    killedBy: 'only validators that say that they have no accounts',
  },
  {
    name: 'refused-node-without-hint',
    patch: {
      file: 'node/process/health/permissions-view.ts',
      from: "readiness.code === 'no-validators'",
      to: 'false',
    },
    killedBy: 'only a permissioned node that reaches no validator',
  },
  {
    name: 'aliases-searched-each-time',
    patch: {
      file: 'state/home/accounts-file.ts',
      from: 'this.#aliased.get(node)',
      to: 'node.resolve(this.#document)',
    },
    killedBy: 'aliases and merges are resolved once each',
  },
  {
    name: 'accounts-file-needs-home',
    patch: { file: 'cli/commands/accounts.ts', from: '.makeOptionMandatory(false)', to: '' },
    killedBy: 'an accounts file is edited without a home',
  },
  {
    name: 'password-kept-in-url',
    patch: {
      file: 'client/transport/credentials.ts',
      from: "text.replace(/^([^/]*\\/+)[^/\\\\?#]*@/, '$1')",
      to: 'text',
    },
    killedBy: 'no error of the library shows a secret',
  },
  {
    name: 'no-failover-when-denied',
    patch: {
      file: 'client/transport/errors.ts',
      from: 'isPruned(error) || isDenied(error)',
      to: 'isPruned(error)',
    },
    killedBy: 'a client gives up once every node denies access',
  },
  {
    name: 'replay-charged-to-author',
    patch: { file: 'node/network/frames/batch-quotas.ts', from: ' && isAuthor(from, batchFrame)', to: '' },
    killedBy: "a batch belongs to a peer's account only if",
  },
  {
    name: 'accounts-apply-to-replies',
    patch: {
      file: 'node/network/frames/batch-limits.ts',
      from: "channel === 'reply' || (author",
      to: '(author',
    },
    killedBy: 'accounts do not apply to a batch that was asked for',
  },
  {
    name: 'batch-namespaces-unchecked',
    patch: {
      file: 'node/network/frames/batch-quotas.ts',
      from: 'messages.some(isForbidden)',
      to: 'messages.every(isForbidden)',
    },
    killedBy: "a batch with one message outside the account's namespaces",
  },
  {
    name: 'concurrent-writes-share-quota',
    patch: {
      file: 'state/accounts/account.ts',
      from: 'this.quota.spend(costBytes)\n    let chargedBytes = 0',
      to: 'let chargedBytes = costBytes',
    },
    killedBy: 'a quota allows its burst',
  },
  {
    name: 'lost-value-opens-node',
    patch: { file: 'state/home/config.ts', from: ' && !guards.includes(key)', to: '' },
    killedBy: 'a lost value does not open a node',
  },
  {
    name: 'undeclared-route-open',
    patch: { file: 'node/api/access.ts', from: "shows = 'all'", to: "shows = 'chain'" },
    killedBy: 'a route that declares nothing',
  },
  {
    name: 'stream-cache-keys-collide',
    patch: {
      file: 'node/api/stream/events.ts',
      from: 'JSON.stringify(namespaces)}`\n}',
      to: "namespaces.join('\\0')}`\n}",
    },
    killedBy: 'a stream of one namespace never shares cached events',
  },
  {
    name: 'partial-write-is-free',
    patch: { file: 'node/process/accounts/client-writes.ts', from: '(submission.stored ?? [])', to: '[]' },
    killedBy: 'a rejected write pays for the messages',
  },
  {
    name: 'new-token-tried-alone',
    patch: { file: 'client/transport/rotating-token.ts', from: '[() => this.#accepted, ', to: '[' },
    killedBy: 'a client keeps going whether it or the node',
  },
  {
    name: 'token-file-read-once',
    patch: { file: 'cli/credentials.ts', from: 'latest = reread() || latest', to: 'reread()' },
    killedBy: 'a running command rereads its token file',
  },
  {
    name: 'change-spreads-by-alias',
    patch: { file: 'cli/commands/accounts/file-edit.ts', from: 'check(file)', to: '' },
    killedBy: 'diseq accounts set never changes another account',
  },
  {
    name: 'reader-writes-anywhere',
    patch: { file: 'state/home/accounts-file.ts', from: '!namesWrites && ', to: 'false && ' },
    killedBy: 'an entry must state its right to write',
  },
  {
    name: 'follower-opens-permissioned-host',
    patch: { file: 'node/network/peers/access.ts', from: '.some(says(true))', to: '.some(() => false)' },
    killedBy: 'a follower is permissioned while its host is',
  },
  {
    name: 'restricted-node-admits-any-peer',
    patch: {
      file: 'node/network/peers/access.ts',
      from: 'file !== undefined && restrictsReading(file)',
      to: 'false',
    },
    killedBy: 'a node is permissioned while its accounts restrict reading',
  },
  {
    name: 'quota-grants-every-namespace',
    patch: { file: 'cli/commands/accounts/rights.ts', from: 'if (gainsWrites &&', to: 'if (false &&' },
    killedBy: 'an edit grants no right that it does not name',
  },
  {
    name: 'any-client-is-operator',
    patch: {
      file: 'node/api/routes/operator.ts',
      from: 'if (caller.hasHomeToken) return',
      to: 'if (caller) return',
    },
    killedBy: "only the home's token changes the node",
  },
  {
    name: 'debt-unbounded',
    patch: {
      file: 'state/accounts/account.ts',
      from: 'return burstBytes + bytesPerDay',
      to: 'return Infinity',
    },
    killedBy: 'a write leaves a debt of at most',
  },
  {
    name: 'every-write-pays-for-a-block',
    patch: {
      file: 'state/accounts/account.ts',
      from: 'const blocksAheadMax = 2',
      to: 'const blocksAheadMax = Infinity',
    },
    killedBy: 'an account pays for no more blocks',
  },
  {
    name: 'small-writes-spend-savings',
    patch: { file: 'state/accounts/quota.ts', from: 'sum + claim.savedBytes', to: 'sum' },
    killedBy: 'neither small nor large writes starve',
  },
  {
    name: 'restart-forgives-debt',
    patch: {
      file: 'node/process/accounts/balance-file.ts',
      from: 'Math.max(0, nowMs - time)',
      to: 'Infinity',
    },
    killedBy: 'a restart keeps a debt',
  },
  {
    name: 'import-gives-up-at-quota',
    patch: { file: 'client/client.ts', from: '{ onOverQuota: () => undefined }', to: '{}' },
    killedBy: 'sendMany waits for a quota that refills later',
  },
] satisfies readonly Mutant[]
