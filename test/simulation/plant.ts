// Plants a bug: loads the simulator, and the node with it, a second time with some lines of source replaced. The files
// on disk do not change. A bug whose lines are no longer in the source is an error, so the list stays correct.
import { registerHooks, stripTypeScriptTypes } from 'node:module'
import { fileURLToPath } from 'node:url'
import type * as Core from '../../src/consensus/index.ts'
import type * as Simulation from '../../src/simulation/index.ts'
import { plantedBugs } from './planted-bugs.ts'
import { type Change, changesOf, searchedIn } from './planted-changes.ts'
import { type Stage, textOf } from './stages.ts'

const sourceUrl = new URL('../../src/', import.meta.url).href
/** Marks the modules that are loaded with a bug. */
const mark = /\?bug=([^?]+)$/
const applied = new Map<string, Set<Change>>()
/** JavaScript by its TypeScript. A bug leaves nearly all files as they are, so their types are stripped once. */
const stripped = new Map<string, string>()
let isHooked = false

/** The simulator with a node that has this bug. @throws Error if the bug's lines are not in the source. */
export function withBug(name: string): Promise<typeof Simulation> {
  return planted(name, 'simulation')
}

/** The runs in which a bug is searched for. */
export function stageOf(name: string): Stage {
  const own = plantedBugs.find((bug) => bug.name === name)?.stage
  // Shorter than in other runs: a bug that stops the chain shows sooner.
  const among = searchedIn(name)
  return (
    own ??
    (async ({ run, scenarioOf }, seed) =>
      textOf(await run({ ...scenarioOf({ seed, ...among }), settleMs: 60_000 })))
  )
}

/** The voting core alone with this bug. */
export function coreWithBug(name: string): Promise<typeof Core> {
  return planted(name, 'consensus')
}

async function planted<T>(name: string, room: string): Promise<T> {
  const changes = changesOf(name)
  hook()
  // Modules load once, however often a bug is planted.
  if (!applied.has(name)) applied.set(name, new Set())
  const simulation = (await import(`${sourceUrl}${room}/index.ts?bug=${encodeURIComponent(name)}`)) as T
  const missed = changes.filter((change) => !applied.get(name)?.has(change))
  if (missed.length > 0) throw new Error(`${name}: never loaded ${missed.map(({ file }) => file).join(', ')}`)
  return simulation
}

function hook(): void {
  if (isHooked) return
  isHooked = true
  registerHooks({
    resolve: (specifier, context, next) => {
      const resolved = next(specifier, context)
      const bug = mark.exec(context.parentURL ?? '')?.[0]
      const isOurs = resolved.url.startsWith(sourceUrl) && !resolved.url.includes('?')
      return bug !== undefined && isOurs ? { ...resolved, url: resolved.url + bug } : resolved
    },
    load: (url, context, next) => {
      const marked = mark.exec(url)?.[1]
      if (marked === undefined) return next(url, context)
      const bug = decodeURIComponent(marked)
      const plain = url.replace(mark, '')
      const loaded = next(plain, context)
      const source =
        typeof loaded.source === 'string'
          ? loaded.source
          : Buffer.from(loaded.source as Uint8Array).toString()
      const text = changed(bug, plain, source)
      if (!plain.endsWith('.ts')) return { ...loaded, source: text }
      if (!stripped.has(text)) stripped.set(text, stripTypeScriptTypes(text))
      return { format: 'module', source: stripped.get(text) }
    },
  })
}

function changed(bug: string, url: string, source: string): string {
  let text = source
  for (const change of changesOf(bug)) {
    if (url !== sourceUrl + change.file) continue
    const parts = text.split(change.from)
    if (parts.length !== 2)
      throw new Error(
        `${bug}: ${fileURLToPath(url)} has ${parts.length - 1} times what is to be changed: ${change.from}`,
      )
    text = parts.join(change.to)
    applied.get(bug)?.add(change)
  }
  return text
}
