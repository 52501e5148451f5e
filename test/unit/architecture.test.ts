// Checks the imports between modules against the tables in imports.md. If a new import breaks them, first ask
// whether the code is in the right module, then whether the table should change.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

const source = fileURLToPath(new URL('../../src', import.meta.url))
const architecture = readFileSync(new URL('../../docs/internals/architecture.md', import.meta.url), 'utf8')
const tables = readFileSync(new URL('imports.md', import.meta.url), 'utf8')

const modules = rowsOf('module').flatMap(([module]) => codesIn(module))
const core = modules.filter((module) => module.startsWith('core/'))
/** Allowed imports of each module besides itself, `core/types` and `util`: a module with its index and entries,
 *  `module/folder` for entries in that folder only, or `module/file` for one entry. */
const allowed: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  rowsOf('module').map(([module, , imports = '']) => [
    codesIn(module)[0],
    [...(imports.includes('the core') ? core : []), ...codesIn(imports)],
  ]),
)
/** Files and folders of the layered modules, in levels. Each imports only levels above its own, and files of one folder
 *  import each other. So `pool` and `peers` know nothing of one another; replica.ts connects them. */
const layers = { 'node/replica': levelsOf('files'), client: levelsOf("the client's files") }
/** Modules that are entered file by file, so that a command loads only the files it uses: all of `node/process` includes libp2p
 *  and LevelDB. */
const openModules = new Set(['util', 'state/home', 'state/membership', 'node/check', 'node/process'])
/** Entries of a module besides its index.ts: parts for browsers, threads and verifiers, which do not need the rest. */
const entries: Readonly<Record<string, RegExp>> = {
  'node/api':
    /^(budget\/(client|long-work|read-budget|write-budget|write-queue)|client-address|compact-request|idle-time|node-views|page-guard|pieces|staleness|waiting)\.ts$/,
  client:
    /^(client|writing\/options|transport\/.*|json\/(outgoing|paths|replies)|reading\/(attesting|latest|period-end|read-client|stream-options)|signing\/.*|verifying\/(block-details|fetch-proof|known-sets)|(connect|consumer|sqlite)\/index|connect\/files|consumer\/(content|cursor|delivery|heights|options|pages|until|whole-blocks))\.ts$/,
  'client/sealed': /^(announcement|bidding|scheme|seal|tally)\.ts$/,
  'core/consensus': /^synchronous\/later-heights\.ts$/,
  'core/crypto': /^((native|portable)\/(index|hash|hex)|portable\/ethereum|domain)\.ts$/,
  'core/trie': /^(verify|stored-trie)\.ts$/,
  'core/sequencing': /^(eras|evidence|header|history|merkle|merkle-tree|order|roots|spans)\.ts$/,
  proofs: /^(anchor|attach-sets|hashes|json|make|positions|refusal-messages|runs|selection|trust)\.ts$/,
  'node/network': /^(inbound|frames\/verify|peers\/(access|confirmation)|requests\/endpoints)\.ts$/,
  'node/replica': /^validator-sets\.ts$/,
  'state/storage': /^(pages\/page-reader|errors|owner-reads|whole-file)\.ts$/,
  'cli/systemd': /^environment-file\.ts$/,
}
/** Interfaces are declared by the module that needs them. */
const portFiles = /^ports\.ts$/
/** Code for browsers, with everything that it imports. */
const portable =
  /^(util|proofs|explorer)\/|^client\/(?!(testing|tls)\/)|^core\/((types|codec|quorum|crypto\/portable)\/|(crypto\/(index|domain)|trie\/verify|sequencing\/(evidence|merkle|roots|spans))\.ts$)/

interface Import {
  readonly from: string
  /** The import's text. */
  readonly specifier: string
  /** Imported path under src, for an import of our own. */
  readonly target: string | undefined
  readonly isTypeOnly: boolean
}

const files = readdirSync(source, { recursive: true, encoding: 'utf8' })
  .map((path) => path.replaceAll('\\', '/'))
  .filter((path) => /\.tsx?$/.test(path) && !path.endsWith('.d.ts'))
const importsByFile = new Map(files.map((path) => [path, importsOf(path)]))
const imports = [...importsByFile.values()].flat()

/** Exports of `src/` without a user in another file. It may only fall. `isAbandoned` is one of them: scripts/run.mjs
 *  has it from the build. */
const unusedExportsMax = 133
/** Names that other files import from each file, or pass on, by path under src. */
const usedNames = namesUsed(['src', 'test', 'bench', 'scripts', 'examples'])

test('no module imports what the table does not allow it', () => {
  const wrong = imports.filter((each) => each.target !== undefined && !isAllowed(each, each.target))
  assert.deepEqual(wrong.map(describeImport), [])
})

test('every module is in the table', () => {
  assert.deepEqual(
    files.filter((path) => moduleOf(path) === ''),
    [],
  )
})

