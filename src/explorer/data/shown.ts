// What the page has displayed, so that the search finds it by the same text, even if that is abbreviated or decrypted.
import { BoundedMap } from '../../util/bounded-map.ts'

/** More than a table has after one "Show more". */
const capacity = 2_000

/** Previews by message id. */
export const shownMessages = new BoundedMap<string, { readonly text: string; readonly height: number }>(
  capacity,
)
/** Whole ids by their abbreviations. */
export const shownIds = new BoundedMap<string, string>(capacity)
/** The values are not used. */
export const shownNamespaces = new BoundedMap<string, true>(capacity)
