// One minute of real faults in the containers of compose.yaml.
import { test } from 'node:test'
import { whatIsMissing } from '../hostile/compose.ts'
import { assertSurvivesFaults } from '../hostile/testing.ts'

const skip = whatIsMissing() ?? false

test('a network in containers survives a minute of faults', { skip }, (t) =>
  assertSurvivesFaults(t, { ground: 'compose', file: 'containers.json' }),
)
