// Attester lists: each mutant removes one rule of docs/reference/attesting.md.
import type { Mutant } from '../index.ts'

export default [
  {
    name: 'keeps-first-card',
    patch: {
      file: 'node/replica/attesting/address-bindings.ts',
      from: 'this.isCancelled(validator) || this.#hasAddress(shown)',
      to: 'this.#known.has(validator)',
    },
    killedBy: 'EA2: two address bindings cancel each other in either order, and a third changes nothing',
  },
  {
    name: 'signs-former-validators',
    patch: {
      file: 'node/replica/attesting/list-keeper.ts',
      from: ' || !this.#namesNewest({ height })',
      to: '',
    },
    killedBy: 'EA5: lists are signed',
  },
  {
    name: 'signs-shown-list',
    patch: {
      file: 'node/replica/attesting/attesting.ts',
      from: 'this.lists.bindings.learn(request.cards, from)',
      to: 'this.lists.bindings.all = () => [...request.cards]',
    },
    killedBy: 'EA6: a node signs its own list',
  },
  {
    name: 'signs-before-asking',
    patch: {
      file: 'node/replica/attesting/list-keeper.ts',
      from: 'list === undefined || !this.#hasAskedAll()',
      to: 'list === undefined',
    },
    killedBy: 'EA6: whoever asks first',
  },
  {
    name: 'ignores-late-cards',
    patch: {
      file: 'node/replica/attesting/list-keeper.ts',
      from: '!this.#kept.leadTo(own) &&',
      to: '!this.#kept.all.some((list) => this.#namesNewest(list)) &&',
    },
    killedBy: 'EA7: a late address binding makes a list, which old contracts can accept after the next block',
  },
  {
    name: 'forgets-signed-lists',
    patch: {
      file: 'node/replica/attesting/kept-lists.ts',
      from: '[...this.#lists, ...this.#signed.values()]',
      to: 'this.#lists',
    },
    killedBy: 'EA7: a list that only an untrusted peer has collected gets a later one too',
  },
  {
    name: 'counts-two-cards',
    patch: { file: 'node/replica/attesting/kept-lists.ts', from: ' && !isUncounted(validator)', to: '' },
    killedBy: 'EA7: the signature of a validator with two address bindings does not end the collection',
  },
  {
    name: 'leaves-after-one-keeper',
    patch: {
      file: 'node/replica/attesting/handover.ts',
      from: 'power > thresholds.faultyMax',
      to: 'power > 0',
    },
    killedBy: 'EA8: an outgoing validator stays',
  },
  {
    name: 'signs-unchecked-tables',
    patch: {
      file: 'node/replica/attesting/long-range.ts',
      from: '(span) => this.#isProven(span)',
      to: 'async () => true',
    },
    killedBy: 'EA10: wrong or missing tables',
  },
  {
    name: 'reads-range-without-limit',
    patch: {
      file: 'node/replica/attesting/long-range.ts',
      from: 'height === to || this.#leftBytes < 0',
      to: 'height === to',
    },
    killedBy: 'EA10: a long range reads few',
  },
  {
    name: 'signs-unchecked-blocks',
    patch: { file: 'node/replica/attesting/range-blocks.ts', from: 'ids !== undefined &&', to: 'false &&' },
    killedBy: 'EA5: a block whose messages differ',
  },
  {
    name: 'keeps-unsigned-long-range',
    patch: { file: 'client/ethereum/attested.ts', from: 'long.power >= long.threshold', to: 'true' },
    killedBy: 'EA10: a client falls back',
  },
] satisfies Mutant[]
