// User preferences in localStorage. If the browser blocks storage, a preference lasts until the page is reloaded.

export function readPreference(name: string): string | undefined {
  try {
    return localStorage.getItem(name) ?? undefined
  } catch {
    return undefined
  }
}

/** @param value undefined removes the preference. */
export function writePreference(name: string, value: string | undefined): void {
  try {
    if (value === undefined) localStorage.removeItem(name)
    else localStorage.setItem(name, value)
  } catch {
    // The caller also holds the value in memory.
  }
}
