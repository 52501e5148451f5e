// The value types used by the option table in `options.ts`. Each parses and validates values from YAML and from
// strings (environment variables and flags), and serializes them back.
import { isIP } from 'node:net'
import { resolve } from 'node:path'
import { isListenable, parseAddress, parseDnsaddr } from './peer-address.ts'
import { plainValue, withHomeFolder } from './text.ts'
import { companySuffix } from '../accounts/index.ts'

/** An HTTP listen address. */
export interface HostPort {
  /** A name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string
  readonly port: number
}

/** The parsed value, or a description of what was expected (for the error message) plus the offending part if only part
 *  of the input is invalid. */
export type Read<T> = { readonly value: T } | { readonly needed: string; readonly wrong?: unknown }

export interface OptionType<T> {
  /** Placeholder for help and documentation, such as `HOST:PORT`. */
  readonly form: string
  /** Converts the value of a YAML key. */
  fromYaml(value: unknown): Read<T>
  /** Reads an environment variable or a flag. */
  fromText(text: string): Read<T>
  /** Converts the value for YAML output. */
  toYaml(value: T): unknown
  readonly isList?: true
}

/** An integer from `min` to `max`, inclusive. */
export function integer({ min, max }: { min: number; max: number }): OptionType<number> {
  const needed = `expected an integer from ${min} to ${max} (digits only)`
  const check = (value: unknown): Read<number> =>
    typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
      ? { value }
      : { needed }
  const fromText = (text: string) => (/^\d{1,16}$/.test(text) ? check(Number(text)) : { needed })
  return {
    form: 'N',
    fromYaml: (value) => (typeof value === 'string' ? fromText(value) : check(value)),
    fromText,
    toYaml: (value) => value,
  }
}

/** A value of `type`, or `auto`, which reads as undefined. */
export function orAuto<T>(type: OptionType<T>): OptionType<T | undefined> {
  const read = (value: unknown, typed: Read<T>): Read<T | undefined> => {
    if (keywordOf(value) === 'auto') return { value: undefined }
    return 'needed' in typed ? { needed: `${typed.needed}, or auto` } : typed
  }
  return {
    form: `${type.form}|auto`,
    fromYaml: (value) => read(value, type.fromYaml(value)),
    fromText: (text) => read(text, type.fromText(text)),
    toYaml: (value) => (value === undefined ? 'auto' : type.toYaml(value)),
  }
}

/** Normalizes a keyword to lowercase, mapping true to `on` and false to `off`, whether given as booleans or strings. */
export function keywordOf(value: unknown): string | undefined {
  if (typeof value !== 'string' && typeof value !== 'boolean') return undefined
  const word = String(value).toLowerCase()
  return word === 'true' ? 'on' : word === 'false' ? 'off' : word
}

export function oneOf<const T extends string>(choices: readonly T[]): OptionType<T> {
  const check = (value: unknown): Read<T> => {
    const choice = choices.find((known) => known === keywordOf(value))
    return choice === undefined ? { needed: `expected one of ${choices.join(', ')}` } : { value: choice }
  }
  return { form: choices.join('|'), fromYaml: check, fromText: check, toYaml: (value) => value }
}

/** HOST:PORT. Port 0 lets the system choose. IPv6 addresses are in brackets. */
export const hostPort: OptionType<HostPort> = {
  form: 'HOST:PORT',
  fromYaml: (value) => (typeof value === 'string' ? readHostPort(value) : readHostPort('')),
  fromText: readHostPort,
  toYaml: formatHostPort,
}

/** HOST:PORT, or `off`. */
export const hostPortOrOff: OptionType<HostPort | undefined> = {
  form: 'HOST:PORT|off',
  fromYaml: readHostPortOrOff,
  fromText: readHostPortOrOff,
  toYaml: (value) => (value === undefined ? 'off' : formatHostPort(value)),
}

/** A file's path. A relative path is resolved against the home in config.yaml, and against the working directory in a
 *  flag or environment variable. */
export const filePath: OptionType<string> = {
  form: 'FILE',
  fromYaml: (value) => readPath(value, (path) => path),
  fromText: (text) => readPath(text, resolve),
  toYaml: (value) => value,
}

/** Listen addresses, as multiaddrs. */
export const listenAddresses = textList({
  form: 'MULTIADDR',
  split: addressesIn,
  needed: 'expected a host and TCP port, such as /ip4/0.0.0.0/tcp/9080',
  read: where(isListenable),
})

/** Addresses at which peers can reach this node. */
export const ownAddresses = textList({
  form: 'MULTIADDR',
  split: addressesIn,
  needed: 'expected a host and TCP port that peers can reach, such as /ip4/192.0.2.1/tcp/9080',
  read: where((text) => parseAddress(text) !== undefined),
})

const peerAddressRule = {
  form: 'MULTIADDR',
  split: addressesIn,
  needed: 'expected a host, TCP port and peer id, such as /ip4/192.0.2.1/tcp/9080/p2p/12D3KooW…',
}
const hasPeerId = (text: string) => parseAddress(text)?.peer !== undefined
/** Maximum length of a peer list, since every listed peer is guaranteed a connection. */
const listedMax = 100

/** Peer addresses. Each must end in the peer's id, so that no one can impersonate it. */
export const peerAddresses = textList({ ...peerAddressRule, read: where(hasPeerId), max: listedMax })

/** Peer addresses, or DNS names that list them. */
export const bootstrapAddresses = textList({
  ...peerAddressRule,
  read: where((text) => hasPeerId(text) || parseDnsaddr(text) !== undefined),
})

const peerIdRule = {
  form: 'PEER-ID',
  // Text from an email may have bullets and invisible characters.
  split: (text: string) => text.split(/[,;*\s\p{Cf}]+/u),
  needed: 'expected a peer id as printed by "diseq init": 52 letters and digits that start with 12D3KooW',
  read: (text: string) => /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/.exec(parseAddress(text)?.peer ?? text)?.[0],
  max: listedMax,
}

/** Peer ids, which are always Ed25519. A full address is accepted in place of an id. */
export const peerIds = textList(peerIdRule)

/** Like `peerIds`, but an id may be followed by `@` and its owner: `self`, or a validator's peer id. */
export const ownedPeerIds = textList({
  ...peerIdRule,
  needed: `${peerIdRule.needed}; an owner follows as @self or @ and its validator's peer id`,
  read: (text) => {
    const parts = text
      .split('@')
      .map((part, at) => (at === 1 && part === 'self' ? part : peerIdRule.read(part)))
    return parts.length > 2 || parts.includes(undefined) ? undefined : parts.join('@')
  },
})

/** Like `peerIds`, but an id may be followed by `@company`. */
export const deniedPeerIds = textList({
  ...peerIdRule,
  read: (text) => {
    const suffix = text.endsWith(companySuffix) ? companySuffix : ''
    const id = peerIdRule.read(text.slice(0, text.length - suffix.length))
    return id && id + suffix
  },
})

/** CORS origins that may use the API; `*` for all. */
export const origins = textList({
  form: 'ORIGIN',
  needed: 'expected an origin such as https://example.org, or * for all',
  read: readOrigin,
})

/** IP addresses or CIDR ranges. */
export const proxies = textList({
  form: 'IP|CIDR',
  needed: 'expected an IP address or a CIDR range such as 10.0.0.0/8',
  read: where(isAddressOrRange),
})

/** A validator's name; empty for none. */
export const validatorName: OptionType<string> = {
  form: 'NAME',
  fromYaml: (value) => (typeof value === 'string' ? { value } : { needed: "expected a validator's name" }),
  fromText: (value) => ({ value }),
  toYaml: (value) => value,
}

/** Formats HOST:PORT, with brackets around an IPv6 address. */
export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

function readPath(value: unknown, locate: (path: string) => string): Read<string> {
  const isPath = typeof value === 'string' && value !== '' && !/^(on|off)$/.test(keywordOf(value) ?? '')
  return isPath
    ? { value: locate(withHomeFolder(value)) }
    : { needed: 'expected a path such as /etc/diseq/accounts.yaml' }
}

function readHostPort(text: string): Read<HostPort> {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([A-Za-z0-9.-]+)):(\d{1,5})$/.exec(text)
  const [, address, name, digits] = match ?? []
  const host = address ?? name
  const port = Number(digits)
  const isHost = address === undefined ? isHostName(name ?? '') : isIP(address) !== 0
  if (host === undefined || !isHost || port > 65_535)
    return { needed: 'expected HOST:PORT, such as 127.0.0.1:8080' }
  return { value: { host, port } }
}

