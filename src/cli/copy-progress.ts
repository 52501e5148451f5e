// Shows the progress of `backup` and `restore`: on a terminal's last line, and as a line every half minute for a log.
import { formatCount } from './format.ts'
import type { Terminal } from './terminal.ts'

const everyMs = { progress: 250, note: 30_000 }

export function showCopyProgress(
  terminal: Terminal,
): (progress: { doneFiles: number; totalFiles: number }) => void {
  const startedAt = performance.now()
  const shownAt = { progress: startedAt, note: startedAt }
  return ({ doneFiles, totalFiles }) => {
    const now = performance.now()
    for (const output of ['note', 'progress'] as const) {
      if (doneFiles === 0 || now - shownAt[output] < everyMs[output]) continue
      shownAt[output] = now
      const leftMinutes = Math.ceil(((now - startedAt) * (totalFiles / doneFiles - 1)) / 60_000)
      terminal[output](
        `copied ${formatCount(doneFiles)} of ${formatCount(totalFiles)} files; about ${leftMinutes} min left`,
      )
    }
  }
}
