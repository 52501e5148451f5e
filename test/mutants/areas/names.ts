// Resolving the names of peers and signers.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'lookup-for-each-dial',
    patch: { file: 'node/dns/names.ts', from: 'this.#lookups.get(host) ?? this.#start', to: 'this.#start' },
    killedBy: 'a slow lookup outlives its callers',
  },
  {
    name: 'last-answer-unused',
    patch: {
      file: 'node/dns/names.ts',
      from: 'if (!this.#addresses.has(host)) throw',
      to: 'if (resolution.problem) throw',
    },
    killedBy: 'a fresh answer replaces the last one, and a failure does not',
  },
  {
    name: 'signer-lookup-within-its-timeout',
    patch: { file: 'node/signer/client.ts', from: 'if (host === undefined) {', to: 'if (true) {' },
    killedBy: "a signer's time to respond starts after the lookup of its name",
  },
  {
    name: 'parent-cgroups-ignored',
    patch: { file: 'node/process/process-limits.ts', from: 'parts.slice(0, at + 1)', to: 'parts' },
    killedBy: 'the limit on tasks is the lowest',
  },
] satisfies Mutant[]
