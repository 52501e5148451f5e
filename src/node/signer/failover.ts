// Active/standby failover among a validator's nodes. The signing record
// prevents double-signing without any help from this file. But if two nodes alternated at random, the validator's pool
// commitments would switch between two different mempools. So one node is active, and a standby's requests wait
// briefly. Usually the active node requests the same statement in the meantime, and both nodes get that signature. If
// the active node stays silent, the standby becomes active.

/** Failover timeout: how long a standby's request waits for an active node that is connected but silent. The timeout is
 *  longer than a height's first view, so that a standby cannot take over and vote to nullify a view that a slow active
 *  node is about to finish. */
export const failoverDelayMs = 3_000

export class Failover<Node extends object> {
  readonly #failoverDelayMs: number
  readonly #schedule: (delayMs: number, action: () => void) => () => void
  #first: Node | undefined
  readonly #waiting = new Set<() => void>()
  /** In connection order. */
  readonly #connected = new Set<Node>()
  readonly #gone = new WeakSet<Node>()

  /** @param options.schedule runs an action later and returns a cancel function. Defaults to `setTimeout`. */
  constructor(
    options: {
      readonly failoverDelayMs?: number
      readonly schedule?: (delayMs: number, action: () => void) => () => void
    } = {},
  ) {
    this.#failoverDelayMs = options.failoverDelayMs ?? failoverDelayMs
    this.#schedule = options.schedule ?? timer
  }

  isFirst(node: Node): boolean {
    return this.#first === node
  }

  /** Whether a node other than `node` is active. While no node is active, the longest-connected node counts as
   *  active. */
  isBehindAnother(node: Node): boolean {
    const [oldest = node] = this.#connected
    return (this.#first ?? oldest) !== node
  }

  /** Call when a node has connected. The node ranks behind those already connected, even on an idle chain. */
  arrive(node: Node): void {
    if (this.#gone.has(node)) return
    this.#connected.add(node)
    const [oldest] = this.#connected
    this.#first ??= oldest
  }

  /** Resolves when the request may proceed. Only an undecided request from a standby node has to wait.
   *  @param isOpen whether the request is undecided: the signing record has neither signed nor refused it.
   *  @returns false if the node disconnected while waiting. Its request is then not signed, because the other nodes may
   *  lack the data that the signature would refer to. */
  async turnOf(node: Node, isOpen: () => boolean): Promise<boolean> {
    if (this.#first !== undefined && this.#first !== node && isOpen()) await this.#wait(node, isOpen)
    if (this.#gone.has(node)) return false
    if (this.#first !== node && isOpen()) {
      this.#first = node
      this.settle()
    }
    return true
  }

  /** Call after signing: other nodes may be waiting for the same signature. */
  settle(): void {
    for (const poll of [...this.#waiting]) poll()
  }

  /** Call when a node disconnects. If it was active, the next node to make a request takes over. */
  leave(node: Node): void {
    this.#gone.add(node)
    this.#connected.delete(node)
    if (this.#first !== node) return
    this.#first = undefined
    this.settle()
  }

  #wait(node: Node, isOpen: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const end = () => {
        cancel()
        this.#waiting.delete(poll)
        resolve()
      }
      const poll = () => {
        if (this.#first === undefined || this.#first === node || !isOpen()) end()
      }
      const cancel = this.#schedule(this.#failoverDelayMs, end)
      this.#waiting.add(poll)
    })
  }
}

function timer(delayMs: number, action: () => void): () => void {
  const timeout = setTimeout(action, delayMs)
  return () => clearTimeout(timeout)
}
