// The tests of the last release that must fail with today's packages, because they expect a result that was wrong. Any other
// difference breaks released programs: fix it. Empty this list when `lastRelease` changes.

export interface Correction {
  /** The path of a test file in the release, or `python/tests`. */
  readonly file: string
  /** The start of the test's title. */
  readonly title: string
  /** What was wrong. The changelog says so too. */
  readonly because: string
  /** It is not run, because it would wait forever for an error. */
  readonly isEndless?: true
}

/** Their model nodes name a chain, but acknowledge made-up ids. */
const madeUpIds = [
  'a writer does not fail over to another network',
  'nor does it write to another network',
  'the first node decides the chain with',
  'a given chain holds from the first request',
  'a wait ends at its deadline, although',
  'a call that ends in the queue is never sent',
  'a cancelled call leaves the request that it shares',
  'messages that only a failed node behind the address had',
  'after a failover to a load balancer',
]

export const corrections: readonly Correction[] = [
  ...madeUpIds.map((title) => ({
    file: 'test/unit/client/rules.test.ts',
    title,
    because: "A send accepted a node's acknowledgement of other ids.",
  })),
  {
    file: 'test/unit/client/stream.test.ts',
    title: 'another chain at the same address, or at another node',
    because: 'A spare node of another chain ended a stream whose own node might recover.',
    isEndless: true,
  },
  {
    file: 'python/tests',
    title: 'test_invalid_arguments_get_one_sentence_without_secrets',
    because: 'A message refused text as its data.',
  },
]
