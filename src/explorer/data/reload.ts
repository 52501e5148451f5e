// Reloads the page when its node has restarted. The node may now have another chain, an earlier state of the same chain, or
// a new version of the explorer, and a reload is the one way to drop everything that was learned before.

export interface Draft {
  readonly text: string
  readonly namespace: string
}

/** What survives such a reload. */
interface Kept {
  /** The message that the user is writing. */
  draft?: Draft | undefined
  /** The last message that the node may have accepted. A repeat takes its timestamp, which makes it the same message. */
  unconfirmed?: (Draft & { readonly timestamp: number }) | undefined
  /** The latest block that the page has verified. */
  tip?: { readonly genesisHash: string | undefined; readonly height: number; readonly id: string }
}

export const kept: Kept = history.state ?? {}
export const tipBeforeReload = kept.tip
// A reload by the user starts afresh.
history.replaceState(null, '')

let isReloading = false
const firstSeen = new Map<string, unknown>()

/** Reloads the page if a fact differs from its first value. */
export async function reloadIfChanged(fact: string, value: unknown): Promise<void> {
  if (!firstSeen.has(fact)) firstSeen.set(fact, value)
  if (firstSeen.get(fact) !== value) await reloadPage()
}

/** The promise never settles, so that no caller mixes a new response with the old state. */
export async function reloadPage(): Promise<void> {
  history.replaceState(kept, '')
  // A second call would restart a slow reload.
  if (!isReloading) location.reload()
  isReloading = true
  await new Promise(() => undefined)
}
