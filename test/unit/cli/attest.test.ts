import assert from 'node:assert/strict'
import { test } from 'node:test'
import { diseq } from '../../support/operators.ts'

test('wrong calls of attest are refused with a sentence, before a node is asked', async () => {
  const address = `0x${'Ab'.repeat(20)}`
  const list = '00'.repeat(16)
  for (const [args, sentence] of [
    [[], /exactly one of these/],
    [['--contract', '--record', '1'], /exactly one of these/],
    [['abc'], /64 hex digits/],
    [['--contract'], /--genesis is needed/],
    [['--attesters'], /--genesis is needed/],
    [['--record', '1', '--recorded'], /the id of a message is needed/],
    [['--check', '0x12'], /list in hex/],
    [['--after', 'soon'], /list in hex/],
    [['--record', '1', '--list', '0x12'], /list in hex/],
    [['--contract', '--list', list], /calls with signatures/],
    [['ab'.repeat(32), '--recorded', '--list', list], /calls with signatures/],
    [['--namespace', 'a', '--inbox', address, '--list', list], /calls with signatures/],
    [['--inbox', address], /--namespace is needed/],
    [['--namespace', 'a', '--inbox', address.slice(0, -1)], /40 hex digits/],
    [['--namespace', 'ä'.repeat(33)], /1 to 64 bytes/],
    [['--namespace', 'a', '--blocks', '1001'], /--blocks/],
  ] as const) {
    const { code, err } = await diseq(['attest', ...args])
    assert.equal(code, 2, err)
    assert.match(err, sentence)
  }
  const { out } = await diseq(['attest', '--namespace', 'ä'.repeat(32), '--inbox', address, '--json'])
  assert.match(JSON.parse(out).data, /0{24}(ab){20}.*(c3a4){32}$/)
})