/** Whether a string is a valid host name or IPv4 address. The OS also accepts short forms such as 127.1, whose last
 *  number fills the remaining bytes. */
function isHostName(text: string): boolean {
  const labels = text.replace(/\.$/, '').split('.')
  if (!/^[\d.]+$/.test(text)) return labels.every((label) => /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/i.test(label))
  const last = labels.length - 1
  return labels.every((part, at) => part !== '' && Number(part) < 256 ** (at < last ? 1 : 4 - last))
}

function readHostPortOrOff(value: unknown): Read<HostPort | undefined> {
  if (keywordOf(value) === 'off') return { value: undefined }
  const read = readHostPort(typeof value === 'string' ? value : '')
  return 'needed' in read ? { needed: 'expected HOST:PORT, such as 127.0.0.1:8090, or off' } : read
}

/** Turns a predicate into a parser that returns valid text unchanged. */
function where(isValid: (text: string) => boolean): (text: string) => string | undefined {
  return (text) => (isValid(text) ? text : undefined)
}

/** Normalizes an origin to the form that browsers send: lowercase, without a trailing slash. */
function readOrigin(text: string): string | undefined {
  if (text === '*') return text
  if (!/^[a-z][a-z0-9+.-]*:\/\/[^/?#@]+\/?$/i.test(text) || !URL.canParse(text)) return undefined
  const { origin, protocol, host } = new URL(text)
  // URL gives `null` as the origin for schemes such as that of browser extensions.
  return origin === 'null' ? `${protocol}//${host}` : origin
}

function isAddressOrRange(text: string): boolean {
  const [address = '', prefix = '0', ...rest] = text.split('/')
  const prefixMax = isIP(address) === 6 ? 128 : 32
  return rest.length === 0 && isIP(address) !== 0 && /^\d{1,3}$/.test(prefix) && Number(prefix) <= prefixMax
}

/** Splits text into multiaddrs. They never contain whitespace, so any that an email client wrapped are rejoined. */
function addressesIn(text: string): readonly string[] {
  return text.split(/[,;]|\s+(?=\S?\/(?:ip[46]|dns[46]?|dnsaddr)\/)/).map((part) => part.replace(/\s+/g, ''))
}

/** A list of strings: a YAML sequence, or values separated by commas, semicolons or whitespace. */
function textList(rule: {
  form: string
  needed: string
  /** Returns the value in canonical form; undefined if it is invalid. */
  read: (text: string) => string | undefined
  split?: (text: string) => readonly string[]
  /** Maximum number of entries. */
  max?: number
}): OptionType<readonly string[]> {
  const { split = (text) => text.split(/[,;\s]+/) } = rule
  const check = (texts: readonly unknown[]): Read<readonly string[]> => {
    const value: string[] = []
    for (const text of texts) {
      // Ignore an empty `-` item.
      if (text === null) continue
      if (typeof text !== 'string') return { needed: rule.needed, wrong: text }
      for (const part of split(text).map(plainValue)) {
        const plain = withoutPunctuation(part)
        if (plain === '') continue
        const read = rule.read(part) ?? rule.read(plain)
        if (read === undefined) return { needed: rule.needed, wrong: part }
        if (value.length === rule.max)
          return { needed: `at most ${rule.max} entries are allowed`, wrong: part }
        value.push(read)
      }
    }
    return { value }
  }
  return {
    form: rule.form,
    fromYaml: (value) => check(Array.isArray(value) ? value : [value]),
    fromText: (text) => check([text]),
    toYaml: (value) => value,
    isList: true,
  }
}

/** Removes punctuation around a pasted value: brackets, quotation marks, a dash or bullet, a full stop. */
function withoutPunctuation(text: string): string {
  return text.replace(/^[<([{"'“„‘•–—-]+|[>)\]}"'”“’.–—-]+$/g, '')
}
