// Lets quick test files share a process. Node's runner starts one for each file, and loading and warming up the same sources
// again takes longer than most files' tests.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

const groupFiles = 16

/** Signs of a file that needs a process of its own. */
const needsOwnProcess = [
  // It changes or measures the whole process.
  /globalThis\.\w+ =|process\.(env\.\w+ =|chdir|emit|on|exit|memoryUsage)|node:v8|\/fuzz\.ts/,
  // Its hooks would run for the tests of other files too.
  /^(before|beforeEach|afterEach|mock)\b/m,
  // The runner could end the others' tests before this file has named its own.
  /^[a-z].*\bawait /m,
]

/** Returns the files to give to the runner. Those that import a group are written into `folder`. */
export function inGroups(files, folder) {
  const alone = files.filter((file) => {
    const text = readFileSync(file, 'utf8')
    return needsOwnProcess.some((sign) => sign.test(text))
  })
  const imports = files
    .filter((file) => !alone.includes(file))
    .map((file) => `import ${JSON.stringify(pathToFileURL(file).href)}\n`)
  const groups = []
  while (imports.length > 0) {
    const path = join(folder, `group-${groups.length}.mjs`)
    writeFileSync(path, imports.splice(0, groupFiles).join(''))
    groups.push(path)
  }
  return [...groups, ...alone]
}
