// How the last release's tests and programs differ with today's packages, because users gain by a change. Fix any other difference.
// Empty this list when `lastRelease` changes.
import { createHash } from 'node:crypto'
import { append, before, type Edit, failsWith, prepend } from './edits.ts'
import { replicaSteps } from './replica-steps.ts'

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
const cpu = (name: string) => `test/full/cpu/${name}.test.ts`
const python = (name: string) => `python/tests/${name}.py`

const pythonRetries = ', repeats_are_retries=True'
const answersStatus = (finalHeight: string, condition = 'true') =>
  `if (url.endsWith('/v1/status') && ${condition}) return Response.json({ finalHeight: ${finalHeight} })\n`
const withTrust = "trust=Trust(VECTORS['genesis'])"
const pythonReader = 'client = diseq.Client(sys.argv[1], trust=diseq.Trust(sys.argv[2]))'

const sending: readonly Correction[] = [
  {
    changelog: 'A repeat of a message without a `timestamp` fails with `duplicate`',
    edits: [
      append(
        unit('client/outgoing'),
        "fetch: fetchOf({ 'http://a': node }), trust",
        ', repeatsAreRetries: true',
      ),
      append(cpu('client-connections'), 'new Client({ timeoutMs: 3_000,', ' repeatsAreRetries: true,'),
      append(python('test_async'), 'source(), diseq.Client(self.node.url', pythonRetries),
      append(python('test_programs'), "replace('http', 'https'), sys.argv[1]]", pythonRetries),
      before(
        'docs/guides/python.md',
        '.venv/bin/python send.py',
        failsWith('.venv/bin/python send.py', 'pass repeats_are_retries=True'),
        `sed -i 's/trust=trust/&${pythonRetries}/' network.py`,
      ),
      append(python('test_groups'), 'self.client = Client(self.node.url', pythonRetries),
    ],
    failing: {
      [unit('client/client')]: ['equal messages in one call'],
      [unit('client/credentials')]: ['a client fails over from a node that denies access'],
      [unit('client/verified')]: ['a receipt is for the messages', 'a sequencer says which transactions'],
      [unit('connect/connect')]: ['send and wait throw if a message can no longer become final'],
    },
    error: /give each message its own timestamp; if repeats are retries, set the option repeatsAreRetries/,
  },
  {
    // These fake nodes count or script each request, or name no block for a final message.
    changelog: 'So must a test double that is passed as `fetch`.',
    edits: [
      prepend(
        unit('client/producer'),
        "if (!url.includes('/states'))",
        answersStatus('Math.min(node.polls, 1)'),
      ),
      append(
        unit('client/order'),
        '({ id, state: stateAt(node, id)',
        ', height: 0, index: chain.indexOf(id)',
      ),
      append(unit('client/rules'), 'state: stateOf(each)', ', height: 1, index: 0'),
      append(python('fake_node'), "if not node.final.issuperset(body['ids'])", ' and wait_ms'),
      append(cpu('client-connections'), '"state":"final"', ',"height":1,"index":0'),
      {
        file: python('fake_node'),
        from: "{'finalHeight': 0}",
        to: "{'finalHeight': min(len(self.server.final), 1)}",
      },
    ],
    failing: {
      [unit('client/balancer')]: ['a writer stays with the node', 'a writer that spreads its messages'],
      [unit('client/client')]: [
        'messages are sent in one array',
        'a node that is full is tried again',
        'a node’s refusal becomes one sentence',
        'the next node is asked if one does not answer',
        'a redirection that loses what was posted',
        'with isSpread, groups go to the nodes in turn',
        'a state is told before the next group is there',
        'a group that fails ends the sending',
      ],
      [pythonTests]: [
        'test_a_refusal_is_read_although_the_upload_was_cut_off',
        'test_a_response_that_is_not_from_a_node_is_named',
        'test_only_an_import_outlasts_a_quota',
      ],
      [unit('client/deadline')]: ['an upload gets the time that a slow line needs'],
      [unit('client/eras')]: ['a request that is too old to repeat'],
      [unit('client/negative-answers')]: ["a wait does not take another message's state"],
      [unit('client/outgoing')]: ['an error that fails a shared request'],
      [unit('client/over-quota')]: ['sendMany waits for a quota that refills later'],
      [unit('client/producer')]: ['calls that are made while a request is in flight'],
      [unit('client/rules')]: ['a wait ends at its deadline, although', 'a call that ends in the queue'],
    },
    skipped: {
      [unit('client/deadline')]: ['null is no signal'],
      [cpu('client-waiting')]: [
        'the ids come first',
        'a wait that ends without all of them',
        'a node that cannot be asked for many messages',
        'a node that is cut off from the validators',
      ],
    },
  },
  {
    // These tests expect the requests with which the earlier client resent, or use its private modules.
    changelog: 'A client keeps every message until it is final, and resends in the background.',
    edits: [
      // The other sections of the conformance suite script those requests. Today's suite has the cases that still hold.
      {
        file: 'test/conformance/play.ts',
        from: 'Object.values(sections)',
        to: "['Dead connections', 'Errors that cannot heal', 'Waiting', 'Starting and catching up', 'Mistyped options'].map((name) => sections[name])",
      },
    ],
    failing: {
      [unit('client/order')]: [
        'a failover resends what is not final',
        'a failover leaves out expired messages',
        'sendMany keeps atomic groups apart',
      ],
      [unit('client/producer')]: ['the client copies 32 MiB of waiting data'],
      [unit('client/rules')]: ['messages that only a failed node', 'after a failover to a load balancer'],
      [pythonTests]: [
        'test_a_request_that_is_too_old_to_repeat',
        'test_an_import_succeeds_only_if_every_message_is_acknowledged',
        'test_calls_that_fail_with_one_unexpected_error',
        'test_a_slow_source_does_not_hold_the_report_back',
        'test_it_is_not_if_that_node_knows_it',
        'test_nor_if_the_client_has_seen_it_become_final',
        'test_the_last_evicted_message_is_reported',
      ],
      [unit('client/since')]: ['after a status at block'],
      [unit('client/verified')]: ['a wait for a proof resends'],
    },
    skipped: {
      [unit('client/order')]: [
        'acknowledged messages keep their order through any failures',
        'a group is resent whole',
        'messages that no longer fit',
        'a wait resends to the next node',
        'a wait ends with an error when all nodes drop',
        'a client does not move to a node',
        'with fanout, several nodes get each message',
      ],
      [pythonTests]: ['test_waits_share_a_request_and_a_lost_message'],
    },
  },
  {
    // The fake node of the Python tests proves nothing, so only their readers get the genesis file.
    changelog: 'needs a proof.** A node of 0.9.0 proves one',
    edits: [
      {
        file: python('test_programs'),
        from: pythonReader,
        to: `client = diseq.Client(sys.argv[1]${pythonRetries})`,
      },
      prepend(
        python('test_programs'),
        'signal.signal(signal.SIGTERM, lambda *_: client.close())',
        `${pythonReader}; `,
      ),
      prepend(
        python('test_programs'),
        'with client:\n                started',
        `${pythonReader}\n            `,
      ),
      { file: python('test_async'), from: `, ${withTrust}`, to: pythonRetries },
      ...["cursor = {'height': 'the first'}", "items = self.client.consume('log')\n"].map((line) =>
        prepend(python('test_async'), line, `self.client = AsyncClient(self.node.url, ${withTrust}); `),
      ),
    ],
    failing: { [pythonTests]: ['test_calls_find_their_chain_behind_a_balancer'] },
    skipped: {
      [unit('client/outgoing')]: [
        'a message that expires during the wait',
        'a NotSequencedError says whether',
      ],
      [pythonTests]: ['test_close_ends_every_wait_and_leaves_the_client_usable'],
    },
  },
  {
    changelog: 'Mistakes in a message throw instead of warning',
    failing: {
      [unit('client/outgoing')]: ['a row with columns of its own', 'a damaged signed message without an id'],
    },
    error: /rename it to namespace|store it with messageToText/,
  },
  {
    changelog: '`sign` refuses a message with an expiry and a `timestamp` of 0',
    edits: [append(python('test_mistakes'), "Message('delivered', 'log',", ' timestamp=1,')],
  },
  {
    // These tests reset the private set of the warnings that have been given.
    changelog: 'Mistakes in a message throw instead of warning',
    failing: {
      [pythonTests]: [
        'test_a_celestia_namespace_in_another_spelling',
        'test_a_signed_message_that_was_stored_wrongly',
        'test_other_messages_get_none',
        'test_signing_with_an_expiry_and_no_nonce',
      ],
    },
    error: /has no attribute '_warned'/,
  },
  {
    changelog: 'The Python package and `diseq-verify` require Python 3.15.',
    // This case imitates Python 3.12.1.
    edits: [prepend(python('test_programs'), 'f"{refusing}; atexit', '# ')],
  },
  {
    changelog: "`close()`, `await using` and Python's `with` wait until what was sent is final",
    // A fake node that withholds its acknowledgements stands for a network that has stopped.
    edits: [
      append(
        python('test_async'),
        'async def asyncTearDown(self) -> None:',
        '\n        self.node.is_open.set()',
      ),
    ],
    skipped: { [pythonTests]: ['test_an_error_has_the_code_of_the_node'] },
  },
  {
    changelog: '`mayBecomeFinal: false` was wrong behind a proxy that repeats requests',
    failing: { [cpu('client-connections')]: ['a redirect that drops the token'] },
  },
  {
    changelog: 'An option that is given twice with different values is refused',
    failing: { [cpu('python-consumer')]: ['Python says which value of a repeated option it uses'] },
  },
]

