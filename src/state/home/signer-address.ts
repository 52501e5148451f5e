// The `signer` option, a remote signer's address: a local socket path, or the host, port and key of a TLS endpoint.
import {
  formatHostPort,
  type HostPort,
  hostPort,
  keywordOf,
  type OptionType,
  type Read,
} from './option-types.ts'
import { plainHex, plainValue, withHomeFolder } from './text.ts'

export type SignerAddress =
  | { readonly path: string }
  /** `key`: the signer's pinned Ed25519 public key, in hex. */
  | (HostPort & { readonly key: string })

/** Maximum length of a Unix socket path. The OS reports a longer one only as "invalid". */
export const socketPathBytesMax = process.platform === 'linux' ? 107 : 103

const scheme = 'tls://'
const needed =
  'expected a path such as /run/diseq/signer.sock, the tls://HOST:PORT/KEY address that "diseq signer" prints, or off'

/** A remote signer's address, or `off` to use the home's own keys. */
export const signerAddressOrOff: OptionType<SignerAddress | undefined> = {
  form: 'PATH|tls://HOST:PORT/KEY|off',
  fromYaml: (value) =>
    readAddress(typeof value === 'string' || typeof value === 'boolean' ? String(value) : ''),
  fromText: readAddress,
  toYaml: (value) => (value === undefined ? 'off' : formatSignerAddress(value)),
}

export function formatSignerAddress(address: SignerAddress): string {
  return 'path' in address ? address.path : `${scheme}${formatHostPort(address)}/${address.key}`
}

function readAddress(given: string): Read<SignerAddress | undefined> {
  const text = plainValue(given)
  if (keywordOf(text) === 'off') return { value: undefined }
  // Otherwise `signer: true` would name a socket.
  if (keywordOf(text) === 'on') return { needed }
  if (text.toLowerCase().startsWith(scheme)) {
    const [addressText = '', keyText = '', ...rest] = text.slice(scheme.length).split('/')
    const read = hostPort.fromText(addressText)
    const key = plainHex(keyText)
    const isGood = 'value' in read && read.value.port > 0 && /^[0-9a-f]{64}$/.test(key) && rest.length === 0
    return isGood ? { value: { ...read.value, key } } : { needed }
  }
  if (text === '' || /^[a-z0-9+.-]+:\/\//i.test(text)) return { needed }
  const path = withHomeFolder(text)
  return Buffer.byteLength(path) > socketPathBytesMax
    ? { needed: `expected a socket path of at most ${socketPathBytesMax} bytes` }
    : { value: { path } }
}