test('each folder of src/ imports only those above it on the map', () => {
  const map = readFileSync(join(source, 'README.md'), 'utf8')
  const folders = [...map.matchAll(/^\| `([\w.]+)\/?` +\|/gm)].map(([, folder = '']) => folder)
  assert.deepEqual([...folders, 'README.md'].sort(), readdirSync(source).sort())
  const levelOf = (path: string) => folders.indexOf(path.split('/')[0] ?? '')
  const wrong = imports.filter(({ from, target }) => target !== undefined && levelOf(target) > levelOf(from))
  assert.deepEqual(wrong.map(describeImport), [])
})

for (const [module, levels] of Object.entries(layers))
  test(`files of ${module} import only what stands above them`, () => {
    const levelOf = (path: string) =>
      levels.findIndex((names) => names.includes(relative(module, path).split('/')[0] ?? ''))
    const wrong = imports.filter(({ from, target }) => {
      if (moduleOf(from) !== module || target === undefined || moduleOf(target) !== module) return false
      const isTogether = dirname(from) === dirname(target) && dirname(from) !== module
      return !isTogether && levelOf(target) >= levelOf(from)
    })
    assert.deepEqual(wrong.map(describeImport), [])
    const unplaced = files.filter((path) => moduleOf(path) === module && levelOf(path) === -1)
    assert.deepEqual(unplaced, [])
  })

test('modules are entered by their index or a documented entry', () => {
  const wrong = imports.filter(({ from, target }) => {
    if (target === undefined || moduleOf(from) === moduleOf(target) || openModules.has(moduleOf(target)))
      return false
    const file = target.slice(moduleOf(target).length + 1)
    return file !== 'index.ts' && !portFiles.test(file) && entries[moduleOf(target)]?.test(file) !== true
  })
  assert.deepEqual(wrong.map(describeImport), [])
})

test('files of a module import their siblings, never their own index', () => {
  const wrong = imports.filter(({ from, target }) => target === `${moduleOf(from)}/index.ts`)
  assert.deepEqual(wrong.map(describeImport), [])
})

test('no files import each other in a circle, for types neither', () => {
  const done = new Set<string>()
  assert.deepEqual(
    files.map((path) => circleFrom(path, [], done)).find((circle) => circle.length > 0) ?? [],
    [],
  )
})

