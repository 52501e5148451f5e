// The credentials of a command. They are taken from its URLs, options and environment before it runs, and attached by
// the process's fetch, so that no command ever holds a secret that it could print.
import { statSync } from 'node:fs'
import { type Command, Option } from 'commander'
import {
  type NodeAddress,
  type ParsedNode,
  parseNode,
  prefixOf,
  withCredentials,
  withoutCredentials,
} from '../client/transport/credentials.ts'
import { FailureReports } from '../client/transport/reports.ts'
import { parseTokenFile } from '../client/transport/token-file.ts'
import { homePaths } from '../state/home/home-paths.ts'
import { isThere, plainValue, readFile, readTextFile } from '../state/home/text.ts'
import { UsageError } from './errors.ts'
import { shellWord } from './format.ts'
import type { Terminal } from './terminal.ts'

interface Options {
  readonly node?: string | readonly string[]
  readonly upstream?: readonly string[]
  readonly tokenFile?: string
  readonly clientCert?: string
  readonly clientKey?: string
}

/** By URL prefix. */
const known = new Map<string, ParsedNode>()
/** The nodes without credentials, which must not get those of a node whose URL is a prefix of theirs. */
const anonymous = new Map<string, ParsedNode>()
/** For the tokens that come from files, by URL prefix. */
const tokenReaders = new Map<string, () => string>()
let commandCount = 0
/** The process's own fetch and the one below the credentials; undefined until there are any. */
let fetches: { readonly original: typeof fetch; transport: typeof fetch } | undefined

/** Keeps a node's credentials for this command's requests, and returns its URL without them. @throws UsageError */
export function takeCredentials(node: NodeAddress): string {
  let parsed: ParsedNode
  try {
    parsed = parseNode(node)
  } catch (error) {
    throw new UsageError((error as Error).message)
  }
  const nodes = parsed.authorization === undefined ? anonymous : known
  nodes.set(prefixOf(parsed.url), parsed)
  if (known.size > 0) replaceFetch()
  return parsed.url
}

/** Like `takeCredentials`, for a token from a file. @param reread gives the file's present token, or throws.
 *  @throws UsageError */
function takeToken(url: string, first: string, reread: () => string | undefined): void {
  takeCredentials({ url, token: first })
  let latest = first
  const token = () => {
    try {
      latest = reread() || latest
    } catch {
      // The file is being replaced.
    }
    return latest
  }
  tokenReaders.set(prefixOf(url), token)
  takeCredentials({ url, token })
}

/** Uses the token that a running node with accounts has left in its home, if this user may read it. The node makes a
 *  new one at each start, which is sent only if the node still has the same address. */
export function takeTokenOfHome(home: string, url: string): void {
  const paths = homePaths(home)
  const addressOf = () => (isThere(paths.address) ? readTextFile(paths.address) : undefined)
  const read = () => readTextFile(paths.token)
  try {
    const address = addressOf()
    takeToken(url, read(), () => (addressOf() === address ? read() : undefined))
  } catch {
    // The node will say whether it needs one.
  }
}

/** The home's token may only read, and a node refuses with it what it allows an anonymous writer. */
export function needsAccount(command: Command): boolean {
  return isSending(command) || ['open', 'account'].includes(command.name())
}

/** Whether it is `diseq send` or `diseq import`, as opposed to `diseq signing import`. */
export function isSending(command: Command): boolean {
  return ['send', 'import'].includes(command.name()) && !command.parent?.parent
}

/** The Authorization header for a node, for requests that bypass fetch. */
export function authorizationOf(url: string): string | undefined {
  const token = tokenReaders.get(prefixOf(url))?.()
  const { authorization } = token === undefined ? (known.get(prefixOf(url)) ?? {}) : parseNode({ url, token })
  return typeof authorization === 'string' ? authorization : undefined
}

/** Call before a command, and call the result after it. Commands that overlap in one process share credentials. */
export function keepCredentials(): () => void {
  commandCount += 1
  return () => {
    if (--commandCount > 0) return
    known.clear()
    anonymous.clear()
    tokenReaders.clear()
    if (fetches !== undefined) globalThis.fetch = fetches.original
    fetches = undefined
  }
}

function replaceFetch(transport?: typeof fetch): void {
  fetches ??= { original: fetch, transport: fetch }
  fetches.transport = transport ?? fetches.transport
  const nodes = [...known.values(), ...anonymous.values()]
  globalThis.fetch = withCredentials(fetches.transport, nodes, new FailureReports(undefined))
}

/** Adds the options for credentials to every command below `parent` that calls nodes. */
export function addCredentialOptions(parent: Command): void {
  for (const command of parent.commands) {
    addCredentialOptions(command)
    if (!command.options.some(({ flags }) => /^--(node|upstream) <url/.test(flags))) continue
    const add = (flags: string, variable: string, description: string) =>
      command.addOption(new Option(flags, description).env(variable))
    add('--token-file <file>', 'DISEQ_TOKEN_FILE', 'lines of "URL TOKEN"; or set DISEQ_TOKEN for one node')
    add('--client-cert <file>', 'DISEQ_CLIENT_CERT', 'a TLS client certificate, in PEM format')
    add('--client-key <file>', 'DISEQ_CLIENT_KEY', "its key (default: in the certificate's file)")
  }
}

