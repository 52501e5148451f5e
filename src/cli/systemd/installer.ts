// Makes the changes of an installation, and reports each one. In a dry run it only reports them. Every change can be
// repeated, and a write that would change nothing is left out.
import { createHash } from 'node:crypto'
import { chmodSync, readFileSync, rmdirSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { freeName, makeFolderSync, replaceFileSync } from '../../state/storage/whole-file.ts'
import { type Layout, layoutOf } from './layout.ts'
import { ifThere, namesIn, statsOf, textOf } from './optional-files.ts'
import { outputOf, reportingWait, ServiceError, type System } from './system.ts'

interface Options {
  readonly system: System
  readonly isDryRun?: boolean
  /** Called before each change. @param text of a file that is not secret. */
  readonly onStep?: (step: string, text?: string) => void
  /** Quotes a word of a command for the report. */
  readonly quote?: (word: string) => string
  /** Reports long waits and warnings at once. */
  readonly note: (text: string) => void
}

/** The digests of the node's and the backup job's units in the last release. They count as unedited when a shipped unit changes. */
const releasedUnits = ['813581033784f3f6', '73768943c7924cbb', 'e8c98ad7ef9852d1']

export function shippedFile(name: string): string {
  return readFileSync(new URL(`../../../config/${name}`, import.meta.url), 'utf8')
}

/** Ignores comments and empty lines. */
function digestOfUnit(text: string): string {
  const lines = text.split('\n').filter((line) => !/^\s*([#;]|$)/.test(line))
  return createHash('sha256')
    .update(`${lines.join('\n')}\n`)
    .digest('hex')
    .slice(0, 16)
}

export class Installer {
  readonly system: System
  readonly layout: Layout
  readonly isDryRun: boolean
  readonly note: Options['note']
  /** What the operator must know or do afterwards. */
  readonly notes: string[] = []
  readonly #options: Options

  constructor(options: Options) {
    this.#options = options
    this.system = options.system
    this.layout = layoutOf(options.system.root)
    this.isDryRun = options.isDryRun ?? false
    this.note = options.note
  }

  async step(description: string, action: () => unknown, text?: string): Promise<void> {
    this.#options.onStep?.(description, text)
    if (!this.isDryRun) await action()
  }

  /** @throws ServiceError */
  run(...command: string[]): Promise<void> {
    const name = `"${command.join(' ')}"`
    return this.step(`run ${command.map(this.#options.quote ?? String).join(' ')}`, async () =>
      outputOf(await reportingWait(this.system.run(command), () => name, this.note), name),
    )
  }

  /** @param options.isSecret only root may read it, and no report shows it. @returns whether the file changes. */
  async write(path: string, content: string | Uint8Array, { isSecret = false } = {}): Promise<boolean> {
    // A masked unit is a symlink to /dev/null, whose mode must not change.
    if (statsOf(path)?.isFile() === false)
      throw new ServiceError(
        `${path}: not a regular file; if it is a masked unit, run "systemctl unmask" on it`,
      )
    if (ifThere(() => readFileSync(path))?.equals(Buffer.from(content))) return false
    const mode = isSecret ? 0o600 : 0o644
    const write = () => {
      makeFolderSync(dirname(path), 0o755)
      replaceFileSync(path, content, { mode })
      // Root's umask must not hide a file from the service that reads it.
      chmodSync(path, mode)
    }
    await this.step(`write ${path}`, write, isSecret ? undefined : String(content))
    return true
  }

  /** Keeps a copy of a file that is about to be replaced. */
  keep(path: string): Promise<void> {
    const copy = freeName(`${path}.previous`)
    return this.step(`keep a copy of ${path} as ${copy}`, () =>
      replaceFileSync(copy, readFileSync(path), { mode: 0o600 }),
    )
  }

  async remove(path: string): Promise<void> {
    if (textOf(path) === undefined) return
    await this.step(`remove ${path}`, () => {
      rmSync(path)
      if (dirname(path).endsWith('.service.d') && namesIn(dirname(path)).length === 0)
        rmdirSync(dirname(path))
    })
  }

  /** Whether an installed unit has other lines than a release has shipped. A missing unit is not edited. */
  isEdited(name: string): boolean {
    const installed = textOf(this.layout.unit(name))
    const known = [digestOfUnit(shippedFile(`systemd/${name}`)), ...releasedUnits]
    return Boolean(installed) && !known.includes(digestOfUnit(installed ?? ''))
  }

  /** A line that the operator has added or deleted may be all that keeps the node closed. @throws ServiceError */
  requireUnedited(name: string): void {
    if (this.isEdited(name))
      throw new ServiceError(
        `${this.layout.unit(name)}: this unit was edited, or is older than release 0.10.0; put your changes in a drop-in with "systemctl edit ${name}", delete the unit, and repeat this command`,
      )
  }

  /** Installs one of the package's units. @param dropIn the lines that depend on this server.
   *  @returns whether the unit or that drop-in changes. */
  async writeUnit(name: string, dropIn?: readonly string[]): Promise<boolean> {
    const isChanged = dropIn !== undefined && (await this.writeDropIn(name, dropIn))
    return (await this.write(this.layout.unit(name), shippedFile(`systemd/${name}`))) || isChanged
  }

  writeDropIn(name: string, lines: readonly string[]): Promise<boolean> {
    const notice = '# Written by "diseq service install". To override a setting, use "systemctl edit".'
    return this.write(this.layout.generated(name), `${[notice, ...lines].join('\n')}\n`)
  }

  /** An error that quotes the last error of a unit's program. */
  async failureOf(unit: string, what: string): Promise<ServiceError> {
    await this.system.run(['journalctl', '--sync'])
    const { out } = await this.system.run(['journalctl', '--unit', unit, '--lines', '12', '--output', 'cat'])
    const cause = out.split('\n').findLast((line) => line.startsWith('diseq: '))
    return new ServiceError(`${what}${cause?.slice('diseq'.length) ?? ''} (see "journalctl -u ${unit}")`)
  }
}
