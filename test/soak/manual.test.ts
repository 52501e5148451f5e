// The section that rehearses, on one machine, the procedures that test/full/manual.test.ts follows on several.
import { test } from 'node:test'
import { Manual } from '../support/manual/manual.ts'

test('a fifth validator joins the network of one machine', async (t) => {
  const manual = await Manual.open(t, { people: ['reader'] })
  await manual.follow('docs/run/validators.md', 'Rehearse on one machine')
})
