// Normalizes request targets. Clients send absolute URLs, and double slashes from joining a base URL and a path.
import { memoizeLast } from '../../util/memoize-last.ts'

/** Routes that accept a trailing slash. The original DISEQ's routes return 404 for one, for compatibility. */
const lenientPaths = /^\/(v1|health|metrics|openapi\.json)(\/|$)/

/** Returns the path and query to route by. */
export const requestTarget = memoizeLast((url: string): string => {
  const target = url.replace(/^https?:\/\/[^/?#]*/i, '')
  const end = target.search(/[?#]/)
  const path = (end < 0 ? target : target.slice(0, end)).replace(/\/{2,}/g, '/')
  const query = end < 0 ? '' : target.slice(end)
  if (path === '') return `/${query}`
  return `${lenientPaths.test(path) ? path.replace(/\/$/, '') : path}${query}`
})
