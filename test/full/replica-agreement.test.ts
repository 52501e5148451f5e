// test/compat/replicas.test.ts has the other runtimes and drivers.
import { test } from 'node:test'
import { isLong } from '../support/extent.ts'
import { clientPython, lacksPythonClient } from '../support/python.ts'
import { assertAgreement } from '../support/replicas/agreement.ts'

test('replicas in both languages agree on random messages', { skip: lacksPythonClient() }, (t) =>
  assertAgreement(t, isLong ? 20_000 : 1_000, [
    [process.execPath, 'replica.mjs'],
    [clientPython(), 'replica.py'],
  ]),
)
