// Interactive confirmation prompts for irreversible actions.
import { UsageError } from './errors.ts'
import type { Terminal } from './terminal.ts'
import { linesOf } from './text-lines.ts'

/** Asks each question in turn. Resolves to false at the first answer that is not yes. @throws UsageError at end of
 *  input */
export async function confirm(terminal: Terminal, questions: readonly string[]): Promise<boolean> {
  const answers = answersOf(terminal)
  for (const question of questions) {
    terminal.note(`${question} (yes or no)`)
    const { value, done } = await answers.next()
    if (done === true) throw new UsageError('confirmation required; pass --yes to skip the prompt')
    if (!/^\s*(y|yes)\s*$/i.test(value)) return false
  }
  await answers.return(undefined)
  return true
}

async function* answersOf(terminal: Terminal): AsyncGenerator<string, undefined> {
  for await (const lines of linesOf(terminal.input())) for (const { text } of lines) yield text
  return undefined
}
