// `npm run test:long` sets this: tests then take more seeds, rounds and networks than the gate has time for.
export const isLong = process.env.TEST_EXTENT === 'long'
