// The options of `connect`, and how they become those of `client` and `light`.
import { type NodeAddress, parseNode, prefixOf, withoutCredentials } from '../transport/credentials.ts'
import { type OptionNames, only, requireKnownOptions } from '../transport/option-names.ts'
import { parseTokenFile } from '../transport/token-file.ts'
import type { MessageSender } from '../signing/signing.ts'
import type { TokenSource } from '../transport/rotating-token.ts'
import { parseSenders, type Senders } from '../signing/senders.ts'
import { parseSenderKey } from '../signing/key-files.ts'
import { decodeText } from '../../core/codec/index.ts'
import type { FollowerOptions } from '../consumer/index.ts'
import { followerOptionNames } from '../consumer/options.ts'
import { type Trust, trustCheckpoint, trustGenesis } from '../../proofs/index.ts'
import { originalJson } from '../../util/json.ts'
import { warnOnce } from '../../util/warn-once.ts'
import { isRegularFile, type Path, readFile, readText, reloading } from './files.ts'

export interface ConnectOptions extends Omit<FollowerOptions, 'nodes' | 'trust'> {
  /** One or more nodes: each a URL, which may contain `user:password@`, or `{ url, token }`. */
  readonly nodes: readonly NodeAddress[] | string
  /** The network's genesis file, from a source other than these nodes. Without it, `genesis` or `trust`, a connection can
   *  only send and wait. */
  readonly genesisFile?: string | URL | undefined
  /** That file's content, as text, bytes or parsed JSON. */
  readonly genesis?: string | Uint8Array | object | undefined
  /** The result of `trustGenesis` or `trustCheckpoint`. */
  readonly trust?: Trust | undefined
  /** A file from `diseq checkpoint`: a later block to trust. */
  readonly checkpointFile?: string | URL | undefined
  /** That file's content. */
  readonly checkpoint?: string | Uint8Array | object | undefined
  /** A file with one token, or with a line `URL TOKEN` for each node. It is reread before each request. */
  readonly tokenFile?: string | URL | undefined
  /** The token of the only node, or a function that returns the present one. */
  readonly token?: string | TokenSource | undefined
  /** A file from `diseq sender-key`, with which `sign` signs. `send` never signs by itself. */
  readonly keyFile?: string | URL | undefined
  /** Instead of that file: the result of `senderOfKey`, or a key in WebCrypto or a vault. */
  readonly sender?: MessageSender | undefined
}

export interface Settings {
  readonly options: Omit<FollowerOptions, 'trust'>
  readonly trust: Trust | undefined
  readonly sender: MessageSender | undefined
}

const optionNames: OptionNames<ConnectOptions> = {
  ...followerOptionNames,
  genesisFile: true,
  genesis: true,
  checkpointFile: true,
  checkpoint: true,
  tokenFile: true,
  token: true,
  keyFile: true,
  sender: true,
}

/** @throws TypeError, RangeError, or the error of reading a file. */
export function settingsOf(given: ConnectOptions): Settings {
  requireKnownOptions('connect', given, optionNames)
  requireAtMostOne(given, ['genesisFile', 'genesis', 'trust'])
  requireAtMostOne(given, ['checkpointFile', 'checkpoint'])
  requireAtMostOne(given, ['tokenFile', 'token'])
  requireAtMostOne(given, ['keyFile', 'sender'])
  const { trust: _, ...options } = only(given, followerOptionNames)
  return {
    options: { ...options, nodes: nodesOf(given) },
    trust: withCheckpoint(genesisOf(given), given),
    sender: senderOf(given),
  }
}

/** @throws TypeError */
export function requireAtMostOne<T>(options: T, names: readonly (keyof T & string)[]): void {
  const [first, second] = names.filter((name) => options[name] !== undefined)
  if (second !== undefined) throw new TypeError(`${first}: pass either this option or ${second}`)
}

/** @throws TypeError */
export function requireTrust(trust: Trust | undefined, user: string): Trust {
  if (trust !== undefined) return trust
  throw new TypeError(`${user} needs the genesis file: pass genesisFile, genesis or trust to connect`)
}

