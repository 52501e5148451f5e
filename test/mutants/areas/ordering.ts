// The pool, and the content and order of blocks.
import type { Mutant } from '../index.ts'

const order = 'core/sequencing/order.ts'

export default [
  {
    name: 'fair-time-as-maximum',
    patch: {
      file: order,
      from: 'if (exceedsFaulty(thresholds, power)) return reception.receivedAt\n',
      to: 'if (exceedsFaulty(thresholds, power)) return receptions.at(-1)?.receivedAt\n',
    },
    killedBy: 'the fair time is the first at which power > f',
  },
  {
    name: 'order-by-clamped-time',
    patch: [
      {
        file: order,
        from: 'receptions.sort((a, b)',
        to: 'for (const [at, each] of receptions.entries()) receptions[at] = { ...each, receivedAt: Math.min(each.receivedAt, clampMs) }\n  receptions.sort((a, b)',
      },
      {
        file: order,
        from: '  const ordered: OrderedBatch[] = []\n',
        to: '  const times = commitments.map(({ time }) => time).sort((a, b) => a - b)\n  clampMs = times[Math.floor((times.length - 1) / 2)] ?? 0\n  const ordered: OrderedBatch[] = []\n',
      },
      { file: order, from: '\nfunction fairTimeOf(', to: '\nlet clampMs = 0\nfunction fairTimeOf(' },
    ],
    killedBy: 'a fair time may be later than the time of the block',
  },
  {
    name: 'one-lister-is-enough',
    patch: {
      file: order,
      from: 'if (exceedsFaulty(thresholds, power)) return reception.receivedAt\n',
      to: 'if (exceedsFaulty(thresholds, power) || power > 0) return reception.receivedAt\n',
    },
    killedBy: 'a batch listed by power f is not in the block',
  },
  {
    name: 'duplicate-id-not-skipped',
    patch: {
      file: 'node/replica/blocks/execution.ts',
      from: 'isMessageInChain: (id) => known.has(id)',
      to: 'isMessageInChain: (id) => known.has(id) && false',
    },
    killedBy: 'takes a message once in an era',
  },
  {
    name: 'expired-not-skipped',
    patch: {
      file: 'core/sequencing/content.ts',
      from: 'if (isNew && isDue(message) && ',
      to: 'if (isNew && ',
    },
    killedBy: 'are taken at the height they name and expired at the next',
  },
  {
    name: 'era-window-one-short',
    patch: {
      file: 'core/sequencing/eras.ts',
      from: 'height - plan.eraBlocks + 1',
      to: 'height - plan.eraBlocks + 2',
    },
    killedBy: 'is never taken twice, though only the last blocks count',
  },
  {
    name: 'life-one-longer',
    patch: {
      file: 'core/sequencing/eras.ts',
      from: 'lastHeight < height + plan.eraBlocks',
      to: 'lastHeight <= height + plan.eraBlocks',
    },
    killedBy: 'has a last height and fewer blocks than an era',
  },
  {
    name: 'pool-wiped-after-block',
    patch: {
      file: 'core/mempool/mempool.ts',
      from: '    kill(messageIds)\n',
      to: '    kill(messageIds)\n    for (const entry of [...this.#entries.values()]) leave(entry)\n',
    },
    killedBy: 'the pool was wiped after a proposal',
  },
  {
    name: 'listed-batch-dropped',
    patch: { file: 'node/replica/blocks/held-batches.ts', from: 'untilHeight > 0 || ', to: '' },
    killedBy: 'a listed batch is kept until the height of the last commitment',
  },
  {
    name: 'listed-batches-not-fetched',
    patch: {
      file: 'node/replica/peers/batch-fetcher.ts',
      from: '    if (this.#isStopped) return\n    const { height, holders',
      to: '    if (!this.#isStopped) return\n    const { height, holders',
    },
    killedBy: 'a batch that is listed anew is asked for',
  },
  {
    name: 'answered-before-disk',
    patch: {
      file: 'node/replica/pool/submission.ts',
      from: 'await batches.save()',
      to: 'void batches.save()',
    },
    killedBy: 'a batch is announced while it is written, and acknowledged once it is on disk',
  },
  {
    name: 'late-batch-discarded',
    patch: {
      file: 'node/replica/peers/batch-fetcher.ts',
      from: '({ id }) => missing.has(id)',
      to: '({ id }) => this.#wants.has(id)',
    },
    killedBy: 'a batch that was asked for is taken although its height is over',
  },
  {
    name: 'listed-batch-forgotten-unasked',
    patch: { file: 'node/replica/peers/batch-fetcher.ts', from: ' && wasAsked', to: '' },
    killedBy: 'a batch that is listed anew is asked for',
  },
] satisfies Mutant[]
