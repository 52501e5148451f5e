// The command line of both searches.
import { parseArgs } from 'node:util'
import type { RunOptions } from './simulation.ts'

/** Exits with 2 if the arguments are invalid. */
export function readArguments(): { readonly seeds: readonly number[]; readonly options: RunOptions } {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: '1' },
      count: { type: 'string', default: '1' },
      skip: { type: 'string' },
      trace: { type: 'boolean', default: false },
    },
  })
  const [first, count] = [Number(values.seed), Number(values.count)]
  if (!Number.isSafeInteger(first) || !Number.isSafeInteger(count) || count < 1) {
    console.error('--seed and --count: expected positive integers')
    process.exit(2)
  }
  return {
    seeds: Array.from({ length: count }, (_, at) => first + at),
    options: { onTrace: values.trace ? console.log : undefined, skipped: values.skip?.split(',') },
  }
}
