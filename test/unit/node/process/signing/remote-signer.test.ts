import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { makeHome } from '../../../../../src/state/home/home.ts'
import { writeKeys } from '../../../../../src/state/home/keys.ts'
import { reachSigner } from '../../../../../src/node/process/signing/remote-signer.ts'
import { startSigner } from '../../../../../src/node/process/signing/signer-process.ts'
import { ValidatorSets } from '../../../../../src/node/replica/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { defer, tempDir } from '../../../../support/scope.ts'

test('a node with an empty database follows the chain though its signer’s validator joined later', async (t) => {
  const folder = tempDir(t)
  const { genesis, keys } = await ChainBuilder.create()
  const own = keys[3] ?? assert.fail()
  const home = join(folder, 'home')
  writeKeys(home, own)
  makeHome({ home, genesis, config: {} })
  const silent = () => {}
  const warnings: string[] = []
  const log = {
    debug: silent,
    info: silent,
    warn: (_: object, text: string) => warnings.push(text),
    error: silent,
  }
  const path = join(folder, 'socket')
  const signer = await startSigner({ home, socket: path, nodes: [], log })
  defer(t, async () => {
    signer.stop()
    await signer.stopped
  })
  // As the node knows the chain, the validator has not joined yet.
  const sets = new ValidatorSets(genesis)
  Object.defineProperty(sets, 'indexOf', { value: () => undefined })
  const store = { signingNumber: 0, noteSigningNumber: async () => undefined }
  const missingBlockPath = join(home, 'missing-block')
  const reach = () =>
    reachSigner({
      ...{ address: { path }, localIdentity: { genesis, keys: own }, store, sets, log },
      missingBlockPath,
      onFatal: assert.ifError,
      onOpen: (close) => defer(t, close),
    })
  const role = await reach()
  assert.deepEqual(
    await role.signing?.signAll([{ kind: 'vote', body: { kind: 'nullify', height: 1, view: 0 } }]),
    [],
  )
  assert.match(warnings.join(), /not in the known validator set/)
  assert.equal(await role.attestingKey(), undefined, 'a signer attests only if its operator allows it')
  assert.match(warnings.join(), /start the signer with --attest/)
  role.missingBlock?.save(9)
  while (!existsSync(missingBlockPath)) await turn()
  assert.equal((await reach()).missingBlock?.height, 9, 'the next start reads what this one has saved')
})
