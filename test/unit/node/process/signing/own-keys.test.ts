import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { makeHome } from '../../../../../src/state/home/home.ts'
import { writeKeys } from '../../../../../src/state/home/keys.ts'
import { openSigning } from '../../../../../src/node/process/signing/own-keys.ts'
import { ValidatorSets } from '../../../../../src/node/replica/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { tempDir } from '../../../../support/scope.ts'
import { MemoryRecordFile } from '../../../state/storage/signing/signing-fixture.ts'

test('a node that has found its record missing does not sign after a restart with an empty database', async (t) => {
  const home = join(tempDir(t), 'home')
  const { genesis, keys } = await ChainBuilder.create()
  writeKeys(home, keys[0] ?? assert.fail())
  makeHome({ home, genesis, config: {} })
  const [file, path] = [new MemoryRecordFile(), join(home, 'signing-record')]
  const start = async (signingNumber: number) => {
    let stop = async () => {}
    const { signing, problem } = await openSigning({
      ...{ home, path, file, store: { signingNumber }, sets: new ValidatorSets(genesis) },
      log: { error: () => undefined },
      onLocked: (end) => {
        stop = end
      },
    })
    await stop()
    return signing === undefined ? problem?.code : 'signing'
  }
  assert.deepEqual(
    [await start(0), await start(7), await start(0)],
    ['signing', 'record-missing', 'record-missing'],
  )
})