/** Loads the credentials that a command's options and environment name.
 *  @param fallback the node of a command that was given none. @throws UsageError */
export async function loadCredentials(
  command: Command,
  terminal: Pick<Terminal, 'env' | 'note'>,
  fallback: () => string,
): Promise<void> {
  if (!command.options.some(({ long }) => long === '--token-file')) return
  const { node, upstream, tokenFile, clientCert, clientKey } = command.opts<Options>()
  const isOptional = ['bench', 'dump'].includes(command.name())
  const urls = [upstream ?? node ?? (isOptional ? [] : fallback())].flat()
  // Other users of this machine can read the command line.
  if (known.size > 0) process.title = `diseq ${command.name()}`
  const tokens = tokenFile === undefined ? new Map<string, string>() : readTokenFile(tokenFile)
  const single = tokens.get('') ?? plainValue(terminal.env.DISEQ_TOKEN ?? '')
  // In these commands, the last `--node` used to override the others. It is the first of `urls`.
  const isOverriding = ['attest', 'block', 'checkpoint', 'message', 'proof'].includes(command.name())
  const receivers = new Set((isOverriding ? urls.slice(0, 1) : urls).map(prefixOf))
  for (const [prefix, url] of new Map(urls.map((url) => [prefixOf(url), url]))) {
    const token = tokens.get(prefix) ?? (receivers.has(prefix) ? single : '')
    // Every node that receives a token can use it at the others.
    if (token !== '' && !tokens.has(prefix) && receivers.size > 1)
      throw new UsageError(`${url}: with several nodes, each token needs a line "URL TOKEN" in --token-file`)
    if (token !== '' && known.has(prefix))
      throw new UsageError(`${url}: pass either a token or a password, not both`)
    // A pipe can be read only once.
    if (tokenFile === undefined || known.has(prefix) || !statSync(tokenFile).isFile())
      takeCredentials({ url, token })
    else
      takeToken(url, token, () => {
        const now = readTokenFile(tokenFile)
        return now.get(prefix) ?? (receivers.size === 1 && receivers.has(prefix) ? now.get('') : undefined)
      })
  }
  noteUnusedTokens({ tokenFile, tokens, urls }, terminal)
  if (clientCert !== undefined) replaceFetch(await certificateFetch(clientCert, clientKey ?? clientCert))
  else if (clientKey !== undefined) throw new UsageError('--client-key requires --client-cert')
}

/** A node that gets no token says only that it has none. The cause may be a line for another name of the same host. */
function noteUnusedTokens(
  {
    tokenFile,
    tokens,
    urls,
  }: {
    readonly tokenFile: string | undefined
    readonly tokens: ReadonlyMap<string, string>
    readonly urls: readonly string[]
  },
  terminal: Pick<Terminal, 'env' | 'note'>,
): void {
  if (tokenFile === undefined) return
  const used = new Set(urls.map(prefixOf))
  const [unused] = [...tokens.keys()].filter((prefix) => prefix !== '' && !used.has(prefix))
  const bare = urls.filter((url) => authorizationOf(url) === undefined)
  if (unused !== undefined && bare.length > 0)
    terminal.note(
      `Note: ${tokenFile} has no token for ${bare.join(', ')}; its token for ${withoutCredentials(unused)} is not used.`,
    )
  const variable = plainValue(terminal.env.DISEQ_TOKEN ?? '')
  if (
    variable !== '' &&
    (tokens.has('') || [...used].every((prefix) => tokens.has(prefix))) &&
    ![...tokens.values()].includes(variable)
  )
    terminal.note(`Note: DISEQ_TOKEN is not used, because ${tokenFile} has a token.`)
}

/** @throws UsageError */
function readTokenFile(path: string): ReadonlyMap<string, string> {
  const tokens = parseTokenFile(readTextFile(path))
  if (!tokens.ok) throw new UsageError(`${path}${tokens.reason}`)
  return tokens.value
}

async function certificateFetch(certFile: string, keyFile: string): Promise<typeof fetch> {
  const { fetchWithCertificate } = await import('../client/tls/index.ts')
  const pem = { cert: readFile(certFile), key: readFile(keyFile) }
  try {
    return fetchWithCertificate(pem)
  } catch {
    const files = certFile === keyFile ? certFile : `${certFile} and ${keyFile}`
    throw new UsageError(
      `${files}: expected a certificate and its unencrypted key (--client-key), in PEM format`,
    )
  }
}

/** Removes credentials from an error that quotes the arguments, as the parser's errors do. */
export function withoutSecrets(text: string, args: readonly (string | undefined)[]): string {
  const values = args.flatMap((arg = '') => arg.replace(/^--[\w-]+=/, ''))
  return values
    .filter((value) => /^[^@/]*:.*@|diseq_/s.test(value))
    .reduce((rest, value) => {
      const shown = () => withoutCredentials(value)
      return rest.replaceAll(value, shown).replaceAll(shellWord(value), shown)
    }, text)
}
