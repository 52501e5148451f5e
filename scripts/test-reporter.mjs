// A reporter for node:test that prints only failures. It writes the count of passed tests and the names of the others as
// JSON to the file named by TEST_SUMMARY_FILE.
import { writeFileSync } from 'node:fs'
import { relative } from 'node:path'
import { inspect } from 'node:util'

export default async function* report(events) {
  const summary = { passed: 0, failures: [], skipped: [] }
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue
    if (type === 'test:pass' && data.skip !== undefined && data.skip !== false) {
      const reason = typeof data.skip === 'string' && data.skip !== '' ? data.skip : 'no reason given'
      summary.skipped.push(`${titleOf(data)}: ${reason}`)
    } else if (type === 'test:pass') {
      if (data.details.type !== 'suite') summary.passed += 1
    } else if (data.details.error?.failureType !== 'subtestsFailed') {
      summary.failures.push(titleOf(data))
      yield `\nFAILED ${titleOf(data)}\n${inspect(data.details.error?.cause ?? data.details.error)}\n\n`
    }
  }
  writeFileSync(process.env.TEST_SUMMARY_FILE, JSON.stringify(summary))
}

function titleOf({ name, file, line }) {
  return file === undefined ? name : `${name} (${relative(process.cwd(), file)}:${line})`
}
