// Sealed messages: each mutant removes one rule of docs/protocol.md, section 9.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'sealed-for-one-of-three',
    patch: { file: 'client/sealed/seal.ts', from: 'holders.length > 1', to: 'holders.length > 3' },
    killedBy: 'sealing is refused if one of several validators could open the message alone',
  },
  {
    name: 'answers-by-own-clock',
    patch: {
      file: 'node/process/opener.ts',
      from: '> block.header.time) continue',
      to: '> Date.now()) continue',
    },
    killedBy: 'validators answer by block time',
  },
  {
    name: 'answers-without-block-id',
    patch: {
      file: 'node/process/opener.ts',
      from: 'blockId: block.id',
      to: "blockId: '00'.repeat(32) as BlockId",
    },
    killedBy: 'a bidder cannot bury',
  },
  {
    name: 'call-in-any-namespace',
    patch: { file: 'node/process/opener.ts', from: ' || called.namespace !== message.namespace', to: '' },
    killedBy: 'a call in another namespace',
  },
  {
    name: 'signer-ignores-deadline',
    patch: { file: 'node/process/signing/opening-key.ts', from: ' || !mayOpen(sealed.opensAt)', to: '' },
    killedBy: 'gives no share for a deadline',
  },
  {
    name: 'only-shares-compared',
    patch: {
      file: 'client/sealed/scheme.ts',
      from: 'equalBytes(encodeSealed(again), encodeSealed(sealed))',
      to: 'again.key === sealed.key',
    },
    killedBy: 'a share that only one validator cannot decrypt',
  },
  {
    name: 'sealed-sender-not-bound',
    patch: {
      file: 'client/sealed/scheme.ts',
      from: 'encodeSenderStatement(sender, unsigned,',
      to: 'encodeSenderStatement(nobody, unsigned,',
    },
    killedBy: 'a sealed message with any field changed',
  },
  {
    name: 'outer-signature-unchecked',
    patch: { file: 'client/sealed/scheme.ts', from: 'if (envelope !== undefined) {', to: 'if (false) {' },
    killedBy: 'a sealed message with any field changed',
  },
  {
    name: 'deadline-not-in-keys',
    patch: { file: 'client/sealed/scheme.ts', from: '.u64(opensAt)', to: '.u64(0)' },
    killedBy: 'shares that are moved',
  },
  {
    name: 'sealed-without-padding',
    patch: { file: 'client/sealed/scheme.ts', from: 'paddingBytes = 256', to: 'paddingBytes = 1' },
    killedBy: 'contents of up to 252 bytes',
  },
  {
    name: 'complaints-counted-twice',
    patch: {
      file: 'client/sealed/tally.ts',
      from: 'if (this.#complainers.has(answer.validator)) return',
      to: '',
    },
    killedBy: 'a share that only one validator cannot decrypt',
  },
  {
    name: 'late-bid-counts',
    patch: { file: 'client/sealed/seal.ts', from: 'time < sealed.opensAt', to: 'time <= sealed.opensAt' },
    killedBy: 'plain, late and other sealed',
  },
  {
    name: 'replayed-bid-counts-twice',
    patch: { file: 'client/sealed/auctions.ts', from: 'if (this.#bids.has(id))', to: 'if (false)' },
    killedBy: 'a bid that is replayed',
  },
  {
    name: 'bids-skipped-in-silence',
    patch: {
      file: 'client/sealed/auctions.ts',
      from: 'if (reason !== undefined) this',
      to: 'if (false) this',
    },
    killedBy: 'open counts what it skips',
  },
  {
    name: 'anyone-announces',
    patch: { file: 'client/sealed/announcement.ts', from: '?.sender !== seller', to: ' === undefined' },
    killedBy: 'open takes the terms from the first valid announcement',
  },
  {
    name: 'no-empty-call',
    patch: { file: 'client/sealed/auctions.ts', from: 'wanted.push(auction)', to: 'void auction' },
    killedBy: 'an auction without bids',
  },
  {
    name: 'calls-with-fixed-timestamp',
    patch: {
      file: 'client/sealed/reader.ts',
      from: 'Number.parseInt(light.tip.id.slice(0, 8), 16)',
      to: '0',
    },
    killedBy: 'a bidder cannot bury',
  },
  {
    name: 'round-given-up-by-an-old-read',
    patch: { file: 'client/sealed/reader.ts', from: 'readAtMs - dueAtMs', to: 'now() - dueAtMs' },
    killedBy: 'a program that is slow with one round',
  },
  {
    name: 'rounds-without-window',
    patch: { file: 'client/sealed/reader.ts', from: 'counts, windowMs,', to: 'counts,' },
    killedBy: 'rounds follow each other',
  },
  {
    name: 'x25519-in-javascript',
    patch: [
      {
        file: 'core/crypto/native/x25519.ts',
        from: 'return x25519BySsl(',
        to: 'return portable.scalarMult(',
      },
      {
        file: 'core/crypto/native/x25519.ts',
        from: 'import { loadSodium }',
        to: "import { x25519 as portable } from '@noble/curves/ed25519.js'\nimport { loadSodium }",
      },
    ],
    killedBy: 'X25519 uses OpenSSL if libsodium does not load',
  },
  {
    name: 'blames-uncalled-validators',
    patch: { file: 'client/sealed/auctions.ts', from: 'bid.isCalled && ', to: '' },
    killedBy: 'a reader whose call is refused',
  },
  {
    name: 'one-block-before-window',
    patch: {
      file: 'client/sealed/auctions.ts',
      from: 'blocksBeforeWindow = 2',
      to: 'blocksBeforeWindow = 1',
    },
    killedBy: 'a bid counts in the two blocks before its window',
  },
  {
    name: 'rounds-start-at-window',
    patch: {
      file: 'client/sealed/reader.ts',
      from: 'block.height + 1 - blocksBeforeWindow',
      to: 'block.height + 1',
    },
    killedBy: 'a bid counts in the two blocks before its window',
  },
  {
    name: 'window-ignores-left-out-blocks',
    patch: {
      file: 'client/sealed/auctions.ts',
      from: 'height < block.height ? height : undefined',
      to: 'undefined',
    },
    killedBy: 'a reader fetches the deciding header',
  },
  {
    name: 'bid-is-not-confirmed',
    patch: { file: 'client/sealed/bidding.ts', from: 'if (rejection !== undefined) throw rejection', to: '' },
    killedBy: 'a bid that becomes final without counting',
  },
] satisfies Mutant[]