test('each function on the documented path of a message is in its file', () => {
  const rows = [...architecture.matchAll(/^\| \d+ \| (?:`([^`]+)`)? *\| `([^`]+)` \|/gm)]
  assert.ok(rows.length > 0)
  let file = ''
  const wrong = rows.flatMap(([, named, name = '']) => {
    file = named ?? file
    const text = files.includes(file) ? readFileSync(join(source, file), 'utf8') : ''
    const definition = new RegExp(`^(export )?( {2,4})?(async )?(function )?${name}(: )?\\(`, 'm')
    return definition.test(text) ? [] : [`${file} has no ${name}`]
  })
  assert.deepEqual(wrong, [])
})

test('code for browsers imports nothing of Node, directly or indirectly', () => {
  const wrong = files.filter((path) => portable.test(path)).flatMap((path) => wayToNode(path, new Set()))
  assert.deepEqual(wrong, [])
})

test('the consensus core imports no package and nothing of Node but assert', () => {
  const wrong = imports.filter(
    ({ from, target, specifier }) =>
      moduleOf(from) === 'core/consensus' && target === undefined && !specifier.startsWith('node:assert'),
  )
  assert.deepEqual(wrong.map(describeImport), [])
})

test('only the core’s step, its state, inputs and outputs name the synchronous model', () => {
  const mayName = /^core\/consensus\/(synchronous\/.*|(step|state|input|output)\.ts)$/
  // Names of its rules end in `s`.
  const names = /synchron|\b[A-Z]\d+s\b/
  const wrong = files.filter(
    (path) =>
      moduleOf(path) === 'core/consensus' &&
      !mayName.test(path) &&
      names.test(readFileSync(join(source, path), 'utf8')),
  )
  assert.deepEqual(wrong, [])
})

test('exports have a user in another file', () => {
  const unused = files.flatMap((path) => {
    const used = usedNames.get(path)
    return exportsOf(path).flatMap((name) => (used?.has(name) ? [] : [`${path}: ${name}`]))
  })
  // Lower the number when you remove some.
  assert.ok(unused.length <= unusedExportsMax, `${unused.length} exports have none:\n${unused.join('\n')}`)
})

/** Cells of the rows of a table, by the title of its first column. */
function rowsOf(title: string): string[][] {
  const lines = tables.split('\n')
  const from = lines.findIndex((line) => line.startsWith(`| ${title} |`)) + 2
  const rows = lines.slice(from, lines.indexOf('', from))
  assert.ok(from > 1 && rows.length > 0, `there is no table of each ${title}`)
  return rows.map((row) => row.slice(2, -2).split(' | '))
}

function levelsOf(title: string): string[][] {
  return rowsOf(title).map(([names]) => codesIn(names).map((name) => name.replace(/\/$/, '')))
}

function codesIn(text = ''): string[] {
  return [...text.matchAll(/`([^`]+)`/g)].map(([, code = '']) => code)
}

function isAllowed({ from, isTypeOnly }: Import, target: string): boolean {
  const [module, wanted] = [moduleOf(from), moduleOf(target)]
  if (module === wanted || wanted === 'core/types' || wanted === 'util') return true
  // Modules implement the ports that others declare.
  if (isTypeOnly && portFiles.test(target.slice(wanted.length + 1))) return true
  const list = allowed[module] ?? []
  return list.includes(wanted) || list.includes(dirname(target)) || list.includes(target.replace(/\.ts$/, ''))
}

/** The files of a circle that imports lead to from `path`; empty if there is none.
 *  @param done files known to lead to none. */
function circleFrom(path: string, way: readonly string[], done: Set<string>): readonly string[] {
  if (done.has(path)) return []
  if (way.includes(path)) return [...way.slice(way.indexOf(path)), path]
  for (const { target } of importsByFile.get(path) ?? []) {
    const circle = target === undefined ? [] : circleFrom(target, [...way, path], done)
    if (circle.length > 0) return circle
  }
  done.add(path)
  return []
}

/** Chain of imports from `path` to a builtin of Node; empty if there is none. */
function wayToNode(path: string, seen: Set<string>): string[] {
  if (seen.has(path)) return []
  seen.add(path)
  for (const { specifier, target, isTypeOnly } of importsByFile.get(path) ?? []) {
    if (isTypeOnly) continue
    if (specifier.startsWith('node:')) return [`${path} imports ${specifier}`]
    const way = target === undefined ? [] : wayToNode(target, seen)
    if (way.length > 0) return [`${path} imports ${way[0]}`]
  }
  return []
}

function importsOf(path: string): Import[] {
  const text = readFileSync(join(source, path), 'utf8').replace(/^\s*\/\/.*$/gm, '')
  const forms =
    /^\s*(?:import|export)\s+(type\s)?(?:[^'"();]*?\sfrom\s+)?'([^']+)'|\bimport\(\s*'([^']+)'\s*\)/gm
  return [...text.matchAll(forms)].map(([, type, fixed, dynamic]) => {
    const specifier = fixed ?? dynamic ?? ''
    const isOwn = specifier.startsWith('.')
    const target = isOwn
      ? relative(source, join(source, dirname(path), specifier)).replaceAll('\\', '/')
      : undefined
    return { from: path, specifier, target, isTypeOnly: type !== undefined }
  })
}

/** Names that a file declares and exports. */
function exportsOf(path: string): string[] {
  const declaration =
    /^export (?:declare )?(?:abstract )?(?:async )?(?:function\*?|class|const|let|interface|type) (\w+)/gm
  return [...readFileSync(join(source, path), 'utf8').matchAll(declaration)].map(([, name = '']) => name)
}

function namesUsed(folders: readonly string[]): Map<string, Set<string>> {
  const used = new Map<string, Set<string>>()
  const root = dirname(source)
  const oneName = /\(await import\(('[^']+')\)\)\.(\w+)/g
  const lists =
    /(?:^(?:import|export)(?: type)?|\bconst|let)\s+\{([^}]*)\}\s*(?:from|= (?:\(?await )?import\()\s*'(\.[^']+)'/gm
  for (const folder of folders)
    for (const entry of readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })) {
      if (!/\.(tsx?|mjs)$/.test(entry) || entry.includes('node_modules')) continue
      const path = join(root, folder, entry)
      const text = readFileSync(path, 'utf8').replace(oneName, 'const { $2 } = await import($1)')
      for (const [, names = '', specifier = ''] of text.matchAll(lists)) {
        const target = relative(source, join(dirname(path), specifier)).replaceAll('\\', '/')
        const known = used.get(target) ?? new Set()
        for (const name of names.split(',')) known.add(/^\s*(?:type )?(\w*)/.exec(name)?.[1] ?? '')
        used.set(target, known)
      }
    }
  // A file that passes on everything of another brings it all users of its own.
  for (const path of files)
    for (const [, specifier = ''] of readFileSync(join(source, path), 'utf8').matchAll(
      /^export (?:type )?\* from '(\.[^']+)'/gm,
    )) {
      const target = join(dirname(path), specifier)
      used.set(target, new Set([...(used.get(target) ?? []), ...(used.get(path) ?? [])]))
    }
  return used
}

/** The innermost module that holds the file; empty if the table has none. */
function moduleOf(path: string): string {
  const [outer = '', inner] = path.split('/')
  return [`${outer}/${inner}`, outer].find((module) => modules.includes(module)) ?? ''
}

function describeImport({ from, target, specifier }: Import): string {
  return `${from} imports ${target ?? specifier}`
}
