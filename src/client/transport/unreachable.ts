// Turns fetch failures into readable errors. Node's fetch puts the reason in the error's cause; browsers hide it.
import { ClientError } from './errors.ts'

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
const resets =
  /^(ECONNRESET|EPIPE|ETIMEDOUT|UND_ERR_(SOCKET|HEADERS_TIMEOUT|BODY_TIMEOUT|INFO)|ERR_HTTP2_.*)$/

/** Whether an established connection has failed. */
export function isReset({ cause }: ClientError): boolean {
  const { syscall } = causeOf(cause) as { syscall?: unknown }
  return resets.test(codeOf(cause) ?? '') || syscall === 'read' || syscall === 'write'
}

/** Whether the request has certainly not left. Browsers never reveal this. */
export function isUnsent(error: ClientError): boolean {
  return error.code === 'unreachable' && (codeOf(error.cause) ?? '') in sentences && !isReset(error)
}

/** Whether the address or a certificate is wrong. */
export function isMisconfigured({ cause }: ClientError): boolean {
  return /^ERR_(SSL|TLS)_|CERT|SIGNATURE|^ENOTFOUND$/.test(codeOf(cause) ?? '')
}

/** Whether a server has refused to speak HTTP/1.1. */
export function isHttp2Only(error: unknown): boolean {
  return codeOf(error) === 'ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL'
}

/** Error for a failed `fetch`. */
export function unreachable(node: string, error: unknown): ClientError {
  // Browsers hide everything about a cross-origin request that CORS blocks, even whether there was a response.
  const why = isCrossOrigin(node)
    ? `is unreachable, or blocked by the browser: ${conditionOf(node, pageOrigin() ?? '')}`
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

/** Whether this is a web page of another origin than the node's. */
function isCrossOrigin(node: string): boolean {
  const page = pageOrigin()
  return page !== undefined && new URL(node).origin !== page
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
