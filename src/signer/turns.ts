// Decides which of several nodes is served first. The signing record alone decides what may be signed. But if two nodes
// of one validator took turns at random, the validator's commitments would come now from one pool and now from the other.
// So one node is first. The requests of others wait a moment: usually the first one asks for the same meanwhile, and
// everybody gets that signature. If the first node does not ask, the other takes its place.

/** Longest wait of a request behind a first node that is connected and does not ask. Longer than the first view of a
 *  height: otherwise a node that stands by would give up views that a busy first one is about to finish. */
export const patienceMs = 3_000

export class Turns<Node extends object> {
  readonly #patienceMs: number
  readonly #schedule: (delayMs: number, action: () => void) => () => void
  #first: Node | undefined
  readonly #waiting = new Set<() => void>()
  /** In the order in which they came. */
  readonly #connected = new Set<Node>()
  readonly #gone = new WeakSet<Node>()

  /** @param options.schedule runs an action later, and returns what cancels it. By default the process's own timers. */
  constructor(
    options: {
      readonly patienceMs?: number
      readonly schedule?: (delayMs: number, action: () => void) => () => void
    } = {},
  ) {
    this.#patienceMs = options.patienceMs ?? patienceMs
    this.#schedule = options.schedule ?? timer
  }

  isFirst(node: Node): boolean {
    return this.#first === node
  }

  /** Whether another node is first. While none is, the one that came first stands for it. */
  isBehindAnother(node: Node): boolean {
    const [oldest = node] = this.#connected
    return (this.#first ?? oldest) !== node
  }

  /** Call when a node has connected. It stands behind those that were there, also on a chain where nothing is to be signed. */
  arrive(node: Node): void {
    if (this.#gone.has(node)) return
    this.#connected.add(node)
    const [oldest] = this.#connected
    this.#first ??= oldest
  }

  /** Resolves when the request may be tried: at once for the first node, and for answers that are known already.
   *  @param isOpen whether the record has neither signed nor refused it yet.
   *  @returns false if the node disconnected while it waited. Its request is then not signed, because perhaps no other
   *  node has the data. */
  async turnOf(node: Node, isOpen: () => boolean): Promise<boolean> {
    if (this.#first !== undefined && this.#first !== node && isOpen()) await this.#wait(node, isOpen)
    if (this.#gone.has(node)) return false
    if (this.#first !== node && isOpen()) {
      this.#first = node
      this.settle()
    }
    return true
  }

  /** Call when something was signed: others may have waited for the same. */
  settle(): void {
    for (const look of [...this.#waiting]) look()
  }

  /** Call when a node's connection ended. The next one that asks is first. */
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
        this.#waiting.delete(look)
        resolve()
      }
      const look = () => {
        if (this.#first === undefined || this.#first === node || !isOpen()) end()
      }
      const cancel = this.#schedule(this.#patienceMs, end)
      this.#waiting.add(look)
    })
  }
}

function timer(delayMs: number, action: () => void): () => void {
  const timeout = setTimeout(action, delayMs)
  return () => clearTimeout(timeout)
}
