// The comparisons of docs/performance.md, as options of `bench/compare.ts`.

export interface Setup {
  readonly title: string
  readonly options: string
  /** A label for each load of `--rate`. A load without one only warms the nodes up. */
  readonly loads: readonly (string | undefined)[]
  /** Its rows go into the table of tail latencies. Each stage needs a minute, to include full garbage collections. */
  readonly isTail?: true
}

/** A block takes seconds at full load, so a short stage would count only a few. */
const full = '--rate max --warm-up 12 --duration 20'
const light = '--peers cometbft --rate 20 --duration 12'

export const setups: Readonly<Record<string, Setup>> = {
  max: { title: 'arrays', options: `${full} --peers cometbft,nats --sync 300`, loads: ['full load'] },
  sole: {
    title: 'one validator, arrays',
    options: `${full} --peers cometbft --validators 1`,
    loads: ['full load'],
  },
  'sole-single': {
    title: 'one validator, single messages',
    options: '--rate max --form single --warm-up 20 --duration 20 --peers cometbft --validators 1',
    loads: ['full load'],
  },
  shared: {
    title: 'single messages',
    options: '--form single --rate 20,100,300,1000 --lead-in 30 --warm-up 1 --duration 8 --peers cometbft',
    loads: ['20/s', '100/s', '300/s', '1,000/s'],
  },
  // The chain must take well over five seconds to sync, because a new process spends those warming up.
  'small-blocks': {
    title: 'single messages',
    options: '--form single --rate 500 --warm-up 1 --duration 150 --peers cometbft --sync 300',
    loads: [undefined],
  },
  regions: {
    title: 'regions',
    options: `${light} --delay 100 --bandwidth 100 --warm-up 12`,
    loads: ['20/s'],
  },
  dead: { title: 'one validator killed', options: `${light} --warm-up 10 --dead-validator`, loads: ['20/s'] },
  'core-each': {
    title: 'a core each',
    options:
      '--form single --rate 100,300,1000 --lead-in 25 --warm-up 1 --duration 60 --peers cometbft --validators 2 --core-each',
    loads: ['100/s', '300/s', '1,000/s'],
    isTail: true,
  },
}
