// Edits the allowlist and denylist of config.yaml, and keeps its other lines.
import { isDeepStrictEqual } from 'node:util'
import { splitEntry } from '../state/accounts/index.ts'
import { readConfigFile } from '../state/home/config.ts'
import { homePaths } from '../state/home/home-paths.ts'
import { isConfigFileLost } from '../state/home/running-settings.ts'
import { isThere, readTextFile } from '../state/home/text.ts'
import { Failure } from './errors.ts'
import { rewrite, whileLocked } from './file-edits.ts'

export type PeerLists = Readonly<Record<'allowlist' | 'denylist', readonly string[]>>

/** Waits for any other command that is editing them. @throws Failure, HomeError */
export function editLists(home: string, change: (lists: PeerLists) => PeerLists): Promise<void> {
  const path = homePaths(home).config
  const write = () => {
    if (isConfigFileLost(home))
      throw new Failure(
        `${path}: missing, and a new one would replace the lists that the node still applies; copy it back from a backup, or write "{}" to it to use the defaults, and repeat this command`,
      )
    const text = isThere(path) ? readTextFile(path) : ''
    const after = withLists(text, path, change)
    if (after !== text) rewrite(path, after)
  }
  return whileLocked(path, write, { subject: 'the configuration', remedy: 'change the list in its source' })
}

/** @param path for errors. @throws HomeError if the text is invalid, before or after the change. */
export function withLists(text: string, path: string, change: (lists: PeerLists) => PeerLists): string {
  const read = (content: string) => ({ allowlist: [], denylist: [], ...readConfigFile(content, path) })
  const before = read(text)
  const after = { ...before, ...change(before) }
  let changed = text
  for (const key of ['allowlist', 'denylist'] as const)
    if (!isDeepStrictEqual(before[key], after[key])) changed = withList(changed, key, after[key])
  if (!isDeepStrictEqual(read(changed), after))
    throw new Failure(`${path}: cannot change the lists in this layout; edit the file`)
  return changed
}

function withList(text: string, key: string, peers: readonly string[]): string {
  // The option's line, and the items below it with any comments between them.
  const option = new RegExp(
    `^["']?${key}["']? *:.*(?:(?:\\r?\\n *(?:#.*)?)*\\r?\\n(?:[-\\]]| +[^\\s#]).*)*`,
    'm',
  )
  const old = option.exec(text)?.[0] ?? ''
  const lines = old.split(/\r?\n/)
  const commentOf = (line = '') => /\s#.*/.exec(line)?.[0] ?? ''
  // An operator notes beside or above an id whose it is.
  const items = peers.flatMap((peer) => {
    const at = lines.findIndex((line) => line.split(/[#@]/)[0]?.includes(splitEntry(peer).peer))
    if (at <= 0) return `  - ${peer}`
    const previous = lines.findLastIndex((line, index) => index < at && !/^ *(#|$)/.test(line))
    return [...lines.slice(previous + 1, at), `  - ${peer}${commentOf(lines[at])}`]
  })
  const setting = [`${key}:${peers.length === 0 ? ' []' : ''}${commentOf(lines[0])}`, ...items].join('\n')
  const place = [option, new RegExp(`^#${key}: \\[\\]$`, 'm')].find((form) => form.test(text))
  return place === undefined ? `${text.trimEnd()}\n${setting}\n` : text.replace(place, () => setting)
}
