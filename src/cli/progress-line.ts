// Shows the progress of a long command: on a terminal's last line, and as a note every minute for a log.
import { Progress } from '../util/progress.ts'
import type { Terminal } from './terminal.ts'

const everyMs = { line: 100, note: 60_000 }
const barWidth = 16

/** Each `task` has its own estimate. The function that is returned says whether it showed this step. */
export function progressLine(
  terminal: Terminal,
  { hasBar = false } = {},
): (task: string, done: number, total: number) => boolean {
  let current: { readonly task: string; readonly progress: Progress } | undefined
  let notedMs = performance.now()
  return (task, done, total) => {
    if (current?.task !== task) current = { task, progress: new Progress(() => performance.now()) }
    const { progress } = current
    progress.update(done, total)
    if (!progress.isReportDue(everyMs.line)) return false
    const line = `${task}: ${progress.text}`
    if (performance.now() - notedMs >= everyMs.note) {
      notedMs = performance.now()
      terminal.note(line)
    }
    terminal.progress(hasBar ? `${barOf(progress.percent)} ${line}` : line)
    return true
  }
}

function barOf(percent: number): string {
  return `[${'#'.repeat(Math.floor((barWidth * percent) / 100)).padEnd(barWidth, '-')}]`
}

export function showCopyProgress(
  terminal: Terminal,
): (step: { doneFiles: number; totalFiles: number; isVerifying?: true }) => void {
  const show = progressLine(terminal)
  return ({ doneFiles, totalFiles, isVerifying }) =>
    show(isVerifying ? 'verifying the copy' : 'copying the database', doneFiles, totalFiles)
}
