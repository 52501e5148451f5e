// Collects the steps of a plan, and leaves out the writes that would change nothing.
import { isDeepStrictEqual } from 'node:util'
import type { Plan, Step } from './steps.ts'
import type { Server } from './survey.ts'
import { ServiceError } from './system.ts'
import { requireNoneCancelled } from './unit-sources.ts'
import { directivesOf } from './unit-syntax.ts'

export const generatedNotice =
  '# Written by "diseq service install". To override a setting, use "systemctl edit".\n'

/** Whether an installed unit has other directives than the shipped one. A missing unit is not edited. */
export function isEdited(installed: string | undefined, shipped: string | undefined): boolean {
  return installed !== undefined && !isDeepStrictEqual(directivesOf(installed), directivesOf(shipped))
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
    const { layout, files, shipped, unitSources } = this.server
    // A line that the operator has added or deleted may be all that keeps the node closed.
    if (isEdited(files.get(layout.unit(name)), shipped[`systemd/${name}`]))
      throw new ServiceError(
        `${layout.unit(name)}: this unit was edited, or is older than release 0.9.0; put your changes in a drop-in with "systemctl edit ${name}", delete the unit, and repeat this command`,
      )
    const ours = new Map([
      [layout.generated(name), dropIn ?? ''],
      [layout.adopted(name), files.get(layout.adopted(name)) ?? ''],
    ])
    const sources = unitSources.get(name)
    if (sources !== undefined) requireNoneCancelled(layout.unit(name), sources, ours)
    const isChanged = this.write(layout.unit(name), shipped[`systemd/${name}`] ?? '')
    return (dropIn !== undefined && this.write(layout.generated(name), dropIn)) || isChanged
  }
}
