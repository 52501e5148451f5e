// Each bug takes away one rule of docs/attesting.md. A process that loads this file first, with a bug's name in DISEQ_BUG, has
// that bug. The files on disk do not change.
import assert from 'node:assert/strict'
import { registerHooks } from 'node:module'

interface Bug {
  /** Path under src/replica/attesting/. */
  readonly file: string
  /** Occurs exactly once in the file. */
  readonly from: string
  readonly to: string
  /** Beginning of the name of the test that fails. */
  readonly foundBy: string
}

export const attestingBugs: Readonly<Record<string, Bug>> = {
  'keeps-first-card': {
    file: 'cards.ts',
    from: 'this.isCancelled(validator) || this.#hasAddress(shown)',
    to: 'this.#known.has(validator)',
    foundBy: 'EA2: two cards',
  },
  'signs-former-validators': {
    file: 'list-keeper.ts',
    from: ' || !this.#namesNewest({ height })',
    to: '',
    foundBy: 'EA5: lists are signed',
  },
  'signs-shown-list': {
    file: 'attesting.ts',
    from: 'this.lists.cards.learn(request.cards, from)',
    to: 'this.lists.cards.all = () => [...request.cards]',
    foundBy: 'EA6: a node signs its own list',
  },
  'signs-before-asking': {
    file: 'list-keeper.ts',
    from: 'list === undefined || !this.#hasAskedAll()',
    to: 'list === undefined',
    foundBy: 'EA6: whoever asks first',
  },
  'ignores-late-cards': {
    file: 'list-keeper.ts',
    from: '!this.#kept.leadTo(own) &&',
    to: '!this.#kept.all.some((list) => this.#namesNewest(list)) &&',
    foundBy: 'EA7: a late card',
  },
  'forgets-signed-lists': {
    file: 'kept-lists.ts',
    from: '[...this.#lists, ...this.#signed.values()]',
    to: 'this.#lists',
    foundBy: 'EA7: a list that only a stranger',
  },
  'counts-two-cards': {
    file: 'kept-lists.ts',
    from: ' && !isUncounted(validator)',
    to: '',
    foundBy: 'EA7: the signature of a validator with two cards',
  },
  'leaves-after-one-keeper': {
    file: 'handover.ts',
    from: 'power > thresholds.faultyMax',
    to: 'power > 0',
    foundBy: 'EA8: a leaver stays',
  },
}

const planted = attestingBugs[process.env.DISEQ_BUG ?? '']
if (planted !== undefined)
  registerHooks({
    load: (url, context, next) => {
      const loaded = next(url, context)
      if (!url.endsWith(`/src/replica/attesting/${planted.file}`)) return loaded
      const parts = Buffer.from(loaded.source as Uint8Array)
        .toString()
        .split(planted.from)
      assert.equal(parts.length, 2, `${url} does not have exactly once: ${planted.from}`)
      return { ...loaded, source: parts.join(planted.to) }
    },
  })