/** A block's id is the hash of its header, which is one byte here. */
const streamedBlockId = createHash('sha256').update(Uint8Array.of(0)).digest('hex')

const reading: readonly Correction[] = [
  {
    changelog: 'An unknown option throws',
    failing: {
      [unit('client/outgoing')]: ['an unsealed message with opensAt'],
      [unit('light/consume')]: ["a light client's tip is the last block"],
      [unit('sealed/reader')]: ['each bid is opened by its own validator set'],
    },
    error: /has no option "\w+"/,
  },
  {
    changelog: 'A `signal` that cuts a range short throws `aborted`',
    edits: [
      append(
        cpu('readers'),
        'await read({ signal, onFailure: ({ message }) => failures.push(message) })',
        ".catch((error) => (signal?.aborted ? '' : Promise.reject(error)))",
      ),
    ],
    failing: { [unit('client/iteration')]: ['a timeout that ends a range gets a warning'] },
  },
  {
    changelog: 'A `next()` throws while an earlier one is pending',
    failing: { [unit('client/iteration')]: ['an abandoned next() keeps its item'] },
    error: /keep that promise, and await it again/,
  },
  {
    changelog: '`read` and `readPage` fail for a bound far above the chain',
    edits: [{ file: unit('client/coverage'), from: 'to: 999_999_999', to: 'to: Infinity' }],
  },
  {
    changelog: 'Readers spell a `*` or a comma in a name as `[*]` or `[,]`',
    failing: {
      [unit('light/selection')]: [
        'NS11',
        'a selection resumes from every cursor',
        'a pattern given as the one namespace',
      ],
      [unit('light/start')]: ['a name that looks mistyped'],
      [cpu('conformance')]: ['TypeScript', 'Python Client', 'Python AsyncClient'].map(
        (client) => `${client}: a consumer warns of a pattern with`,
      ),
    },
    error: /write it as \\*"\[[*,]\]|"namespaces"/,
  },
  {
    changelog: '`read` and `follow --to` fail if block 1 is pruned.',
    edits: [
      append(cpu('readers'), "read('log', { limit: 2", ", from: 'oldest'"),
      append(cpu('readers'), "read('log', { to: 8", ", from: 'oldest'"),
      append(cpu('readers'), "read('log', { order: 'desc', limit: 1", ", to: 'oldest'"),
    ],
    failing: { [unit('client/coverage')]: ['a node of another chain, or one that denies the read'] },
    error: /start there with "from"/,
  },
  {
    changelog: 'With several nodes, it needs `--namespace`',
    failing: { [unit('client/rules')]: ['every call ends at its signal'] },
  },
  {
    changelog: '`verify --sets` and `diseq-verify GENESIS SETS PROOF` refuse a checkpoint.',
    failing: { [unit('light/anchor')]: ['both verifiers hold a proof against the checkpoint'] },
    error: /--checkpoint/,
  },
  {
    changelog: '`--since` and `--until` refuse small numbers',
    failing: { [unit('light/start')]: ['a start may be a date'] },
    error: /this looks like a duration/,
  },
  {
    changelog: 'A proxy must pass `/v1/status` and `/v1/headers` for streams.',
    edits: [
      { file: unit('client/stream'), from: "{ height, id: 'b'", to: `{ height, id: '${streamedBlockId}'` },
      prepend(
        unit('client/stream'),
        'asked.push(url)\n',
        `if (url.includes('/v1/headers')) return Response.json({ headers: ['AA=='] })\n${answersStatus('0', 'asked.length === 0')}`,
      ),
    ],
    failing: {
      [unit('client/stream')]: [
        'asks for each of several namespaces',
        'ends at once when it is told to',
        'a stream yields no block of another chain',
        'a node that accepts the connection and never answers',
      ],
    },
    skipped: { [unit('client/stream')]: ['a stream that its caller has left open'] },
  },
  {
    changelog: 'The clients need nodes of 0.9.0 or later.',
    failing: {
      [unit('ethereum/calls')]: [
        'a node that is not ready confirms no list, even if it serves one as release 0.6.0',
      ],
      [unit('light/selection')]: ['a consumer skips a node that is too old'],
      [cpu('consumer-transport')]: ['asks a node of release 0.3.0', 'Python: asks a node of release 0.3.0'],
      [cpu('selection-python')]: ['both Python clients consume a selection'],
      [pythonTests]: ['test_an_unknown_route_is_recognized'],
    },
  },
  {
    changelog: 'The verdict now names its namespaces.',
    edits: [
      { file: 'docs/guides/audit-log.md', from: 'Z). Entries: 3.', to: 'Z to …) in "audit". Entries: 3.' },
    ],
  },
  {
    // The vectors are compared with the whole verdict, which has gained two fields.
    changelog: 'Both verifiers name the namespace and the times that a proof of a range covers.',
    edits: [
      before(
        'test/interop/vectors.py',
        "            if not vector['valid'] or proven != vector['proves']:",
        "if 'times' in proven: del proven['namespace'], proven['times']",
      ),
    ],
  },
  {
    changelog: '`diseq-verify` refuses an option that is given twice with different values.',
    edits: [
      append(
        cpu('audit'),
        "['genesis', 'senders', 'checkpoint']",
        ".filter((name) => !args.includes('--' + name))",
      ),
    ],
  },
  {
    changelog: '`diseq-verify` names a wrong encoding',
    edits: [{ file: cpu('audit'), from: '/not a text file/', to: '/save the file as UTF-8/' }],
  },
]

const requestTag = Buffer.from('\x0fdiseq/1/request').toString('hex')

const replicas: readonly Correction[] = [
  {
    changelog: 'Upgrade every member with `strict: true`, `owner` and `version: 1`',
    edits: replicaSteps,
  },
  {
    changelog: 'Other readers see a header of 48 bytes in the content of requests.',
    edits: [{ file: 'docs/guides/private-data.md', from: '…eyJhbGciOiJkaXIi…', to: `…0x${requestTag}…` }],
  },
  {
    changelog: 'Every replica is strict, and `strict: false` throws.',
    failing: { [cpu('ledger-rules')]: ['the ledger opens the tables of release 0.6.0'] },
    error: /strict: true/,
  },
]

export const corrections: readonly Correction[] = [...sending, ...reading, ...replicas]
