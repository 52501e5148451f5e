// The verified consumer, and the failover of clients.
import type { Mutant } from '../index.ts'

const resumes = 'a consumer that resumes from any cursor yields exactly the items after it'

const vectors = 'every span vector is accepted or refused as it says'

export default [
  {
    name: 'jump-crosses-set-change',
    patch: {
      file: 'proofs/anchor.ts',
      from: 'isOneTerm && first.nextValidatorsHash === next.validatorsHash',
      to: 'true',
    },
    killedBy: vectors,
  },
  {
    name: 'jump-covers-checkpoint',
    patch: { file: 'proofs/anchor.ts', from: 'pinned < first.height || pinned >= next.height', to: 'true' },
    killedBy: vectors,
  },
  {
    name: 'cursor-passes-unread-messages',
    patch: { file: 'client/consumer/consume.ts', from: 'entry === messages.at(-1)', to: 'true' },
    killedBy: resumes,
  },
  {
    name: 'resumed-consumer-repeats-block',
    patch: { file: 'client/consumer/consume.ts', from: 'index < start.next.index', to: 'false' },
    killedBy: resumes,
  },
  {
    name: 'consumer-yields-untied-page',
    patch: { file: 'client/consumer/pages.ts', from: 'if (id === pin.id)', to: 'if (true)' },
    killedBy: 'before a trusted checkpoint, a consumer yields only blocks that lead to it',
  },
  {
    name: 'tip-ahead-of-yielded-block',
    patch: {
      file: 'client/consumer/light-client.ts',
      from: 'trustedBlockOf(this.trust, block)',
      to: 'trustedBlockOf(this.trust, blocks.at(-1))',
    },
    killedBy: 'tip is the last block that it has yielded',
  },
  {
    name: 'position-saved-after-failed-output',
    patch: { file: 'cli/commands/follow/position-file.ts', from: 'if (isWritten && ', to: 'if (' },
    killedBy: 'no position is saved past output that could not be written',
  },
  {
    name: 'writer-gives-up-at-restart',
    patch: { file: 'client/writing/failures.ts', from: 'mayRestart && isDown(error)', to: 'false' },
    killedBy: 'a writer outlasts a restart of its only node',
  },
  {
    name: 'expiry-gives-up-at-restart',
    patch: { file: 'client/transport/retries.ts', from: 'isDown(error) &&', to: 'false &&' },
    killedBy: 'expiry outlasts a restart of its node',
  },
  {
    name: 'busy-node-has-its-own-deadline',
    patch: {
      file: 'client/transport/requests.ts',
      from: 'return retry(context, onLiveConnection,',
      to: 'return retry({ ...context, signal: undefined, deadline: undefined }, onLiveConnection,',
    },
    killedBy: 'a wait ends at its deadline, although a busy node',
  },
  {
    name: 'other-chain-is-reported-for-each-status',
    patch: {
      file: 'client/transport/reports.ts',
      from: "code === 'other-chain' ? code :",
      to: 'false ? code :',
    },
    killedBy: 'a node of another chain is reported once, whatever the status',
  },
  {
    name: 'read-ends-at-lagging-node',
    patch: { file: 'client/reading/coverage.ts', from: '{ height: known }', to: '{ height: 0 }' },
    killedBy: 'a read goes to the node that has the newest and the oldest blocks',
  },
  {
    name: 'aborted-stream-looks-whole',
    patch: { file: 'client/reading/stream.ts', from: 'if (follower.isCutShort)', to: 'if (false)' },
    killedBy: 'a bounded read that returns has yielded exactly the messages of its range',
  },
  {
    name: 'read-continues-after-rollback',
    patch: { file: 'client/reading/namespace-log.ts', from: 'hasLast && !isSkipped', to: 'true' },
    killedBy: 'a bounded read across a rollback',
  },
  {
    name: 'read-starts-at-pruned-node',
    patch: { file: 'client/reading/coverage.ts', from: 'if (firstHeight <= oldest)', to: 'if (true)' },
    killedBy: 'a read goes to the node that has the newest and the oldest blocks',
  },
  {
    name: 'read-ends-at-syncing-node',
    patch: { file: 'client/reading/latest.ts', from: ' && isCatchingUp(report)', to: ' && false' },
    killedBy: 'a cut-off node does not overrule one that is catching up',
  },
  {
    name: 'latest-height-unproven',
    patch: { file: 'client/consumer/heights.ts', from: 'isLower ? report :', to: 'true ? report :' },
    killedBy: 'the latest block of a consumer is one that a node proves',
  },
  {
    name: 'cursor-ahead-unreported',
    patch: { file: 'client/reading/latest.ts', from: 'height >= known.height', to: 'true' },
    killedBy: 'a consumer that waits says which node is behind its cursor',
  },
  {
    name: 'pruned-block-ends-light-client',
    patch: {
      file: 'client/consumer/page-fetcher.ts',
      from: 'if (height <= block.height) return',
      to: 'return',
    },
    killedBy: 'does not take a pruned block that the other nodes lack',
  },
  {
    name: 'cursor-without-pin',
    patch: { file: 'client/consumer/consume.ts', from: 'pin = provenBy', to: 'pin = undefined' },
    killedBy: 'refuses a history without the messages already yielded',
  },
  {
    name: 'jump-pinned-by-its-own-header',
    patch: {
      file: 'client/consumer/pages.ts',
      from: 'next !== undefined && isJump[at] ? next : own',
      to: 'own',
    },
    killedBy: 'only a cursor within a block or a jump has a pin',
  },
  {
    name: 'later-cursor-overrides-checkpoint',
    patch: { file: 'client/consumer/pages.ts', from: 'if (hasNextSet(given, block)) return', to: 'return' },
    killedBy: 'a cursor of a forged history is refused with a checkpoint before or after it',
  },
  {
    name: 'checkpoint-file-stays-before-jump',
    patch: {
      file: 'cli/commands/follow/light-follow.ts',
      from: 'if (to <= checkpoint.height || to < last.from) return',
      to: 'return',
    },
    killedBy: 'a checkpoint file continues after a message within a jump',
  },
  {
    name: 'position-file-shared',
    patch: { file: 'cli/commands/follow/position-lock.ts', from: 'if (isHeld(error))', to: 'if (false)' },
    killedBy: 'a position file has one reader at a time',
  },
  {
    name: 'overridden-node-refuses-token',
    patch: { file: 'cli/credentials.ts', from: 'isOverriding ? urls.slice(0, 1) : urls', to: 'urls' },
    killedBy: 'a single token goes to the last node alone',
  },
  {
    name: 'base64-unused-bits-accepted',
    patch: { file: 'core/codec/base64.ts', from: 'padding === 0 ||', to: 'true ||' },
    killedBy: 'only the canonical base64 of a value is accepted in',
  },
  {
    name: 'foreign-signature-unchecked',
    patch: {
      file: 'client/signing/signing.ts',
      from: 'ownKeys.get(sender.sign) === publicKey',
      to: 'ownKeys.has(sender.sign)',
    },
    killedBy: "a signature is checked unless the library's own signer",
  },
  {
    name: 'timeout-covers-whole-body',
    patch: { file: 'client/transport/round-trip.ts', from: 'this.#silence.heard(part.value.length)', to: '' },
    killedBy: 'a response may take any time while bytes arrive',
  },
  {
    name: 'trickle-never-ends',
    patch: { file: 'client/transport/silence.ts', from: 'nowMs > this.#trickleAtMs', to: 'false' },
    killedBy: 'a response that only trickles fails',
  },
  {
    name: 'upload-gets-no-time',
    patch: { file: 'client/transport/exchange.ts', from: 'json?.length ?? 0', to: '0' },
    killedBy: 'an upload gets the time that a slow line needs',
  },
  {
    name: 'downloads-compete',
    patch: {
      file: 'client/transport/downloads.ts',
      from: 'sizeBytes >= advantage * (first.bytes - firstBytes)',
      to: 'true',
    },
    killedBy: 'on a slow line, each other node gets one short trial',
  },
  {
    name: 'endless-download-wins',
    patch: { file: 'client/transport/downloads.ts', from: 'share: 1 / 8', to: 'share: 0' },
    killedBy: 'a node that fills a slow line without end is overtaken',
  },
  {
    name: 'any-block-ends-hold',
    patch: {
      file: 'node/api/block-waits.ts',
      from: 'hasMatch(all, selection) && resolve()',
      to: 'resolve()',
    },
    killedBy: 'holds a request until a block has a message of its namespace',
  },
  {
    name: 'page-not-read-ahead',
    patch: { file: 'client/consumer/page-requests.ts', from: '&& !ahead.isVoid', to: '&& false' },
    killedBy: 'a consumer asks for the page after a large one before it yields',
  },
  {
    name: 'empty-range-without-cursor',
    patch: { file: 'client/consumer/pages.ts', from: 'if (needsStep && ', to: 'if (false && ' },
    killedBy: 'a periodic job gets a cursor on a chain without blocks',
  },
  {
    name: 'cursor-forgets-since',
    patch: { file: 'client/consumer/cursor.ts', from: 'checkpoint.time < since)', to: 'false)' },
    killedBy: 'a start may be a date, but no time in seconds',
  },
  {
    name: 'lag-by-one-node',
    patch: { file: 'client/consumer/lag.ts', from: '.nodes.length > 1', to: '.nodes.length > 9' },
    killedBy: 'a node has one second to report more than a stale one',
  },
  {
    name: 'period-runs-through-rollback',
    patch: { file: 'client/consumer/until.ts', from: '|| time < until', to: '|| time > 0' },
    killedBy: 'a period yields no later message after a rollback',
  },
  {
    name: 'future-block-ends-period',
    patch: { file: 'client/consumer/until.ts', from: 'requireNotAhead(block, node)', to: '' },
    killedBy: 'a block that is dated more than a minute ahead ends no period',
  },
  {
    name: 'one-node-rejects-final-message',
    patch: {
      file: 'client/reading/read-client.ts',
      from: "stateOf(reply) === 'final'",
      to: "stateOf(reply) !== 'pending'",
    },
    killedBy: 'a node cannot deny a final message that another proves',
  },
] satisfies Mutant[]
