// Shows the progress of `backup` and `restore`: on a terminal's last line, and as a line every half minute for a log.
import { Progress } from '../util/progress.ts'
import { formatCount } from './format.ts'
import type { Terminal } from './terminal.ts'

const everyMs = { terminal: 250, log: 30_000 }

export function showCopyProgress(
  terminal: Terminal,
): (step: { doneFiles: number; totalFiles: number }) => void {
  const progress = new Progress(() => performance.now())
  let shownAt = performance.now()
  return ({ doneFiles, totalFiles }) => {
    if (performance.now() - shownAt < everyMs.terminal) return
    shownAt = performance.now()
    progress.update(doneFiles, totalFiles)
    const line = `copying ${formatCount(totalFiles)} files: ${progress.text}`
    if (progress.isReportDue(everyMs.log)) terminal.note(line)
    else terminal.progress(line)
  }
}
