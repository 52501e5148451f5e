// A reporter for node:test. It shows failures in full, and a count of what has run instead of each passed test. It
// writes counts, failures, the reasons of skipped tests and the seconds of each file as JSON to the file named by
// TEST_SUMMARY_FILE. TEST_SUITE is its name, TEST_FILES the number of its files.
import { writeFileSync } from 'node:fs'
import { relative } from 'node:path'
import { inspect } from 'node:util'
import { Progress } from './progress.mjs'

export default async function* report(events) {
  const summary = { passed: 0, failed: 0, failures: [], skipped: [], seconds: {} }
  const progress = new Progress()
  const { TEST_SUITE: suite, TEST_FILES: filesCount } = process.env
  let filesDone = 0
  for await (const { type, data } of events) {
    if (type === 'test:stderr' || type === 'test:stdout') {
      progress.clear()
      yield data.message
    }
    if (type === 'test:summary' && data.file !== undefined) filesDone += 1
    progress.show(`${suite}: ${filesDone} of ${filesCount} files, ${summary.passed} tests passed`)
    if (type !== 'test:pass' && type !== 'test:fail') continue
    if (data.nesting === 0 && data.file !== undefined) {
      const file = relative(process.cwd(), data.file)
      summary.seconds[file] = (summary.seconds[file] ?? 0) + data.details.duration_ms / 1000
    }
    if (data.skip !== undefined && data.skip !== false) {
      const reason = typeof data.skip === 'string' && data.skip !== '' ? data.skip : 'no reason given'
      summary.skipped.push({ name: data.name, reason })
    } else if (isContainer(data)) {
      // The tests inside it were counted.
    } else if (type === 'test:pass') {
      summary.passed += 1
    } else {
      summary.failed += 1
      summary.failures.push(titleOf(data))
      progress.clear()
      yield describeFailure(data)
    }
  }
  progress.end()
  const path = process.env.TEST_SUMMARY_FILE
  if (path !== undefined) writeFileSync(path, JSON.stringify(summary))
}

/** Suites, files, and parents that fail only because of a test inside them are not tests. */
function isContainer({ name, file, details, nesting }) {
  if (details.type === 'suite') return true
  if (details.error?.failureType === 'subtestsFailed') return true
  return nesting === 0 && details.error === undefined && file?.endsWith(name) === true
}

function titleOf({ name, file, line }) {
  return file === undefined ? name : `${name} (${relative(process.cwd(), file)}:${line})`
}

function describeFailure(data) {
  const error = data.details.error?.cause ?? data.details.error
  return `\nFAILED ${titleOf(data)}\n${inspect(error, { colors: process.stdout.isTTY })}\n\n`
}
