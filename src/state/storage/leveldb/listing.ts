// Lists a database's directory in bounded steps and memory. An old one has hundreds of thousands of tables.
import { opendir } from 'node:fs/promises'

const stepNames = 512

/** Yields between steps. @returns the names that match. @throws the system error. */
export async function* listInSteps(directory: string, pattern: RegExp): AsyncGenerator<undefined, string[]> {
  const names: string[] = []
  const listing = await opendir(directory, { bufferSize: stepNames })
  try {
    for (let count = 0; ; count += 1) {
      // Only the first read of a step goes to the disk. The others are much cheaper without a promise.
      const isFirst = count % stepNames === 0
      if (isFirst) yield
      const entry = isFirst ? await listing.read() : listing.readSync()
      if (entry === null) return names
      if (pattern.test(entry.name)) names.push(entry.name)
    }
  } finally {
    await listing.close()
  }
}

/** `listInSteps` without pauses. */
export async function namesIn(directory: string, pattern: RegExp): Promise<string[]> {
  for (const steps = listInSteps(directory, pattern); ;) {
    const step = await steps.next()
    if (step.done === true) return step.value
  }
}
