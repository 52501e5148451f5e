// Loads a node's configuration from, in increasing precedence: defaults, guards.yaml and config.yaml in the home, DISEQ_*
// environment variables and flags. Values are validated against the table in options.ts, and errors name the option and
// its source.
import { isAbsolute, join } from 'node:path'
import { type Document, type ErrorCode, LineCounter, parseDocument } from 'yaml'
import type { FaultModel } from '../../core/types/index.ts'
import { isClosedGenesis } from './closed.ts'
import { guardOptions, type GuardSources } from './guard-rules.ts'
import { HomeError } from './home-error.ts'
import { homePaths } from './home-paths.ts'
import type { Read } from './option-types.ts'
import {
  environmentNameOf,
  flagNameOf,
  type NodeConfig,
  type OptionKey,
  optionKeys,
  optionOf,
} from './options.ts'
import { passphraseNames } from './passphrase.ts'
import { suggestion } from '../../util/spelling.ts'
import { isThere, plainValue, readTextFile } from './text.ts'

/** Kubernetes and Docker links inject the addresses of any service named `diseq` or `diseq-*` as variables. These are
 *  their name suffixes and value formats. Both must match, so that a misspelled option is still refused. */
const serviceForms: readonly (readonly [RegExp, RegExp])[] = [
  [/_SERVICE_HOST$/, /^[0-9a-fA-F.:]+$/],
  [/_SERVICE_PORT(_[A-Z0-9_]+)?$/, /^\d{1,5}$/],
  [/_PORT$/, /^(tcp|udp|sctp):\/\//],
  [/_PORT_\d+_(TCP|UDP|SCTP)(_START|_END)?$/, /^(tcp|udp|sctp):\/\//],
  [/_PORT_\d+_(TCP|UDP|SCTP)_PROTO$/, /^(tcp|udp|sctp)$/],
  [/_PORT_\d+_(TCP|UDP|SCTP)_PORT(_START|_END)?$/, /^\d{1,5}$/],
  [/_PORT_\d+_(TCP|UDP|SCTP)_ADDR$/, /^[0-9a-fA-F.:]+$/],
  // Docker links only: both containers' names, and the linked container's environment.
  [/_NAME$/, /^\/[\w.-]+\/[\w.-]+$/],
  [/^DISEQ(_[A-Z0-9_]+)?_ENV_\w+$/, /^/],
]

export { formatHostPort, type HostPort } from './option-types.ts'
export {
  environmentNameOf,
  flagNameOf,
  type NodeConfig,
  type OptionKey,
  optionKeys,
  optionOf,
} from './options.ts'

/** Operator-friendly replacements for some of the YAML library's error messages. */
const yamlFaults: Partial<Record<ErrorCode, string>> = {
  MULTIPLE_DOCS: 'unexpected second YAML document',
}

/** Options whose default leaves the node open. An empty value for one of these is an error, instead of meaning the
 *  default. */
const guards: readonly OptionKey[] = [
  'closed',
  'permissioned',
  'requireAccounts',
  'accountsFile',
  'keepGuards',
]

/** DISEQ_* variables that are not node options: those of client commands, and the passphrase. */
const otherEnvironmentNames: readonly string[] = [
  ...['HOME', 'NODE', 'TOKEN', 'TOKEN_FILE', 'CLIENT_CERT', 'CLIENT_KEY'].map((name) => `DISEQ_${name}`),
  ...passphraseNames,
]

/** Unparsed option values from command-line flags. */
export type Flags = Partial<Record<OptionKey, string>>
const yamlForm = 'expected "option: value" lines, and "- value" for each list item'

type Environment = Readonly<Record<string, string | undefined>>
type Values = Partial<Record<OptionKey, unknown>>

interface Sources {
  readonly home: string
  readonly flags?: Flags
  readonly env: Environment
}

/** A node's configuration, and the options that each source sets. */
export interface Settings extends GuardSources {
  readonly config: NodeConfig
  readonly layers: Readonly<Record<'file' | 'environment' | 'flags', Partial<NodeConfig>>>
}

/** Loads the configuration of the node at `home`. Both files are optional.
 *  @throws HomeError 'wrong-config', naming the option, its source and the allowed values. */
export function loadConfig(sources: Sources): NodeConfig {
  return loadSettings(sources).config
}

/** @throws as `loadConfig` */
export function loadSettings({ home, flags = {}, env }: Sources): Settings {
  const layers = { environment: readEnvironment(env), flags: readFlags(flags) }
  return reloadSettings(home, layers as Settings['layers'])
}

/** Reads the home's files again, and keeps the variables and flags. @throws as `loadConfig` */
export function reloadSettings(
  home: string,
  { environment, flags }: Pick<Settings['layers'], 'environment' | 'flags'>,
): Settings {
  const paths = homePaths(home)
  const text = isThere(paths.config) ? readTextFile(paths.config) : undefined
  const file = text === undefined ? {} : readConfigFile(text, paths.config)
  // An empty file is refused, because a full disk or a mistaken `>` may have wiped the settings of a permissioned node.
  if (text?.trim() === '' && (flags.permissioned ?? environment.permissioned) === undefined)
    throw new HomeError(
      'wrong-config',
      `${paths.config}: the file is empty; restore it, or delete it to use the defaults`,
    )
  const chosen = { ...file, ...environment, ...flags }
  const recorded: Partial<NodeConfig> =
    chosen.keepGuards !== 'off' && isThere(paths.guards)
      ? { keepGuards: 'on', ...readConfigFile(readTextFile(paths.guards), paths.guards) }
      : {}
  const kept = isThere(paths.hadAccounts) ? { ...recorded, requireAccounts: 'on' as const } : recorded
  const isClosedChain = chosen.closed === undefined && isClosedGenesis(paths.genesis)
  const decided = guardOptions({ chosen, kept }, isClosedChain)
  // The denylists of all sources are merged instead of overriding each other, so that none can readmit a denied peer.
  const denylist = [...new Set([file, environment, flags].flatMap((layer) => layer.denylist ?? []))]
  return {
    config: checkTogether({ ...defaultConfig(), ...kept, ...chosen, ...decided, denylist }),
    chosen,
    kept,
    layers: { file, environment, flags },
  }
}

/** The flag, environment variable or file that sets an option, for error messages; undefined if the option has its
 *  default. */
export function sourceOf({ layers, kept }: Settings, key: OptionKey): string | undefined {
  if (key in layers.flags) return flagNameOf(key)
  if (key in layers.environment) return environmentNameOf(key)
  if (key in layers.file) return 'config.yaml'
  return key in kept ? 'guards.yaml' : undefined
}

export function accountsPathOf(home: string, { accountsFile }: Pick<NodeConfig, 'accountsFile'>): string {
  return isAbsolute(accountsFile) ? accountsFile : join(home, accountsFile)
}

/** @throws HomeError if an option does not apply to the chain's fault model. */
export function checkFaultModel({ blockIntervalMs }: NodeConfig, faultModel: FaultModel): void {
  if (faultModel !== 'synchronous' || (blockIntervalMs ?? 0) === 0) return
  throw new HomeError(
    'wrong-config',
    `blockIntervalMs: must be 0 in the synchronous fault model, whose timing is fixed, got ${blockIntervalMs}`,
  )
}

export function defaultConfig(): NodeConfig {
  return Object.fromEntries(optionKeys.map((key) => [key, optionOf(key).default])) as NodeConfig
}

/** Parses the options set in a config file. @param path for errors. @throws HomeError 'wrong-config'. */
export function readConfigFile(text: string, path: string): Partial<NodeConfig> {
  const lines = new LineCounter()
  // Text pasted from web pages and chats may contain Unicode spaces, which YAML does not treat as whitespace. No
  // option value contains one.
  const source = withQuotes(text.replace(/\p{Zs}/gu, ' '))
  const document = parseDocument(source, {
    lineCounter: lines,
    strict: true,
    uniqueKeys: true,
  })
  const error = document.errors[0]
  if (error !== undefined) {
    const line = error.linePos?.[0].line ?? 1
    const fault =
      error.code === 'DUPLICATE_KEY'
        ? `duplicate option ${/\w+/.exec(source.slice(error.pos[0]))}; keep one, with all entries if it is a list: [A, B]`
        : `${yamlFaults[error.code] ?? firstLine(error.message)}; ${yamlForm}`
    throw new HomeError('wrong-config', `${path}, line ${line}: ${fault}`)
  }
  const content = contentOf(document, path)
  if (content === null || content === undefined) return {}
  if (typeof content !== 'object' || Array.isArray(content)) {
    throw new HomeError('wrong-config', `${path}: ${yamlForm}`)
  }
  const values: Values = {}
  for (const [name, value] of Object.entries(content)) {
    const key = keyNamed(name)
    if (key === undefined) throw unknownOption(`${path}: ${name}`, name, optionKeys)
    // `bootstrap:` with only commented lines below it sets nothing.
    if (value === null && !guards.includes(key)) continue
    const given = typeof value === 'string' ? plainValue(value) : value
    values[key] = valueFrom(optionOf(key).type.fromYaml(given), given, `${path}: ${name}`)
  }
  return values as Partial<NodeConfig>
}

/** Quotes values that YAML would not parse as strings (`[::]:8080` and `*`), and strips Markdown code fences. */
function withQuotes(text: string): string {
  return text
    .replace(/^ *```.*$/gm, '')
    .replace(/^( *(?:- +|\w+ *: +))(\*(?::\d+)?|\[[\da-f:.]+\]:\d+)(?= *(?: #.*)?$)/gim, '$1"$2"')
}

/** @throws HomeError for an unresolved alias, which the library detects only at this stage. */
function contentOf(document: Document, path: string): unknown {
  try {
    return document.toJS()
  } catch (error) {
    throw new HomeError('wrong-config', `${path}: ${firstLine((error as Error).message)}; ${yamlForm}`)
  }
}

function readEnvironment(env: Environment): Values {
  const names = new Map(optionKeys.map((key) => [environmentNameOf(key), key]))
  const values: Values = {}
  for (const [name, text] of Object.entries(env)) {
    if (!name.startsWith('DISEQ_') || otherEnvironmentNames.includes(name) || text === undefined) continue
    const key = names.get(name)
    if (key === undefined) {
      if (isServiceVariable(name, text)) continue
      throw unknownOption(`environment variable ${name}`, name, [...names.keys(), ...otherEnvironmentNames])
    }
    // An empty variable, as from `DISEQ_HTTP=${HTTP:-}` in a Compose file, counts as unset. For a list option it means
    // an empty list.
    if (plainValue(text) === '' && optionOf(key).type.isList !== true) continue
    values[key] = fromText(key, text, `environment variable ${name}`)
  }
  return values
}

function readFlags(flags: Flags): Values {
  const values: Values = {}
  for (const key of optionKeys) {
    const text = flags[key]
    if (text !== undefined) values[key] = fromText(key, text, flagNameOf(key))
  }
  return values
}

function fromText(key: OptionKey, text: string, source: string): unknown {
  const given = plainValue(text)
  return valueFrom(optionOf(key).type.fromText(given), given, source)
}

function valueFrom(read: Read<unknown>, given: unknown, source: string): unknown {
  if ('value' in read) return read.value
  const wrong = JSON.stringify('wrong' in read ? read.wrong : given)
  throw new HomeError('wrong-config', `${source}: ${read.needed}, got ${wrong}`)
}

function keyNamed(name: string): OptionKey | undefined {
  return optionKeys.find((key) => key === name)
}

function unknownOption(source: string, name: string, known: readonly string[]): HomeError {
  return new HomeError('wrong-config', `${source}: unknown option${suggestion(name, known)}`)
}

/** Validates constraints between options. */
function checkTogether(config: NodeConfig): NodeConfig {
  if (config.viewTimeoutCapMs < config.viewTimeoutMs) {
    const { viewTimeoutCapMs, viewTimeoutMs } = config
    throw new HomeError(
      'wrong-config',
      `viewTimeoutCapMs (${viewTimeoutCapMs}) must be at least viewTimeoutMs (${viewTimeoutMs})`,
    )
  }
  // An inbox contract on Ethereum needs attestations of consecutive blocks. A node cannot know how far each inbox has
  // got, so any block that it pruned might be the next one needed.
  if (config.attest === 'on' && config.history !== 'all')
    throw new HomeError(
      'wrong-config',
      'attest: on needs history: all, because pruning would strand an inbox on Ethereum for good; set "history: all", or "attest: blocks" if no inbox depends on this validator',
    )
  return config
}

function firstLine(text: string): string {
  return (text.split('\n')[0] ?? '').replace(/ at line \d+, column \d+:?$/, '')
}

/** Whether a variable was injected by Kubernetes service discovery or a Docker link. */
function isServiceVariable(name: string, value: string): boolean {
  return serviceForms.some(([ending, form]) => ending.test(name) && form.test(value))
}
