// Reads a page of the manual as the steps of a person who follows it: commands, files and Ctrl-C.
//
// ```sh anna ben      commands that Anna types; Ben types the same with his own name. Without names: the reader.
// ```text             lines that the commands before it print, in this order
// ```ts name.ts       a file that the reader writes
// <!-- stop anna -->  Ctrl-C for the program that Anna started last. Without names: the reader.
// <!-- launch dora 5 6 -->  Dora follows these steps of the launch page.
// <!-- restore dan -->  Dan restores his server, as the backup page says.
//
// The prose between them is never read, so it can say the same in any words.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../../..', import.meta.url))

export type Step = {
  /** Place in the page, for reports. */
  readonly place: string
  readonly who: readonly string[]
} & (
  | { readonly kind: 'commands'; readonly text: string; readonly output: readonly string[] }
  | { readonly kind: 'file'; readonly name: string; readonly text: string }
  | { readonly kind: 'ctrl-c' }
)

/** `page`: its path from the project's root. `part`: a heading. */
export function stepsOf(page: string, part?: string): Step[] {
  return stepsIn(readFileSync(`${root}/${page}`, 'utf8'), page, part)
}

export function stepsIn(whole: string, page: string, heading?: string): Step[] {
  const markdown = heading === undefined ? whole : partOf(whole, heading)
  const steps: Step[] = []
  const parts = markdown.matchAll(
    /^( *)```(\w*) ?(.*)\n([\s\S]*?)^\1```$|<!-- stop((?: [\w-]+)*) -->|<!-- launch ([\w -]+) -->|<!-- (restore) dan -->/gm,
  )
  let line = 1
  let from = 0
  for (const part of parts) {
    const [, indent = '', language = '', words = '', text = '', stopping, launch, restore] = part
    line += countLines(part.input.slice(from, part.index))
    from = part.index
    const place = `${page}:${line}`
    const who = (stopping ?? words).split(' ').filter((word) => word !== '')
    const own = text.replaceAll(new RegExp(`^${indent}`, 'gm'), '')
    const last = steps.at(-1)
    if (stopping !== undefined) {
      steps.push({ kind: 'ctrl-c', place, who })
    } else if (launch !== undefined) {
      const [name = '', ...numbers] = launch.split(' ')
      steps.push(...launchSteps(name, numbers.map(Number)))
    } else if (restore !== undefined) {
      steps.push(...stepsOf('docs/run/restore.md', 'From the repository'))
    } else if (language === 'sh') {
      steps.push({ kind: 'commands', place, who, text: own, output: [] })
    } else if (language === 'text' && last?.kind === 'commands') {
      steps[steps.length - 1] = { ...last, output: own.trimEnd().split('\n') }
    } else if (who[0]?.includes('.') === true) {
      steps.push({ kind: 'file', place, who: [], name: who[0], text: own })
    }
  }
  return steps
}

/** Anna's part in numbered steps of the launch page, as another takes it. Her `second` server keeps her name. */
export function launchSteps(name: string, numbers: readonly number[]): Step[] {
  const page = 'docs/run/launch.md'
  const headings = readFileSync(`${root}/${page}`, 'utf8').match(/(?<=^## )\d\. .*/gm) ?? []
  const renamed = (text: string) => (name === 'second' ? text : text.replaceAll('anna', name))
  return numbers
    .flatMap((number) => stepsOf(page, headings[number - 1] ?? `step ${number}`))
    .flatMap((step) =>
      step.kind === 'commands' && step.who.includes('anna')
        ? { ...step, who: [name], text: renamed(step.text) }
        : [],
    )
}

/** The lines below a heading, down to the next one that is not below it; for '' those before the first one below the title.
 *  All other lines are empty, so that places hold. */
function partOf(text: string, heading: string): string {
  const lines = text.split('\n')
  if (heading === '')
    return lines
      .slice(
        0,
        lines.findIndex((line) => line.startsWith('## ')),
      )
      .join('\n')
  const first = lines.findIndex((line) => /^#+ /.test(line) && line.replace(/^#+ /, '') === heading)
  if (first < 0) throw new Error(`there is no heading "${heading}"`)
  const level = lines[first]?.indexOf(' ') ?? 1
  const next = lines.findIndex((line, index) => index > first && new RegExp(`^#{1,${level}} `).test(line))
  return lines.map((line, index) => (index > first && (next < 0 || index < next) ? line : '')).join('\n')
}

function countLines(text: string): number {
  return text.split('\n').length - 1
}
