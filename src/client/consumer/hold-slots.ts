// A browser has six HTTP/1.1 connections to a node for all its tabs, and a held request occupies one. So only four
// consumers hold requests at a time, and the others poll. Browsers use HTTP/2, which has no such limit, only with TLS.

const slotCount = 4

interface Page {
  readonly document?: { readonly hidden: boolean }
  readonly navigator?: {
    readonly locks?: {
      request<T>(name: string, options: { ifAvailable: true }, use: (lock: unknown) => Promise<T>): Promise<T>
    }
  }
}

/** Runs `read`, and tells it whether the node may hold its request. */
export async function withHoldSlot<T>(node: string, read: (mayHold: boolean) => Promise<T>): Promise<T> {
  const { document } = globalThis as Page
  if (document === undefined || !node.startsWith('http:')) return read(true)
  const locks = (globalThis as Page).navigator?.locks
  // A page that is not a secure context cannot count the other tabs.
  if (locks === undefined) return read(!document.hidden)
  for (let slot = 0; slot < slotCount; slot++) {
    let reading: Promise<T> | undefined
    const use = async (lock: unknown) => {
      if (lock !== null) reading = read(true)
      await reading
    }
    // A sandboxed frame is refused locks, and polls. The error of `read` is passed on below.
    await locks
      .request(`diseq hold ${slot} ${new URL(node).host}`, { ifAvailable: true }, use)
      .catch(() => undefined)
    if (reading !== undefined) return reading
  }
  return read(false)
}
