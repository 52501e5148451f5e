// Refuses an installation that would leave a line of the operator's units without effect, which may be all that keeps a peer out.
import { readFileSync, realpathSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Layout } from './layout.ts'
import { ifThere, namesIn } from './optional-files.ts'
import { ServiceError, type System } from './system.ts'
import { type Directive, directivesOf, variablesOfUnit } from './unit-syntax.ts'

export interface UnitSources {
  /** The file from which systemd has loaded the unit, if the installation's unit would hide it. */
  readonly shadowed: string | undefined
  /** The file and number of an operator's line that systemd ignores in whole or in part. */
  readonly ignored: string | undefined
  /** The text of each drop-in, by its path. */
  readonly dropIns: ReadonlyMap<string, string>
}

/** A later drop-in adds to these lists, and their order does not matter. */
const unorderedKeys = [
  'RequiresMountsFor',
  'ReadWritePaths',
  'BindPaths',
  'BindReadOnlyPaths',
  'Wants',
  'After',
]

/** systemd's messages about lines that it still applies. Any other message counts as a fault, because after many of them systemd
 *  skips the rest of a drop-in without saying so. */
const harmlessNotice =
  /^(Unit (uses|configured to use|dependency type)|Standard output type|Special user|PIDFile= references|OnFailureIsolate is|Ignoring unknown escape) /

/** Asks systemd, because it loads units and drop-ins from many directories. It may not have seen a new drop-in yet.
 *  @param shipped the path of the package's unit. */
export async function sourcesOf(system: System, layout: Layout, shipped: string): Promise<UnitSources> {
  const name = basename(shipped)
  const show = async (property: string) =>
    (await system.run(['systemctl', 'show', `--property=${property}`, '--value', name])).out.trim()
  const realPathOf = (path: string) => ifThere(() => realpathSync(path))
  const [fragment, unit] = [await show('FragmentPath'), layout.unit(name)]
  const isShadowed = fragment !== '' && realPathOf(fragment) !== undefined && realPathOf(unit) === undefined
  const paths = [
    ...(await show('DropInPaths')).split(' '),
    ...namesIn(`${unit}.d`).map((file) => join(`${unit}.d`, file)),
  ].filter((path) => path.endsWith('.conf'))
  return {
    shadowed: isShadowed ? fragment : undefined,
    ignored: await ignoredLineOf(system, realPathOf(unit) === undefined ? shipped : unit, {
      // A drop-in for all services or timers comes from a package, which may target a newer systemd.
      paths: [unit, ...paths].filter(
        (path) => path !== layout.generated(name) && !/\/(service|timer)\.d\//.test(path),
      ),
      shippedText: readFileSync(shipped, 'utf8'),
    }),
    dropIns: new Map(
      paths.flatMap((path) => ifThere(() => [[path, readFileSync(path, 'utf8')] as const]) ?? []),
    ),
  }
}

/** Asks systemd, which otherwise tells only the journal. Its reason is left out, because that may quote a secret. Shipped
 *  lines do not count, because an older systemd may not know one. @param paths the files that may hold an operator's lines. */
async function ignoredLineOf(
  system: System,
  unit: string,
  { paths, shippedText }: { readonly paths: readonly string[]; readonly shippedText: string },
): Promise<string | undefined> {
  // The shell's SYSTEMD_* variables could colour the messages, or hide them.
  const { err } = await system.run(['systemd-analyze', 'verify', '--man=no', unit], {})
  const shippedLines = shippedText.split('\n')
  for (const [, path = '', number, message = ''] of err.matchAll(/^(\/.*?):(\d+): (.*)/gm)) {
    if (!paths.includes(path) || harmlessNotice.test(message)) continue
    const line = readFileSync(path, 'utf8').split('\n')[Number(number) - 1] ?? ''
    if (path !== unit || !shippedLines.includes(line)) return `${path}, line ${number}`
  }
  return undefined
}

/** @param planned the text of each drop-in of the installation's own, by its path. @throws ServiceError */
export function requireNoneCancelled(
  unit: string,
  { shadowed, ignored, dropIns }: UnitSources,
  planned: ReadonlyMap<string, string>,
): void {
  if (shadowed !== undefined)
    throw new ServiceError(
      `${shadowed}: the installed unit would hide this one; move it to ${unit}, and repeat this command`,
    )
  if (ignored !== undefined)
    throw new ServiceError(
      `${ignored}: systemd ignores all or part of this line; "systemd-analyze verify ${basename(unit)}" says why`,
    )
  for (const [ours, ourText] of planned)
    for (const [path, text] of dropIns) {
      if (planned.has(path) || basename(path) > basename(ours)) continue
      const name = overriddenName(directivesOf(text), ourText)
      if (name !== undefined)
        throw new ServiceError(
          `${path}: its ${name} would be overridden by ${basename(ours)}; give it a name that sorts later, such as 50-local.conf, and repeat this command`,
        )
    }
}

/** The first of these directives or their variables to which a later drop-in gives another value. */
function overriddenName(directives: readonly Directive[], laterText: string): string | undefined {
  const later = settingsOf(directivesOf(laterText))
  return [...settingsOf(directives)].find(([name, value]) => (later.get(name) ?? value) !== value)?.[0]
}

/** The values of each directive, and the value of each variable. */
function settingsOf(directives: readonly Directive[]): Map<string, string> {
  const ordered = directives.filter(({ key }) => key !== 'Environment' && !unorderedKeys.includes(key))
  return new Map([
    ...[...Map.groupBy(ordered, ({ key }) => key)].map(
      ([key, own]) => [`${key}=`, own.map(({ value }) => value).join('\n')] as const,
    ),
    ...Object.entries(variablesOfUnit(directives)),
  ])
}
