/** The value of a series in a scrape. @param series with its labels, as the node prints them.
 *  @throws if it is missing, because a check would pass on 0 or skip a comparison with NaN. */
export function metricIn(scrape: string, series: string): number {
  const line = scrape.split('\n').find((each) => each.startsWith(`${series} `))
  const value = Number(line?.slice(series.length))
  if (Number.isNaN(value)) throw new Error(`the metrics have no value for ${series}`)
  return value
}
