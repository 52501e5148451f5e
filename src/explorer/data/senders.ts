// The reader's list of senders. It is stored in the browser, for each chain, and never sent to the node.
import { computed, signal } from '@preact/signals'
import { parseSendersWith, type Senders } from '../../client/signing/senders.ts'
import { decodeText } from '../../core/codec/index.ts'
import { readPreference, writePreference } from '../preferences.ts'
import { genesis } from './feed.ts'
import { verify } from './verifier.ts'

/** What the reader loaded or removed since the page was opened. */
const changed = signal<{ readonly senders?: Senders } | undefined>(undefined)
const preference = computed(() => `senders ${genesis.value?.hash}`)

export const senders = computed(() => (changed.value ?? storedList()).senders)

// Another tab may revoke a key. An event without a key means that all storage was cleared.
addEventListener('storage', ({ key }) => {
  if (key === null || key === preference.value) changed.value = storedList()
})

function storedList(): { readonly senders?: Senders } {
  // Its keys were checked when it was loaded.
  const stored = parseSendersWith(readPreference(preference.value) ?? '', () => true)
  return stored.ok ? { senders: stored.value } : {}
}

/** Replaces the list with a file's, and returns a sentence if something went wrong. */
export async function loadSenders(file: Uint8Array): Promise<string | undefined> {
  const text = decodeText(file)
  if (!text.ok) return `Not loaded: ${text.reason}.`
  // Only the worker has the curve, which would add 7 KB to the page.
  const keys = new Set<string>()
  parseSendersWith(text.value, (key) => keys.add(key).has(key))
  const { invalid } = await verify({ kind: 'keys', keys: [...keys] })
  const parsed = parseSendersWith(text.value, (key) => !invalid.has(key))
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
