// Turns the text in the search box into suggestions.
import { encodeMessage } from '../../codec/index.ts'
import { visibleName } from './names.ts'
import type { Route } from './routes.ts'

/** A search that needs requests to the node. */
export type Lookup =
  | { readonly kind: 'hash'; readonly hash: string }
  | { readonly kind: 'time'; readonly time: number }
  | { readonly kind: 'text'; readonly text: string }

export interface Suggestion {
  readonly group: 'Block' | 'Message' | 'Namespace' | 'Validator' | 'Trie key' | 'Time' | 'View' | 'Search'
  readonly title: string
  readonly target: Route | Lookup
}

export interface SearchContext {
  readonly validators: readonly { readonly index: number; readonly name: string }[]
  readonly namespaces: readonly string[]
  /** The latest messages, with their previews. */
  readonly messages: readonly { readonly id: string; readonly text: string }[]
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

/** Suggestions, most likely first; none for empty input. */
export function suggestionsFor(typed: string, context: SearchContext): readonly Suggestion[] {
  const text = typed.trim()
  if (text === '') return []
  const lower = text.toLowerCase()
  const suggestions: Suggestion[] = []
  const add = (group: Suggestion['group'], title: string, target: Suggestion['target']) =>
    suggestions.push({ group, title, target })
  const matches = (name: string) => name.toLowerCase().includes(lower)
  const height = Number(/^#?(\d{1,3}(?:[ ,.’'_]\d{3})+|\d{1,15})$/.exec(text)?.[1]?.replaceAll(/\D/g, ''))
  if (height <= context.finalHeight) add('Block', `Block ${height}`, { view: 'block', height })
  const hash = /^(?:0x)?([0-9a-f]{64})$/.exec(lower)?.[1]
  if (hash !== undefined) {
    add('Search', 'Message or block with this id', { kind: 'hash', hash })
    add('Trie key', 'Prove presence or absence', { view: 'key', key: hash })
  }
  const time = timeOf(text)
  if (time !== undefined)
    add('Time', `First block after ${new Date(time).toLocaleString()}`, { kind: 'time', time })
  const namespaces = context.namespaces.filter(matches).toSorted((a, b) => a.length - b.length)
  for (const namespace of namespaces.slice(0, matchesMax))
    add('Namespace', visibleName(namespace), { view: 'namespace', namespace })
  if (text.endsWith('*'))
    add('Namespace', `All that match ${visibleName(text)}`, { view: 'namespaces', prefix: text.slice(0, -1) })
  for (const view of views)
    if (view.startsWith(lower)) add('View', view.charAt(0).toUpperCase() + view.slice(1), { view })
  for (const { index, name } of context.validators)
    if (matches(name) || lower === `validator ${index}`)
      add('Validator', visibleName(name || `Validator ${index}`), { view: 'validators' })
  for (const { id, text } of context.messages.filter(({ text }) => matches(text)).slice(0, matchesMax))
    add('Message', text, { view: 'message', id })
  add('Search', 'Namespace or message with exactly this text', { kind: 'text', text: typed })
  return suggestions
}

/** The encoding of a message with this data and timestamp 0. Its hash is the message id. */
export function encodingOf(data: Uint8Array, namespace?: string): Uint8Array {
  return encodeMessage({ data, timestamp: 0, ...(namespace === undefined ? {} : { namespace }) })
}

/** Parses an ISO date, or a time of day as today. Returns Unix milliseconds. */
function timeOf(text: string): number | undefined {
  const today = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/.exec(text)
  if (today !== null) {
    const [, hours, minutes, seconds = '0'] = today
    return new Date().setHours(Number(hours), Number(minutes), Number(seconds), 0)
  }
  if (!/^\d{4}-\d\d-\d\d([ T]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)?)?$/.test(text)) return undefined
  const time = Date.parse(text)
  return Number.isNaN(time) ? undefined : time
}
