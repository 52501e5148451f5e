// Homes of validators that joined after genesis: the commands about their signatures know them by their signing record.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { publicKeyOf } from '../../../../src/core/crypto/native/index.ts'
import { homePaths, makeHome } from '../../../../src/state/home/home.ts'
import { withSigningRecord } from '../../../../src/state/home/signing-file.ts'
import { startSigner } from '../../../../src/node/process/signing/signer-process.ts'
import { NodeRecordFile, SigningRecord } from '../../../../src/state/storage/index.ts'
import { ChainBuilder } from '../../../support/chain-builder.ts'
import { diseq } from '../../../support/operators.ts'
import { tempDir } from '../../../support/scope.ts'
import { aPoolCommitment } from '../storage/signing/signing-fixture.ts'

const scratch = tempDir()

const silent = () => {}
const log = { debug: silent, info: silent, warn: silent, error: silent }

test('a home whose keys genesis does not have signs, and may have a signer, once it has a signing record', async () => {
  const { genesis } = await ChainBuilder.create()
  const home = join(scratch, 'home')
  const { keys } = makeHome({ home, genesis, config: {} })
  const start = () => startSigner({ home, socket: join(scratch, 'signer'), nodes: [], log })
  await assert.rejects(
    start(),
    /keys do not belong to a validator of "test"; an incoming validator must first sign with the keys in its node's home/,
  )
  await assert.rejects(
    withSigningRecord(home, async () => {}),
    /not a validator of "test"/,
  )

  const file = new NodeRecordFile(homePaths(home).signingRecord)
  const { hash: genesisHash, faultModel } = genesis
  const votingKey = publicKeyOf(keys.votingSeed)
  const record = await SigningRecord.open({
    ...{ file, genesisHash, faultModel, votingKey },
    sign: () => new Uint8Array(64),
  })
  await record.signAll([aPoolCommitment(7)])
  assert.equal(await withSigningRecord(home, async (opened) => opened.record.number), 1)
  const signer = await start()
  signer.stop()
  assert.equal(await signer.stopped, undefined)
})

test('a lost home whose keys genesis does not have resumes before its first start', async () => {
  const { genesis } = await ChainBuilder.create()
  const home = join(scratch, 'lost')
  makeHome({ home, genesis, config: {} })
  const { code, out, err } = await diseq(['signing', 'resume', '--home', home])
  assert.equal(code, 0, err)
  assert.match(out, /signing will resume once peers/)
})
