// A reporter for node:test that prints only failures. It writes the count of passed tests and the names of the others as
// JSON to the file named by TEST_SUMMARY_FILE. With TEST_FORBIDS_SKIPS, a skip that is not allowed is a failure.
import { writeFileSync } from 'node:fs'
import { relative } from 'node:path'
import { inspect } from 'node:util'
import { allowedSkips } from '../test/allowed-skips.mjs'

export default async function* report(events) {
  const summary = { passed: 0, failures: [], skipped: [] }
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue
    const reason = type === 'test:pass' ? reasonToSkip(data) : undefined
    if (reason !== undefined && isAllowed(reason)) {
      summary.skipped.push(`${titleOf(data)}: ${reason}`)
    } else if (reason !== undefined) {
      summary.failures.push(`${titleOf(data)}: skipped: ${reason}`)
      yield `\nFAILED ${titleOf(data)}\nIt was skipped, which test/allowed-skips.mjs does not allow: ${reason}\n\n`
    } else if (type === 'test:pass') {
      if (data.details.type !== 'suite') summary.passed += 1
    } else if (data.details.error?.failureType !== 'subtestsFailed') {
      summary.failures.push(titleOf(data))
      yield `\nFAILED ${titleOf(data)}\n${inspect(data.details.error?.cause ?? data.details.error)}\n\n`
    }
  }
  writeFileSync(process.env.TEST_SUMMARY_FILE, JSON.stringify(summary))
}

/** Undefined for a test that ran. */
function reasonToSkip({ skip = false, todo = false }) {
  const reason = skip === false ? todo : skip
  if (reason === false) return undefined
  return typeof reason === 'string' && reason !== '' ? reason : 'no reason given'
}

function isAllowed(given) {
  return !process.env.TEST_FORBIDS_SKIPS || allowedSkips.some(({ reason }) => reason.test(given))
}

function titleOf({ name, file, line }) {
  return file === undefined ? name : `${name} (${relative(process.cwd(), file)}:${line})`
}
