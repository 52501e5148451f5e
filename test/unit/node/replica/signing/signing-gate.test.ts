// When a validator may sign, and the height that it reports. test/protocol/recovery-rules.test.ts compares the same code
// with the specification.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setOfGenesis } from '../../../../../src/core/codec/index.ts'
import { isWitnessBy, SigningGate } from '../../../../../src/node/replica/signing/signing-gate.ts'
import { aChain } from '../../network/signed-frames.ts'

const { genesis } = aChain()
const set = setOfGenesis(genesis)
const signedAt = (kind: string, height: number) => ({ entries: () => [{ subject: { kind, height } }] })

test('a validator at height 5 reports it only if its record is whole and has no later vote', () => {
  const rows: [state: object | undefined, maySign: boolean, reported: number][] = [
    [{}, true, 5],
    [undefined, false, 0],
    [{ gap: {} }, false, 0],
    [{ halted: 'used-elsewhere' }, true, 0],
    [{ signerState: 'record-older' }, true, 0],
    [{ signerState: 'signer-away' }, true, 0],
    [{ firstHeight: 6 }, true, 6],
    [{ firstHeight: 5, votedHeight: 6 }, true, 0],
    [{ votedHeight: 5 }, true, 5],
    [signedAt('notarize', 5), true, 5],
    [signedAt('notarize', 6), true, 0],
    [signedAt('pool-commitment', 6), true, 5],
  ]
  for (const [at, [state, ...expected]] of rows.entries()) {
    const gate = new SigningGate({
      genesis,
      signing: state && { firstHeight: 0, entries: () => [], ...state },
    })
    const verdict = () => [
      gate.maySign,
      gate.reportedHeight({ context: { height: 5 } }, { state: { height: 4, set, nextSet: set } }),
    ]
    assert.deepEqual(verdict(), [false, 0], 'it has not asked its peers yet')
    gate.hasAsked = true
    assert.deepEqual(verdict(), expected, `row ${at}`)
  }
})

test('a peer is a witness if it reports a height, and none beyond its next', () => {
  const verdicts = [0, 1, 5, 6].map((height) => isWitnessBy({ finalHeight: 4, holding: { height } }))
  assert.deepEqual(verdicts, [false, true, true, false])
})