function genesisOf({ genesisFile, genesis, trust }: ConnectOptions): Trust | undefined {
  if (trust !== undefined && trust?.genesis === undefined)
    throw new TypeError('trust: expected the value in the result of trustGenesis')
  const content = genesisFile === undefined ? genesis : readText('genesisFile', genesisFile)
  if (content === undefined) return trust
  const decoded = trustGenesis(asSent(content))
  if (decoded.ok) return decoded.value
  if (genesisFile !== undefined) throw new RangeError(`genesisFile ${genesisFile}: ${decoded.reason}`)
  const isPath = typeof content === 'string' && !content.includes('{')
  throw new RangeError(
    `genesis: ${isPath ? "expected the file's content; for a path, use genesisFile" : decoded.reason}`,
  )
}

function withCheckpoint(
  trust: Trust | undefined,
  { checkpointFile, checkpoint }: ConnectOptions,
): Trust | undefined {
  const content = checkpointFile === undefined ? checkpoint : readText('checkpointFile', checkpointFile)
  if (content === undefined) return trust
  const name = checkpointFile === undefined ? 'checkpoint' : `checkpointFile ${checkpointFile}`
  const verdict = trustCheckpoint({ trust: requireTrust(trust, 'a checkpoint'), checkpoint: asSent(content) })
  if (verdict.ok) return verdict.trust
  const why =
    verdict.reason === 'other-chain'
      ? 'it belongs to another chain'
      : 'expected the output of "diseq checkpoint"'
  throw new RangeError(`${name}: ${why}`)
}

/** Undoes what email and chat do to a file, as the commands do. */
function asSent(content: string | Uint8Array | object): string | object {
  if (typeof content === 'string') return originalJson(content)
  const text = content instanceof Uint8Array ? decodeText(content) : undefined
  return text?.ok ? originalJson(text.value) : content
}

function senderOf({ keyFile, sender }: ConnectOptions): MessageSender | undefined {
  if (keyFile === undefined) return sender
  const key = parseSenderKey(readFile('keyFile', keyFile))
  if (key.ok) return key.value
  throw new RangeError(`keyFile ${keyFile} ${key.reason}: expected a file from "diseq sender-key"`)
}

/** The option `sendersFile`. @throws RangeError, or the error of reading the file. */
export function sendersIn(path: Path): () => Senders {
  const parse = (text: string) => {
    const senders = parseSenders(text)
    if (senders.ok) return senders.value
    throw new RangeError(`sendersFile ${path}: ${senders.reason}`)
  }
  return reloading(path, () => readText('sendersFile', path), parse)
}

function nodesOf({ nodes: given, tokenFile, token }: ConnectOptions): readonly NodeAddress[] {
  const nodes = typeof given === 'string' ? [given] : given
  // The client names what is wrong with any other value.
  if (!Array.isArray(nodes) || (tokenFile === undefined && !token)) return nodes
  const prefixes = new Set(nodes.map((node) => prefixOf(parseNode(node).url)))
  // Every node that receives a token can use it at the others.
  if (token && prefixes.size > 1)
    throw new TypeError('token: with several nodes, give each its own, as { url, token }')
  const sourceOf = tokenFile === undefined ? () => token : tokensIn(tokenFile, prefixes)
  return nodes.map((node: NodeAddress) => {
    const { url, authorization } = parseNode(node)
    const own = sourceOf(prefixOf(url))
    if (own === undefined) return node
    if (authorization !== undefined) throw new TypeError(`${url}: it already has a token or a password`)
    return { url, token: own }
  })
}

/** @returns the source of a node's token, by the prefix of its URL. */
function tokensIn(path: Path, prefixes: ReadonlySet<string>): (prefix: string) => TokenSource | undefined {
  const read = () => {
    const tokens = parseTokenFile(readText('tokenFile', path))
    if (!tokens.ok) throw new RangeError(`tokenFile ${path}${tokens.reason}`)
    if (tokens.value.has('') && prefixes.size > 1 && [...prefixes].some((each) => !tokens.value.has(each)))
      throw new RangeError(`tokenFile ${path}: with several nodes, each token needs a line "URL TOKEN"`)
    return (prefix: string) => tokens.value.get(prefix) ?? tokens.value.get('')
  }
  let tokenOf = read()
  const isRereadable = isRegularFile('tokenFile', path)
  return (prefix) => {
    if (tokenOf(prefix) === undefined)
      return void warnOnce(`${path} has no token for ${withoutCredentials(prefix)}`)
    return () => {
      try {
        if (isRereadable) tokenOf = read()
      } catch {
        // The file is being replaced.
      }
      return tokenOf(prefix)
    }
  }
}
