// Turns the text in the search box into suggestions, and decides what Enter opens.
import { encodeMessage } from '../../core/codec/index.ts'
import { shortId, shortName, visibleName } from './names.ts'
import type { Route } from './routes.ts'
import { timeOf, timeText } from './times.ts'

/** A search that needs requests to the node. */
export type Lookup =
  | { readonly kind: 'hash'; readonly hash: string }
  | { readonly kind: 'abbreviation'; readonly start: string; readonly end: string }
  | { readonly kind: 'position'; readonly height: number; readonly index: number }
  | { readonly kind: 'time'; readonly time: number }
  | { readonly kind: 'namespace'; readonly text: string }
  | { readonly kind: 'text'; readonly text: string }

export type Target = Route | Lookup

/** A partial match is opened only once it is certain that there is no exact one. */
export type Candidate = Target & { readonly isPartial?: boolean | undefined }

export interface Suggestion {
  readonly group: 'Block' | 'Message' | 'Namespace' | 'Validator' | 'Trie key' | 'Time' | 'View' | 'Search'
  readonly title: string
  readonly target: Target
  /** Whether the text is only a part of its name, or differs in case. */
  readonly isPartial?: boolean
}

export interface SearchContext {
  readonly validators: readonly { readonly index: number; readonly name: string; readonly peerId?: string }[]
  readonly namespaces: readonly string[]
  /** The messages that the page has shown, with their previews, newest first. */
  readonly messages: readonly { readonly id: string; readonly text: string }[]
  /** The ids that the page has shown, by their abbreviations. */
  readonly ids?: ReadonlyMap<string, string>
  readonly finalHeight: number
}

const views = [
  'overview',
  'blocks',
  'namespaces',
  'validators',
  'pool',
  'node',
  'send',
  'compare',
  'verification',
] as const
const matchesMax = 5
const ellipsis = /…|\.{3}/
/** A height with or without group separators, and perhaps an index. */
const positionPattern = /^(?:#|block )?(\d{1,3}(?:[\s,.’'_]\d{2,3})*[\s,.’'_]\d{3}|\d{1,15})(?:\/(\d{1,9}))?$/

/** Suggestions, most likely first; none for empty input. */
export function suggestionsFor(typed: string, context: SearchContext): readonly Suggestion[] {
  const text = typed.trim()
  if (text === '') return []
  const named = matchesOf(text, context)
  return [
    ...readingsOf(text, context),
    ...named.filter(({ isPartial }) => !isPartial),
    ...named.filter(({ isPartial }) => isPartial),
    {
      group: 'Search',
      title: 'Namespace or message with exactly this text',
      target: { kind: 'text', text: typed },
    },
  ]
}

/** What Enter tries in turn if no suggestion is selected. The page knows only some namespaces and messages, so it asks the
 *  node for an exact match before it settles for a partial one. */
export function targetsFor(typed: string, context: SearchContext): readonly Candidate[] {
  const rankOf = ({ group, target, isPartial }: Suggestion): number => {
    if (isPartial) return 5
    // Without an ellipsis, the start of an id may also be a number, or a message in hex.
    if ('kind' in target && target.kind === 'abbreviation' && !ellipsis.test(typed)) return 4
    if ('kind' in target && target.kind === 'text') return 3
    // Anybody can name a namespace, but that must not hide a block, an id or a pattern.
    const isPattern = group === 'Namespace' && 'view' in target && target.view === 'namespaces'
    return group === 'Block' || group === 'Search' || isPattern ? 0 : 2
  }
  const suggestions = suggestionsFor(typed, context)
  if (suggestions.length === 0) return []
  const ranked = suggestions
    .filter(({ group }) => group !== 'Trie key')
    .map((each): [number, Candidate] => [rankOf(each), { ...each.target, isPartial: each.isPartial }])
  ranked.push([1, { kind: 'namespace', text: typed }])
  return ranked.toSorted(([a], [b]) => a - b).map(([, target]) => target)
}

/** What the text means by its form alone. */
function readingsOf(text: string, { finalHeight, ids }: SearchContext): readonly Suggestion[] {
  const lower = text.toLowerCase()
  const readings: Suggestion[] = []
  const add = (group: Suggestion['group'], title: string, target: Target) =>
    readings.push({ group, title, target })
  const [, digits, index] = positionPattern.exec(lower) ?? []
  const height = Number(digits?.replaceAll(/\D/g, ''))
  if (height <= finalHeight) {
    if (index === undefined) add('Block', `Block ${height}`, { view: 'block', height })
    else add('Message', `Block ${height}, index ${index}`, { kind: 'position', height, index: Number(index) })
  }
  const hash = /^(?:0x)?([0-9a-f]{64})$/.exec(ids?.get(lower.replace('...', '…')) ?? lower)?.[1]
  const [, start, end = ''] = /^(?:0x)?([0-9a-f]{8,63})(?:(?:…|\.{3})([0-9a-f]*))?$/.exec(lower) ?? []
  if (hash !== undefined) {
    add('Search', 'Message or block with this id', { kind: 'hash', hash })
    add('Trie key', 'Prove presence or absence', { view: 'key', key: hash })
  } else if (start !== undefined)
    add('Search', 'Message or block with such an id', { kind: 'abbreviation', start, end })
  const time = timeOf(text)
  if (time !== undefined) add('Time', `First block after ${timeText(time)}`, { kind: 'time', time })
  if (text.endsWith('*'))
    add('Namespace', `All that match ${visibleName(text)}`, { view: 'namespaces', prefix: text.slice(0, -1) })
  return readings
}

/** What the page knows by a name that contains the text. */
function matchesOf(text: string, context: SearchContext): readonly Suggestion[] {
  const lower = text.toLowerCase()
  /** @param names the title, and other spellings. */
  const match = (group: Suggestion['group'], target: Route, ...names: [string, ...string[]]): Suggestion[] =>
    names.some((name) => name.toLowerCase().includes(lower))
      ? [{ group, title: names[0], target, isPartial: !names.includes(text) }]
      : []
  const best = (all: readonly Suggestion[]) =>
    all.toSorted((a, b) => Number(a.isPartial) - Number(b.isPartial)).slice(0, matchesMax)
  const namespaces = context.namespaces
    .toSorted((a, b) => a.length - b.length)
    .flatMap((namespace) =>
      match(
        'Namespace',
        { view: 'namespace', namespace },
        visibleName(namespace),
        namespace,
        shortName(namespace),
      ),
    )
  const pages = views
    .filter((view) => view.startsWith(lower))
    .flatMap((view) => match('View', { view }, view.charAt(0).toUpperCase() + view.slice(1), view))
  const validators = context.validators.flatMap(({ index, name, peerId = '' }) => {
    const aliases = [`validator ${index}`, peerId, shortId(peerId)].filter(
      (alias) => alias.toLowerCase() === lower,
    )
    return match(
      'Validator',
      { view: 'validators' },
      visibleName(name || `Validator ${index}`),
      name,
      ...aliases,
    )
  })
  const messages = context.messages.flatMap(({ id, text }) => match('Message', { view: 'message', id }, text))
  return [...best(namespaces), ...pages, ...validators, ...best(messages)]
}

/** The encoding of a message with this data and timestamp 0. Its hash is the message id. */
export function encodingOf(data: Uint8Array, namespace?: string): Uint8Array {
  return encodeMessage({ data, timestamp: 0, ...(namespace === undefined ? {} : { namespace }) })
}
