// The directories of test/data, which are stored as JSON.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type TestScope, tempDir } from './scope.ts'

/** Returns a temporary directory with these files. @param files contents by path, in base64. */
export function unpackFiles(scope: TestScope, files: Readonly<Record<string, string>>): string {
  const directory = tempDir(scope)
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true })
    writeFileSync(join(directory, path), content, { encoding: 'base64', mode: 0o600 })
  }
  return directory
}
