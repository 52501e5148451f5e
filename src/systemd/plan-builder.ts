// Collects the steps of a plan, and leaves out the writes that would change nothing.
import type { Plan, Step } from './steps.ts'
import type { Server } from './survey.ts'
import { ServiceError } from './system.ts'
import { overriddenName, requireNoneCancelled } from './unit-sources.ts'
import { type Directive, directivesOf, textOfDirectives, variablesOfUnit } from './unit-syntax.ts'

/** Lines that earlier releases shipped, and this one does not. */
const retiredLines = [
  // biome-ignore-start lint/suspicious/noTemplateCurlyInString: systemd expands them
  'ExecStart=/usr/bin/env diseq backup ${BACKUP_DIR} --database',
  'ExecStart=/usr/bin/env restic backup --ignore-ctime --tag diseq ${BACKUP_DIR} /etc/diseq',
  // biome-ignore-end lint/suspicious/noTemplateCurlyInString: systemd expands them
  'EnvironmentFile=/etc/diseq/backup.env',
  'ExecStart=/usr/bin/env restic unlock',
  'ExecStart=/usr/bin/env restic forget --tag diseq --keep-last 3 --keep-daily 7 --keep-weekly 4 --prune',
]
/** In a drop-in, these directives add to the unit's. To replace the shipped value, the drop-in must first reset it. */
const additiveKeys = ['ExecStart', 'OnCalendar', 'RestrictAddressFamilies', 'StateDirectory']

export const generatedNotice =
  '# Written by "diseq service install". To override a setting, use "systemctl edit".\n'

const lineOf = ({ key, value }: Directive) => `${key}=${value}`

function setsSame(a: Directive, b: Directive): boolean {
  if (a === b || a.key !== 'Environment' || b.key !== 'Environment') return a.key === b.key
  // An empty line resets every variable.
  return b.value === '' || Object.keys(variablesOfUnit([a])).some((name) => name in variablesOfUnit([b]))
}

/** The lines of an installed unit that no release has shipped. */
export function editsOf(installed: readonly Directive[], shipped = ''): Directive[] {
  const known = [...directivesOf(shipped).map(lineOf), ...retiredLines]
  return installed.filter((directive) => !known.includes(lineOf(directive)))
}

export class PlanBuilder implements Plan {
  readonly steps: Step[] = []
  readonly notes: string[] = []
  readonly server: Server

  constructor(server: Server) {
    this.server = server
  }

  run(...command: string[]): void {
    this.steps.push({ kind: 'run', command })
  }

  /** @param options.isKept the old file may hold the operator's work. @returns whether the file changes. */
  write(
    path: string,
    text: string,
    options: { readonly isSecret?: true; readonly isKept?: true } = {},
  ): boolean {
    const old = this.server.files.get(path)
    if (old === text) return false
    if (options.isKept && old !== undefined) this.steps.push({ kind: 'keep', path })
    this.steps.push({ kind: 'write', path, text, ...(options.isSecret && { isSecret: true }) })
    return true
  }

  /** Installs one of the package's units. @param dropIn the lines that depend on this server.
   *  @returns whether the unit or that drop-in changes. @throws ServiceError */
  writeUnit(name: string, dropIn?: string): boolean {
    const { layout, shipped, unitSources } = this.server
    const ours = new Map([
      [layout.generated(name), dropIn ?? ''],
      [layout.adopted(name), this.#adopt(name) ?? ''],
    ])
    const sources = unitSources.get(name)
    if (sources !== undefined) requireNoneCancelled(layout.unit(name), sources, ours)
    const isChanged = this.write(layout.unit(name), shipped[`systemd/${name}`] ?? '')
    return (dropIn !== undefined && this.write(layout.generated(name), dropIn)) || isChanged
  }

  /** Moves the lines that an operator has put into the old unit to a drop-in: one of them may be all that keeps the node
   *  closed. A line that the old unit lacks is reported, because an operator's deletion looks like the unit of an earlier
   *  release. @returns the text of that drop-in, if there is one. @throws ServiceError */
  #adopt(name: string): string | undefined {
    const { layout, files, shipped } = this.server
    let adopted = files.get(layout.adopted(name))
    const text = shipped[`systemd/${name}`] ?? ''
    const old = directivesOf(files.get(layout.unit(name)))
    const edits = editsOf(old, text)
    if (
      edits.some(({ key }) => key === 'ExecStart') &&
      old.filter(({ key }) => key === 'ExecStart').length > 1
    )
      throw new ServiceError(
        `${layout.unit(name)}: its commands were edited, and cannot be carried over; move the file away, and add your changes again with "systemctl edit"`,
      )
    for (const path of [layout.generated(name), layout.adopted(name)]) {
      const overridden = overriddenName(edits, files.get(path) ?? '')
      if (overridden !== undefined)
        throw new ServiceError(
          `${layout.unit(name)}: ${path} also sets ${overridden}; compare both in "systemctl cat", move what you want to keep from the unit to a drop-in with "systemctl edit", and repeat this command`,
        )
    }
    if (edits.length > 0) {
      const moved = [...Map.groupBy(edits, ({ section, key }) => `${section} ${key}`).values()].flatMap(
        (own) => {
          const [first] = own
          if (first === undefined) return own
          const isSameKey = ({ key }: Directive) => key === first.key
          if (additiveKeys.includes(first.key)) return [{ ...first, value: '' }, ...old.filter(isSameKey)]
          // The last line wins, so a shipped one that overrode the operator's must follow it again.
          return old.filter((line, at) => own.some((edit) => old.indexOf(edit) <= at && setsSame(line, edit)))
        },
      )
      // An empty `OnCalendar=` also resets a timer's other triggers, so it comes first.
      const isReset = ({ key, value }: Directive) => key === 'OnCalendar' && value === ''
      const lines = textOfDirectives([...moved.filter(isReset), ...moved.filter((each) => !isReset(each))])
      adopted = `${adopted ?? `# Your own lines of ${name}, which "diseq service install" has replaced.\n`}${lines}`
      this.write(layout.adopted(name), adopted)
      this.notes.push(`Your changes to ${name} still apply, from ${layout.adopted(name)}.`)
    }
    // The operator's environment files do not replace the shipped one, as other lines do.
    const isReplaced = (line: Directive) =>
      line.key !== 'EnvironmentFile' && edits.some((each) => setsSame(line, each))
    const added = directivesOf(text).filter(
      (line) => line.key !== 'ExecStart' && !isReplaced(line) && !old.map(lineOf).includes(lineOf(line)),
    )
    if (old.length > 0 && added.length > 0)
      this.notes.push(
        `${name} gains ${added.map(lineOf).join(', ')}. If you had deleted such a line, override it with "systemctl edit ${name}".`,
      )
    return adopted
  }
}
