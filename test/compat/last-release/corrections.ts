// How the last release's tests and programs differ with today's packages, because users gain by a change. Fix any other difference.
// Empty this list when `lastRelease` changes.
import { append, before, type Edit, failsWith } from './edits.ts'

/** The starts of tests' titles, by the path of their file in the release. */
type Titles = Readonly<Record<string, readonly string[]>>

export interface Correction {
  /** Words of the changelog's entry, which says what users gain and how they upgrade. */
  readonly changelog: string
  /** Take the upgrade step, after which the release's tests must pass. */
  readonly edits?: readonly Edit[]
  /** Tests that expect the earlier behavior, and must fail. */
  readonly failing?: Titles
  /** The words with which each of those failures names the step. */
  readonly error?: RegExp
  /** Tests that are not run, because they would wait forever for the earlier behavior, or disturb later tests. */
  readonly skipped?: Titles
}

/** Stands for all files of the Python package's unit tests. */
export const pythonTests = 'python/tests'

const unit = (name: string) => `test/unit/${name}.test.ts`
const python = (name: string) => `python/tests/${name}.py`
const conformance = 'test/full/cpu/conformance.test.ts'
const [pythonGuide, readingGuide] = ['docs/guides/python.md', 'docs/guides/reading.md']

const inAllClients = (...titles: string[]) =>
  titles.flatMap((title) =>
    ['TypeScript', 'Python Client', 'Python AsyncClient'].map((name) => `${name}: ${title}`),
  )

const earlierNodes: Correction = {
  changelog: 'Upgrade to 0.10.0 first.',
  failing: {
    // Its fake node words a missing route as release 0.5.0 did.
    [unit('client/client')]: ['what is no node is told from one'],
    [pythonTests]: ['test_an_unknown_route_is_recognized_by_its_field_or_its_words'],
    [unit('client/rules')]: ["only a node's 404 for a resource"],
    [unit('client/connect/sending')]: ['a node of release 0.9.0 proves each message'],
  },
  skipped: { [conformance]: ['release 0.9.0'] },
}

const repeats: Correction = {
  changelog: 'A `timestamp` no longer excuses a repeat.',
  edits: [
    before(
      pythonGuide,
      '.venv/bin/python send.py',
      failsWith('.venv/bin/python send.py', 'repeats_are_retries=True'),
      "sed -i 's/trust=trust/&, repeats_are_retries=True/' network.py",
    ),
    append(pythonGuide, '.split(), trust=trust', ', repeats_are_retries=True'),
    append(
      python('test_programs'),
      "client.send(Message('log', timestamp=1",
      ' + time.monotonic_ns() % 2**31',
    ),
  ],
  failing: {
    [unit('client/client')]: ['equal messages in one call'],
    [unit('client/connect/connect')]: ['send and wait throw if a message can no longer become final'],
    // This one, and the first case below, expect the error to suggest a timestamp.
    [unit('client/connect/sending')]: ['sendMany stops at a repeat in its input'],
    [conformance]: inAllClients(
      'an equal message fails while the first is',
      'a repeat waits for its only node',
      'the message of a failed call holds up no later call at a node that cannot recognize a repeat',
      'a message that is held back from such a node holds up no other namespace',
      'a new message survives a failover to a pruning node, although its call has an old retry',
      'a retry whose block is pruned is reported, and not resent',
      'a retry whose block is pruned is given up although another node is down',
      'a retry whose block is pruned is not resent to a node that has pruned its id too',
      "a retry whose block is pruned does not take the call's other messages with it",
      "a retry whose block is pruned does not make the call's other messages look old",
      'a retry whose block two nodes have pruned is given up alone',
      'a node cannot make a message too old for the others by calling it a duplicate',
      'a repeat is only marked if it has a timestamp',
    ),
  },
  error: /repeatsAreRetries|repeats_are_retries/,
}

