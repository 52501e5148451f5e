import { describe, test } from 'node:test'
import { followProcedures } from '../../support/manual/procedures.ts'
import { soakSample } from '../../support/sample.ts'

describe('every procedure of the manual, with four validators', () => {
  for (const isBusy of soakSample([false, true], 1 / 2))
    test(isBusy ? 'under load' : 'idle', (t) => followProcedures(t, { validators: 4, isBusy }))
})
