// Turns fetch failures into readable errors. Node's fetch puts the reason in the error's cause; browsers hide it.
import { ClientError, isDenied } from './errors.ts'

const sentences: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'connection reset',
  EPIPE: 'connection reset',
  UND_ERR_SOCKET: 'connection reset',
  ENOTFOUND: 'no such host',
  EAI_AGAIN: 'temporary DNS failure',
  EHOSTUNREACH: 'no route to host',
  ENETUNREACH: 'no route to host',
  ETIMEDOUT: 'connection timed out',
  UND_ERR_CONNECT_TIMEOUT: 'connection timed out',
  UND_ERR_HEADERS_TIMEOUT: 'response timed out',
  UND_ERR_BODY_TIMEOUT: 'response interrupted',
  CERT_HAS_EXPIRED: 'TLS: its certificate has expired',
  DEPTH_ZERO_SELF_SIGNED_CERT: 'TLS: its certificate is self-signed',
  SELF_SIGNED_CERT_IN_CHAIN: 'TLS: its certificate is signed by an untrusted authority',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: 'TLS: its certificate is signed by an untrusted authority',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: 'TLS: its certificate is signed by an untrusted authority',
  ERR_TLS_CERT_ALTNAME_INVALID: 'TLS: its certificate is for another host name',
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: 'TLS: it requires a client certificate',
  ERR_SSL_WRONG_VERSION_NUMBER: 'TLS: it speaks plain HTTP; use http://',
  ERR_SSL_PACKET_LENGTH_TOO_LONG: 'TLS: it speaks plain HTTP; use http://',
}

/** Failures of an established connection, after which the request may have arrived. */
const brokenLater = [
  'ECONNRESET',
  'EPIPE',
  'ETIMEDOUT',
  'UND_ERR_SOCKET',
  'UND_ERR_HEADERS_TIMEOUT',
  'UND_ERR_BODY_TIMEOUT',
]

/** Whether a node may have received a failed request. Browsers never reveal this. */
export function mayHaveArrived(error: ClientError): boolean {
  const code = codeOf(error.cause)
  if (error.code === 'busy' || isDenied(error)) return false
  return code === undefined || !(code in sentences) || brokenLater.includes(code)
}

/** Error for a failed `fetch`. */
export function unreachable(node: string, error: unknown): ClientError {
  const page = pageOrigin()
  // Browsers hide everything about a cross-origin request that CORS blocks, even whether there was a response.
  const isOtherOrigin = page !== undefined && new URL(node).origin !== page
  const why = isOtherOrigin
    ? `is unreachable, or blocked by the browser: ${conditionOf(node, page)}`
    : `is unreachable (${reasonOf(error)})`
  return new ClientError('unreachable', `${node} ${why}`, { node, cause: error })
}

/** The condition under which browsers allow a cross-origin request to the node. */
function conditionOf(node: string, page: string): string {
  if (page.startsWith('https:') && node.startsWith('http:'))
    return 'a page loaded over https: may only call https: addresses'
  // Local files and sandboxed frames have no origin that could be listed.
  const origin = page.startsWith('http') ? page : '*'
  return `this page may call the node only if its corsOrigins option lists "${origin}" (CORS)`
}

/** Undefined outside browsers. */
export function pageOrigin(): string | undefined {
  const { location } = globalThis as { location?: { origin?: unknown } }
  return typeof location?.origin === 'string' ? location.origin : undefined
}

function reasonOf(error: unknown): string {
  const code = codeOf(error)
  if (code !== undefined) return sentences[code] ?? code
  const { message } = causeOf(error) as { message?: unknown }
  return String(message ?? causeOf(error))
}

function codeOf(error: unknown): string | undefined {
  const { code } = causeOf(error) as { code?: unknown }
  return typeof code === 'string' ? code : undefined
}

/** The system error underlying a `fetch` error. */
function causeOf(error: unknown): unknown {
  return (error as { cause?: unknown } | undefined)?.cause ?? error ?? {}
}
