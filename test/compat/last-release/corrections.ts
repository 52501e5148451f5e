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

/** Their model nodes are those of 0.7.0, prune, and have eras. */
const resendsToPruningNodes = [
  'a failover resends no message that has expired, or that a pruned node may have sequenced',
  'a failover reports once what may be in a pruned block, and resends what cannot be',
  'a failover to a pruned node asks an archive node',
]

export const corrections: readonly Correction[] = [
  ...['TypeScript', 'Python Client', 'Python AsyncClient'].flatMap((client) =>
    resendsToPruningNodes.map((title) => ({
      file: 'test/full/cpu/conformance.test.ts',
      title: `${client}: ${title}`,
      because: 'a pruning node of 0.7.0 cannot judge a resend, and could sequence its messages twice',
    })),
  ),
  {
    file: 'test/unit/client/order.test.ts',
    title: 'a failover leaves out expired messages, and old ones that a pruned node cannot recognize',
    because: 'a pruning node of 0.7.0 cannot judge a resend, and could sequence its messages twice',
  },
  {
    file: 'test/unit/client/failover.test.ts',
    title: 'a writer outlasts a restart of its only node',
    because: 'the only node did not get again what it may have lost in a restore',
  },
  {
    file: 'test/unit/client/balancer.test.ts',
    title: 'a writer sends to another node of a balancer only when',
    because: 'a client could not reach a given node behind a load balancer, which stranded messages',
  },
  {
    file: 'python/tests',
    title: 'test_a_request_that_is_too_old_to_repeat_fails_no_other_call',
    because: "a step of the wall clock changed a request's age",
  },
]
