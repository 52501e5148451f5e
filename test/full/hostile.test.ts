// One minute of real faults in a closed network of two sites behind sentries, by name. The fixed plan starts with cuts
// between the sentries while DNS is down, and has most kinds of fault. test/soak has a longer run with a fresh plan.
import { test } from 'node:test'
import { whatIsMissing } from '../hostile/namespaces.ts'
import { assertSurvivesFaults } from '../hostile/testing.ts'
import { isLong } from '../support/extent.ts'

const skip = whatIsMissing() ?? false

test('a network survives a minute of faults: nothing is lost, duplicated or double-signed', { skip }, (t) =>
  assertSurvivesFaults(t, { ground: 'namespaces', file: 'two-sites.json', isMeasured: isLong }),
)
