// The read budget (docs/guides/reading.md).
import type { Mutant } from '../index.ts'

const budget = 'node/api/budget/read-budget.ts'

export default [
  {
    name: 'reads-ignore-memory',
    patch: { file: budget, from: ' && this.#hasMemory(lane)) {', to: ') {' },
    killedBy: 'replies count as memory until they have left',
  },
  {
    name: 'slow-readers-keep-memory',
    patch: { file: budget, from: 'const slow = isShort ?', to: 'const slow = false ?' },
    killedBy: 'slow readers keep a quarter of the memory',
  },
  {
    name: 'departed-reader-stays-queued',
    patch: { file: budget, from: 'for (const read of reader.reads) this.#remove(read)', to: '' },
    killedBy: 'a reader that disconnects costs nothing more',
  },
  {
    name: 'read-time-not-charged-to-client',
    patch: { file: budget, from: 'queue.charge(client, costMs)', to: '' },
    killedBy: 'a client with many waiting reads gets no more time',
  },
  {
    name: 'reads-never-rest',
    patch: {
      file: 'node/api/budget/slices.ts',
      from: 'this.#allowance.charge(chargedMs, this.#now())',
      to: '',
    },
    killedBy: 'a long read runs in short slices',
  },
  {
    name: 'long-work-ignores-new-connections',
    patch: { file: 'node/api/budget/long-work.ts', from: 'seenCount !== acceptedCount &&', to: 'false &&' },
    killedBy: 'long work pauses until all waiting connections are accepted',
  },
  {
    name: 'large-requests-overtake-long-work',
    patch: { file: 'node/api/budget/long-work.ts', from: 'while (pausedCount > 0)', to: 'if (false)' },
    killedBy: 'a large request starts only after long work that is under way',
  },
  {
    name: 'write-window-doubled',
    patch: { file: 'node/api/budget/write-budget.ts', from: 'windowBytes = 1024', to: 'windowBytes = 2048' },
    killedBy: 'an overloaded server handles one full array per iteration',
  },
  {
    name: 'body-parsed-before-its-turn',
    patch: {
      file: 'node/api/context.ts',
      from: 'const due = turnToParse(context, request, costBytes)',
      to: "parseJson(body, ''); const due = turnToParse(context, request, costBytes)",
    },
    killedBy: 'an overloaded server handles one full array per iteration',
  },
] satisfies Mutant[]
