// `npm run test:long` runs the files that import this one with more seeds, rounds and networks than CI has time for.
export const isLong = process.env.TEST_EXTENT === 'long'
