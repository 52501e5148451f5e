// The cases of test/conformance/cases.yaml, with every client.
import { after, describe, test } from 'node:test'
import { driven, python, typeScript } from '../../conformance/clients.ts'
import { cases, play } from '../../conformance/play.ts'
import { lacksPythonClient } from '../../support/python.ts'

const driver = process.env.CONFORMANCE_DRIVER
const clients = driver
  ? { [driver]: driven({ after }, () => ['sh', '-c', `exec ${driver}`]) }
  : {
      TypeScript: typeScript,
      'Python Client': python({ after }, 'Client'),
      'Python AsyncClient': python({ after }, 'AsyncClient'),
    }

function playAll(some: typeof cases): void {
  for (const each of some)
    for (const [name, connect] of Object.entries(clients)) {
      const skip = name.startsWith('Python') && lacksPythonClient()
      test(`${name}: ${each.title}`, { skip, timeout: 120_000 }, (t) => play(t, each, connect))
    }
}

describe('conformance', { concurrency: 24 }, () => playAll(cases.filter(({ isLarge }) => !isLarge)))
describe('conformance with large messages', () => playAll(cases.filter(({ isLarge }) => isLarge)))