const outcomes: readonly Correction[] = [
  {
    changelog: '`close` delivers running sends instead of aborting them.',
    edits: [
      before(
        unit('client/connect/connect'),
        '  await diseq[Symbol.asyncDispose]()',
        'await assert.rejects(diseq.close({ timeoutMs: 1 }))',
      ),
    ],
    skipped: { [pythonTests]: ['test_close_ends_every_wait_and_leaves_the_client_usable'] },
  },
  {
    changelog: '`NotSequencedError` is gone',
    edits: [
      { file: unit('client/connect/connect'), from: 'connect, NotSequencedError,', to: 'connect,' },
      { file: unit('client/sqlite/requests'), from: 'type Entry, NotSequencedError', to: 'type Entry' },
      {
        file: unit('client/sqlite/requests'),
        from: "new NotSequencedError({ id: 'id', state: 'expired' })",
        to: "new ClientError('outcome-unknown', 'expired', { node: 'node', problemCode: 'expired' })",
      },
      {
        file: unit('client/group'),
        from: "assert.equal((await sendWith({ state: 'expired' }))[1].state, 'expired')",
        to: '',
      },
      { file: python('driver'), from: "diseq.NotSequencedError: 'not-sequenced',", to: '' },
      { file: python('test_replica_requests'), from: 'NotSequencedError', to: 'OutcomeUnknownError' },
      {
        file: python('test_mistakes'),
        from: '\n    NotSequencedError,',
        to: '\n    OutcomeUnknownError as NotSequencedError,',
      },
    ],
    failing: {
      [unit('client/client')]: ['waits until a message is final, at whichever node knows it'],
      [unit('client/connect/sending')]: ['close throws for a message that has expired in the background'],
      [unit('client/negative-answers')]: ["a wait does not take another message's state from a cache"],
      [conformance]: inAllClients('an expiry counts once a second node has reached it'),
      [pythonTests]: [
        'test_a_wait_raises_for_a_message_that_cannot_become_final',
        'test_an_error_has_the_code_of_the_node_and_the_index_in_its_call',
      ],
    },
    // They repeat a message that has a timestamp, and then wait for a request that is never sent.
    skipped: {
      [unit('client/outgoing')]: [
        'a message that expires during the wait',
        'a NotSequencedError says whether',
      ],
    },
  },
  {
    changelog: 'A message that may be stored and that no node takes stops its namespace.',
    edits: [append(unit('client/order'), '/^(unreachable|busy', '|outcome-unknown')],
    failing: {
      [unit('client/eras')]: ['a request that is too old to repeat fails no call that waits behind it'],
      [conformance]: inAllClients(
        'a group that is partly final is reported, and never split',
        'later calls fail instead of overtaking a message that only a node with an old tip has',
        'a message that no node behind a load balancer takes again is reported once',
        'a restored node that has skipped blocks does not get their messages again',
        'a failover reports once what may be in a pruned block',
        'a failover reports messages that have expired, or that the next node refuses',
        'a message that is too old for every node is reported, and costs the call no patience',
        'a message that any node reports as final is not reported, although the next node has pruned it',
        'a call ends behind a pending message that is too old to resend',
        'a new message does not overtake an old one that is pending at the node',
        'a request whose response was lost an era ago fails its call',
      ),
    },
    // Its stopped client goes on asking a node that has gone, and a later test expects no log.
    skipped: { [pythonTests]: ['test_a_request_that_is_too_old_to_repeat_fails_no_other_call'] },
  },
]

const reading: readonly Correction[] = [
  {
    changelog: 'Readers take the request header off signed content.',
    edits: [
      {
        file: 'docs/guides/private-data.md',
        from: '…0x0f64697365712f312f72657175657374…',
        to: '… [shared/private]  signed  from …  "eyJhbGciOiJkaXIi…"  request …',
      },
    ],
  },
  {
    changelog: 'The connection that you pass to `replicate` is read-only while the replica runs.',
    failing: {
      [unit('client/sqlite/replica')]: [
        'replicas with equal outcomes are equal only if their tables are',
        'a replica waits for another writer without blocking the thread',
      ],
      [pythonTests]: ['test_takes_like_in_an_index'],
    },
    error: /attempt to write a readonly database/,
  },
  {
    changelog: '`diseq follow --cursor` refuses to write to a pipe.',
    edits: [
      append(readingGuide, 'journal.cursor --count 1', ' >> journal.txt'),
      append(readingGuide, 'journal.cursor --to latest --json', ' >> journal.txt\ncat journal.txt'),
      append(
        'test/full/cpu/python-consumer.test.ts',
        "...senders, '--cursor', path",
        ", '--allow-dropped-lines'",
      ),
      append('test/full/cpu/selection-python.test.ts', "    file('cursor'),", " '--allow-dropped-lines',"),
    ],
  },
  {
    // Its fake blocks are from 1970. A bound before September 2001 now counts as 0.
    changelog: 'All bounds of periods are parsed by one rule.',
    edits: [{ file: unit('client/stream'), from: '1970-01-01T00:00:01Z', to: '2020-01-01T00:00:00Z' }],
  },
  {
    // This is no break: the test expects a refusal that is gone.
    changelog:
      "Root can keep a `follow --cursor` or `--checkpoint` file and an import's state in a sticky directory",
    edits: [
      {
        file: 'test/full/position-file.test.ts',
        from: 'chmodSync(folder, 0o1777)',
        to: 'chmodSync(folder, 0o777)',
      },
    ],
  },
]

export const corrections: readonly Correction[] = [earlierNodes, repeats, ...outcomes, ...reading]
