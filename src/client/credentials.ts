// Separates a node's credentials from its URL, so that errors and logs show only the URL, and attaches them to the
// requests for that node alone.
import { toBase64 } from '../codec/index.ts'

/** A node's URL, with `user:password@` if its proxy requires that, or its URL and an account's token. */
export type NodeAddress = string | { readonly url: string; readonly token?: string | undefined }

/** A node's URL without credentials, and the value of the Authorization header for it. */
export interface ParsedNode {
  readonly url: string
  readonly authorization: string | undefined
}

/** Also tolerates untrimmed lines from files, and `URL` objects.
 *  @throws TypeError, whose message contains no credentials. */
export function parseNode(node: NodeAddress): ParsedNode {
  const { url: given, token: pasted } =
    typeof node === 'object' && node?.url ? node : { url: node, token: '' }
  const text = String(given).trim()
  // An unescaped ? or # in a password would turn the user name into the host.
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text) || /[?#].*@/s.test(text))
    throw new TypeError(`${withoutCredentials(text)}: expected an address such as http://127.0.0.1:8080`)
  const url = text.replace(/^([^/]*\/+)[^/\\?#]*@/, '$1')
  const { username, password } = new URL(text)
  const token = String(pasted ?? '').trim()
  if (username === '' && password === '') {
    // fetch would quote an invalid header value in its error.
    if (/[^!-~]/.test(token)) throw new TypeError(`${url}: the token contains whitespace or non-ASCII text`)
    return { url, authorization: token === '' ? undefined : `Bearer ${token}` }
  }
  if (token !== '') throw new TypeError(`${url}: pass either a token or a password, not both`)
  // The URL parser has percent-encoded everything that is not ASCII.
  const bytes = Array.from(`${username}:${password}`.matchAll(/%([\da-f]{2})|./gi), ([text, hex]) =>
    hex === undefined ? text.charCodeAt(0) : Number.parseInt(hex, 16),
  )
  return { url, authorization: `Basic ${toBase64(Uint8Array.from(bytes))}` }
}

/** Removes everything that may be a password or a token from text that was meant as a URL, valid or not. */
export function withoutCredentials(text: string): string {
  return text.replace(/^([a-z]+:\/\/)?.*@/is, '$1').replace(/\bdiseq_[\w-]{20,}/g, 'diseq_…')
}

/** A URL in canonical form with one trailing slash, so that it is a prefix of exactly the URLs below it. */
export function prefixOf(url: string): string {
  return new URL(url).href.replace(/\/*$/, '/')
}

/** Adds to each request the credentials of the node with the longest matching URL, since a proxy may serve several
 *  nodes under one host name. `fetch` drops them on a redirect to another origin. */
export function withCredentials(
  fetch: typeof globalThis.fetch,
  nodes: readonly ParsedNode[],
): typeof globalThis.fetch {
  if (nodes.every(({ authorization }) => authorization === undefined)) return fetch
  const known = nodes
    .map(({ url, authorization }) => ({ prefix: prefixOf(url), authorization }))
    .sort((a, b) => b.prefix.length - a.prefix.length)
  return (input, init) => {
    const url = prefixOf(String(input))
    const { authorization } = known.find(({ prefix }) => url.startsWith(prefix)) ?? {}
    if (authorization === undefined) return fetch(input, init)
    return fetch(input, { ...init, headers: { ...(init?.headers as Record<string, string>), authorization } })
  }
}
