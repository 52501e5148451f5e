// Detects two processes that use one peer id, such as a node and its stolen backup (protocol C8). Addresses prove
// nothing, and the connections of a crashed process linger. So two connections must name different processes, and both
// must answer after that is known.
import type { PeerId } from '../../../core/types/index.ts'

/** An open connection whose peer has identified itself. */
export interface IdentifiedLink {
  readonly process: string | undefined
  readonly host: string
  /** Resolves with false if the connection closes first. It may share the answer to a pending ping. */
  ping(): Promise<boolean>
}

interface Finding {
  readonly links: readonly IdentifiedLink[]
  /** When both processes were last connected. */
  atMs: number
}

/** The two processes displace each other's connections, and a brief visit must reach the monitoring too. */
const rememberedMs = 10 * 60_000

export class Duplicates {
  readonly #isWatched: (peer: PeerId) => boolean
  readonly #now: () => number
  /** By connection id. */
  readonly #links = new Map<PeerId, Map<string, IdentifiedLink>>()
  readonly #findings = new Map<PeerId, Finding>()

  /** @param isWatched false for outsiders, who could otherwise raise an alarm at will.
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
    // The first answer may have been under way when its process died.
    const answers = await Promise.all(links.map(async (link) => (await link.ping()) && link.ping()))
    if (answers.every(Boolean)) this.#findings.set(peer, { links, atMs: this.#now() })
  }

  #refresh(peer: PeerId): void {
    const finding = this.#findings.get(peer)
    const open = [...(this.#links.get(peer)?.values() ?? [])].map((link) => link.process)
    if (finding?.links.every((link) => open.includes(link.process))) finding.atMs = this.#now()
  }
}
