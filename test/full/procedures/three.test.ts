import { describe, test } from 'node:test'
import { isLong } from '../../support/extent.ts'
import { followProcedures } from '../../support/manual/procedures.ts'

describe('every procedure of the manual, with three validators', () => {
  test(isLong ? 'under load' : 'idle', (t) => followProcedures(t, { validators: 3, isBusy: isLong }))
})
