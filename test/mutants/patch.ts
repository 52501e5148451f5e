// The patch loader: replaces text in the sources while a process loads them. The files on disk do not change.
import { registerHooks } from 'node:module'

export interface Patch {
  /** Path under src/. */
  readonly file: string
  /** Must occur exactly once in the file. */
  readonly from: string
  readonly to: string
}

export const sourceUrl = new URL('../../src/', import.meta.url).href
const builtUrl = new URL('../../dist/', import.meta.url).href

/** Environment variables that make a child process load the sources with these patches. */
export function patchedEnvironment(patch: Patch | readonly Patch[]): NodeJS.ProcessEnv {
  return { NODE_OPTIONS: `--import ${import.meta.url}`, TEST_PATCHES: JSON.stringify([patch].flat()) }
}

/** @throws Error unless `from` occurs exactly once. */
export function applyPatch(source: string, { file, from, to }: Patch): string {
  const parts = source.split(from)
  if (parts.length !== 2) throw new Error(`src/${file} has ${parts.length - 1} matches of: ${from}`)
  return parts.join(to)
}

/** Patches the modules that this process loads from now on, whether from src/, dist/ or an earlier release.
 *  @param ofEarlierRelease replaces the patches in an earlier release, if the text has moved since. */
export function loadWithPatches(patches: readonly Patch[], ofEarlierRelease = patches): void {
  registerHooks({
    load: (url, context, next) => {
      const loaded = next(url, context)
      const isOfThisCheckout = url.startsWith(sourceUrl) || url.startsWith(builtUrl)
      const own = (isOfThisCheckout ? patches : ofEarlierRelease).filter(
        ({ file }) => url.endsWith(`/src/${file}`) || url === builtUrl + file.replace(/ts$/, 'js'),
      )
      if (own.length === 0) return loaded
      return {
        ...loaded,
        source: own.reduce(applyPatch, Buffer.from(loaded.source as Uint8Array).toString()),
      }
    },
  })
}

if (process.env.TEST_PATCHES !== undefined) loadWithPatches(JSON.parse(process.env.TEST_PATCHES))
