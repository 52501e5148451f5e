// The reader's list of senders. It is stored in the browser, for each chain, and never sent to the node.
import { computed, signal } from '@preact/signals'
import { parseSenders, type Senders } from '../../client/index.ts'
import { decodeText } from '../../codec/index.ts'
import { readPreference, writePreference } from '../preferences.ts'
import { genesis } from './feed.ts'

/** What the reader loaded or removed since the page was opened. */
const changed = signal<{ readonly senders?: Senders } | undefined>(undefined)
const preference = computed(() => `senders ${genesis.value?.hash}`)

export const senders = computed((): Senders | undefined => {
  if (changed.value !== undefined) return changed.value.senders
  const stored = parseSenders(readPreference(preference.value) ?? '')
  return stored.ok ? stored.value : undefined
})

/** Replaces the list with a file's, and returns a sentence if something went wrong. */
export function loadSenders(file: Uint8Array): string | undefined {
  const text = decodeText(file)
  if (!text.ok) return `Not loaded: ${text.reason}.`
  const parsed = parseSenders(text.value)
  if (!parsed.ok) return `Not loaded: ${parsed.reason}.`
  // If the new list cannot be stored, the old one must not return after a reload.
  removeSenders()
  changed.value = { senders: parsed.value }
  writePreference(preference.value, text.value)
  if (readPreference(preference.value) === undefined)
    return 'The browser refused to store this list, so it lasts only until the page is reloaded.'
  return undefined
}

export function removeSenders(): void {
  changed.value = {}
  writePreference(preference.value, undefined)
}
