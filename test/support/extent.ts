// `npm run test:long` runs the files of `npm run test:full` with more seeds, rounds and networks than CI has time for.
export const isLong = process.env.TEST_EXTENT === 'long'
