// Address of a validator's signer as an option: the path of its socket on this machine, or host, port and key of a signer
// on another one.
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
  /** `key`: hex of the Ed25519 key that the signer shows, and nobody else can. */
  | (HostPort & { readonly key: string })

/** Most bytes of a socket's path. The system says only that a longer one is invalid. */
export const socketPathBytesMax = process.platform === 'linux' ? 107 : 103

const scheme = 'tls://'
const needed =
  'expected a path such as /run/diseq/signer.sock, the tls://HOST:PORT/KEY address that "diseq signer" prints, or off'

/** A signer apart, or `off` for the home's own keys. */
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
    const [place = '', keyText = '', ...rest] = text.slice(scheme.length).split('/')
    const read = hostPort.fromText(place)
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
