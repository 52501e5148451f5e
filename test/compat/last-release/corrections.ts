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

export const corrections: readonly Correction[] = [
  ...inEachClient({
    title: 'a refusal is reported without waiting for another node that is down',
    because: 'A node that denied the request ended the wait for another that was only restarting.',
    isEndless: true,
  }),
  ...[
    'a node that is not ready does not lower the client',
    'a client that has been idle learns the height before it sends',
  ].flatMap((title) =>
    inEachClient({
      title,
      because:
        '`since` was above the next height of the node that got the messages, so a resend could double them.',
    }),
  ),
  ...[
    { file: 'python/tests', title: 'test_makes_commits_durable_and_waits_for_locks' },
    { file: 'test/unit/replicate/replica.test.ts', title: 'a replica makes commits durable' },
  ].map((test) => ({
    ...test,
    because: 'With `synchronous = FULL` outside WAL mode, a power failure could undo a commit.',
  })),
  {
    file: 'test/unit/light/start.test.ts',
    title: 'a node of another chain does not stop the search for the start',
    because:
      "The other node's outage was not reported until the next attempt, so the two reports came in the other order.",
  },
  {
    file: 'test/unit/sealed/reader.test.ts',
    title: 'with a list of senders only their validly signed bids count',
    because:
      'It seals with an internal function and then signs. After the public `seal`, such a bid never counted.',
  },
]

/** A conformance case is one test for each client. */
function inEachClient({ title, ...rest }: Omit<Correction, 'file'>): Correction[] {
  const file = 'test/full/cpu/conformance.test.ts'
  return ['TypeScript', 'Python Client', 'Python AsyncClient'].map((client) => ({
    file,
    title: `${client}: ${title}`,
    ...rest,
  }))
}
