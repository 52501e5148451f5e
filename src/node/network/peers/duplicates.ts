// Detects two processes that use one peer id, such as a node and a copy started from its stolen backup (protocol C8).
// Two addresses do not show that, and neither do two connections, because those of a crashed process stay open for a
// while. So the connections must announce different process names, and then both must answer pings.
import type { PeerId } from '../../../core/types/index.ts'

/** An open connection whose peer has identified itself. */
export interface IdentifiedLink {
  readonly process: string | undefined
  readonly host: string
  /** Pings the peer, and resolves with whether it answered before the connection closed. If a ping is already pending,
   *  this waits for that one instead of sending another. */
  ping(): Promise<boolean>
}

interface Finding {
  readonly links: readonly IdentifiedLink[]
  /** When both processes were last connected. */
  atMs: number
}

/** How long a finding is still reported after both processes were last connected. They may keep displacing each
 *  other's connections, and monitoring must also notice a duplicate that connected only briefly. */
const rememberedMs = 10 * 60_000

export class Duplicates {
  readonly #isWatched: (peer: PeerId) => boolean
  readonly #now: () => number
  /** By connection id. */
  readonly #links = new Map<PeerId, Map<string, IdentifiedLink>>()
  readonly #findings = new Map<PeerId, Finding>()

  /** @param isWatched which peers to check. Outsiders are not checked, because they could raise the alarm at will.
   *  @param now a monotonic clock, in milliseconds. */
  constructor(isWatched: (peer: PeerId) => boolean, now: () => number) {
    this.#isWatched = isWatched
    this.#now = now
  }

  get found(): { readonly peer: PeerId; readonly hosts: readonly string[] }[] {
    for (const [peer, finding] of this.#findings) {
      this.#refresh(peer)
      if (!this.#isWatched(peer) || this.#now() - finding.atMs >= rememberedMs) this.#findings.delete(peer)
    }
    return [...this.#findings].map(([peer, { links }]) => ({
      peer,
      hosts: [...new Set(links.map(({ host }) => host))].sort(),
    }))
  }

  onIdentified(peer: PeerId, connectionId: string, link: IdentifiedLink): void {
    const links = this.#links.get(peer) ?? new Map<string, IdentifiedLink>()
    if (links.has(connectionId)) return
    this.#links.set(peer, links.set(connectionId, link))
    if (!this.#isWatched(peer)) return
    for (const other of links.values())
      if (other.process !== link.process) void this.#probe(peer, [other, link])
  }

  onClosed(peer: PeerId, connectionId: string): void {
    this.#refresh(peer)
    const links = this.#links.get(peer)
    if (links?.delete(connectionId) && links.size === 0) this.#links.delete(peer)
  }

  async #probe(peer: PeerId, links: readonly IdentifiedLink[]): Promise<void> {
    // Each connection is pinged twice, because the first answer may have been sent just before its process died.
    const answers = await Promise.all(links.map(async (link) => (await link.ping()) && link.ping()))
    if (answers.every(Boolean)) this.#findings.set(peer, { links, atMs: this.#now() })
  }

  #refresh(peer: PeerId): void {
    const finding = this.#findings.get(peer)
    const open = [...(this.#links.get(peer)?.values() ?? [])].map((link) => link.process)
    if (finding?.links.every((link) => open.includes(link.process))) finding.atMs = this.#now()
  }
}
