// Separates a node's credentials from its URL, so that errors and logs show only the URL, and attaches them to the
// requests for that node alone.
import { toBase64 } from '../../core/codec/index.ts'
import { withHeaders } from './connections.ts'
import { CredentialsDropped } from './errors.ts'
import type { FailureReports } from './reports.ts'
import { bearerOf, RotatingToken, type TokenSource } from './rotating-token.ts'

/** A node's URL, with `user:password@` if its proxy requires that, or its URL and an account's token. A function is
 *  asked for the token before each request, so that it can be rotated while the client runs. */
export type NodeAddress = string | { readonly url: string; readonly token?: string | TokenSource | undefined }

/** A node's URL without credentials, and the value of the Authorization header for it. */
export interface ParsedNode {
  readonly url: string
  readonly authorization: string | RotatingToken | undefined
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
  const ofToken = typeof pasted === 'function' ? new RotatingToken(url, pasted) : bearerOf(url, pasted)
  if (username === '' && password === '') return { url, authorization: ofToken }
  if (ofToken !== undefined) throw new TypeError(`${url}: pass either a token or a password, not both`)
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
 *  nodes under one host name. */
export function withCredentials(
  fetch: typeof globalThis.fetch,
  nodes: readonly ParsedNode[],
  reports: FailureReports,
): typeof globalThis.fetch {
  if (nodes.every(({ authorization }) => authorization === undefined)) return fetch
  const known = nodes
    .map((node) => ({ ...node, prefix: prefixOf(node.url) }))
    .sort((a, b) => b.prefix.length - a.prefix.length || Number(!a.authorization) - Number(!b.authorization))
  return (input, init) => {
    const wanted = prefixOf(String(input))
    const { url = '', authorization } = known.find(({ prefix }) => wanted.startsWith(prefix)) ?? {}
    const send = async (value: string | undefined) =>
      value === undefined
        ? fetch(input, init)
        : checkRedirect(url, await fetch(input, withHeaders(init, { authorization: value })), reports)
    return authorization instanceof RotatingToken ? authorization.request(send) : send(authorization)
  }
}

/** `fetch` drops credentials on a redirect to another origin, and the node there would say that there are none.
 *  @throws ClientError if it has denied the request. */
function checkRedirect(url: string, response: Response, reports: FailureReports): Response {
  const target = response.redirected ? new URL(response.url).origin : undefined
  if (target === undefined || target === new URL(url).origin) return response
  const [node, { status }] = [url.replace(/\/+$/, ''), response]
  const sentence = `${node} redirects to ${target}, which does not get the credentials: use that address`
  if (status !== 401 && status !== 403) {
    reports.noteFailure(new CredentialsDropped('bad-reply', sentence, { node }))
    return response
  }
  response.body?.cancel().catch(() => undefined)
  throw new CredentialsDropped('refused', sentence, { node, status })
}
