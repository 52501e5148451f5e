// A fork whose operators have to agree on a side: the command tells how far this validator has voted.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { publicKeyOf } from '../../../../src/core/crypto/native/index.ts'
import { homePaths, makeHome } from '../../../../src/state/home/home.ts'
import { ForkFile, NodeRecordFile, SigningRecord } from '../../../../src/state/storage/index.ts'
import { ChainBuilder } from '../../../support/chain-builder.ts'
import { diseq } from '../../../support/operators.ts'
import { tempDir } from '../../../support/scope.ts'
import { aVote } from '../storage/signing/signing-fixture.ts'

test('a fork is shown with the highest height that this validator voted to finalize', async (t) => {
  const folder = tempDir(t)
  const home = join(folder, 'home')
  const { genesis } = await ChainBuilder.create()
  const { keys } = makeHome({ home, genesis, config: {} })
  const { forks, signingRecord } = homePaths(home)
  const finalizationOf = (digits: string) => ({
    ...{ kind: 'finalization' as const, height: 7, view: 1, blockId: digits.repeat(32) },
    signatures: [{ validator: 0, signature: new Uint8Array(64) }],
  })
  await new ForkFile(forks).save([{ height: 7, finalizations: [finalizationOf('aa'), finalizationOf('bb')] }])
  const shown = async () => JSON.parse((await diseq(['fork', '--home', home, '--json'])).out).fork.finalizedTo
  assert.equal(await shown(), 0)

  const record = await SigningRecord.open({
    ...{ genesisHash: genesis.hash, faultModel: genesis.faultModel, votingKey: publicKeyOf(keys.votingSeed) },
    ...{ file: new NodeRecordFile(signingRecord), sign: () => new Uint8Array(64) },
  })
  await record.signAll([aVote('finalize', 9, 0), aVote('notarize', 10, 0)])
  await record.close()
  assert.equal(await shown(), 9)
  assert.match((await diseq(['fork', '--home', home])).out, /voted to finalize +up to height 9/)
})
