// Locates the package's version and the built explorer. package.json is three levels up, in both src/ and dist/.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

let version: string | undefined

/** The version of the running code. It is read once, because an upgrade may replace the file under a running node. */
export function softwareVersion(): string {
  const file = new URL('../../../package.json', import.meta.url)
  version ??= (JSON.parse(readFileSync(file, 'utf8')) as { version: string }).version
  return version
}

/** Directory of the built explorer (`readPage`). */
export function pageFolder(): string {
  return fileURLToPath(new URL('../../../dist/explorer', import.meta.url))
}
