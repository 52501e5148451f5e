// Finds out whether a file system can sync a directory. Nothing is imported from Node, so the library also loads elsewhere.

interface FileSystem {
  openSync(path: string, flags: 'r'): number
  fsyncSync(descriptor: number): void
  closeSync(descriptor: number): void
}

/** Tries it on the directory of this file, whose path must be absolute. */
export function canSyncDirectoryOf(file: string): boolean {
  const { process } = globalThis as { process?: { getBuiltinModule?(name: string): unknown } }
  const files = process?.getBuiltinModule?.('node:fs') as FileSystem | undefined
  if (files === undefined) return false
  let descriptor: number | undefined
  try {
    descriptor = files.openSync(file.slice(0, file.lastIndexOf('/') + 1), 'r')
    files.fsyncSync(descriptor)
    return true
  } catch {
    return false
  } finally {
    if (descriptor !== undefined) files.closeSync(descriptor)
  }
}
