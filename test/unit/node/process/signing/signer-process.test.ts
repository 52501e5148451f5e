import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { homePaths, makeHome } from '../../../../../src/state/home/home.ts'
import { writeKeys } from '../../../../../src/state/home/keys.ts'
import { type SignerOptions, startSigner } from '../../../../../src/node/process/signing/signer-process.ts'
import { connectTls, SignerClient, createTlsIdentity } from '../../../../../src/node/signer/index.ts'
import { lockRecord, NodeRecordFile } from '../../../../../src/state/storage/index.ts'
import { ChainBuilder } from '../../../../support/chain-builder.ts'
import { defer, tempDir } from '../../../../support/scope.ts'
import { aVote } from '../../../state/storage/signing/signing-fixture.ts'

const silent = () => {}
const log = { debug: silent, info: silent, warn: silent, error: silent }

async function aHome(t: TestContext) {
  const folder = tempDir(t)
  const home = join(folder, 'home')
  const { genesis, keys } = await ChainBuilder.create()
  writeKeys(home, keys[0] ?? assert.fail())
  makeHome({ home, genesis, config: {} })
  const socket = join(folder, 'socket')
  const start = (options: Partial<SignerOptions> = {}) =>
    startSigner({ home, socket, nodes: [], log, ...options })
  return { home, genesis, socket, start }
}

test('a signer leaves a file alone that is in the place of its socket', async (t) => {
  const { socket, start } = await aHome(t)
  writeFileSync(socket, 'precious')
  await assert.rejects(start(), {
    code: 'wrong-config',
    message: /not a socket already exists; choose another/,
  })
  assert.equal(readFileSync(socket, 'utf8'), 'precious')
})

test('a socket that cannot be made is refused with the reason', async (t) => {
  const { home, start } = await aHome(t)
  const missing = join(home, 'missing', 'socket')
  await assert.rejects(start({ socket: missing }), {
    message: /the directory does not exist; choose another/,
  })
  const long = join(home, 'x'.repeat(108))
  await assert.rejects(start({ socket: long }), {
    message: /a socket path is limited to \d+ bytes, but this/,
  })
})

test('a signer that may not sign leaves the socket of the one that does, though nobody answers there', async (t) => {
  const { home, socket, start } = await aHome(t)
  // Left as by a killed process: closing removes only the name that it was made with.
  const server = createServer().listen(socket)
  await once(server, 'listening')
  renameSync(socket, `${socket}.kept`)
  server.close()
  renameSync(`${socket}.kept`, socket)
  const unlock = await lockRecord(homePaths(home).signingRecord)
  await assert.rejects(start(), { code: 'home-locked' })
  assert.ok(existsSync(socket))
  await unlock()
  const signer = await start()
  signer.stop()
  assert.equal(await signer.stopped, undefined)
})

test('a node that the signer refuses again and again is in its log once', async (t) => {
  const { start } = await aHome(t)
  const warnings: string[] = []
  const signer = await start({
    listen: { host: '127.0.0.1', port: 0 },
    log: { ...log, warn: (_: unknown, text?: string) => void warnings.push(text ?? '') },
  })
  defer(t, () => signer.stop())
  const [, port = '', signerKey = ''] = /:(\d+)\/(\w+)$/.exec(signer.addresses[1] ?? '') ?? []
  const identity = createTlsIdentity(new Uint8Array(32))
  for (let times = 0; times < 3; times++) {
    const stream = connectTls({ host: '127.0.0.1', port: Number(port), signerKey, identity })
    const [reply] = await once(stream, 'data')
    assert.match(String(reply), /not authorized by the signer; start the signer with --node/)
    stream.destroy()
  }
  assert.deepEqual(warnings, ['rejected a node that is not listed in --node'])
})

test('a signer that stops keeps its lock until a running write has ended', async (t) => {
  const { home, genesis, socket, start } = await aHome(t)
  const path = homePaths(home).signingRecord
  const file = new NodeRecordFile(path)
  const [begun, goOn] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const signer = await start({
    file: {
      read: () => file.read(),
      append: (bytes) => file.append(bytes),
      replace: async (bytes) => {
        begun.resolve()
        await goOn.promise
        await file.replace(bytes)
      },
    },
  })
  const node = new SignerClient({
    connect: () => connect(socket),
    genesisHash: genesis.hash,
    databaseNumber: () => 0,
    log,
  })
  defer(t, () => node.close())
  node.sign([aVote('notarize', 1, 0)]).catch(silent)
  await begun.promise
  signer.stop()
  // Takes longer than to give a lock back.
  for (const other of ['one', 'two']) await (await lockRecord(`${path}-${other}`))()
  await assert.rejects(lockRecord(path), { code: 'home-locked' })
  goOn.resolve()
  assert.equal(await signer.stopped, undefined)
  await (await lockRecord(path))()
  assert.match(readFileSync(path, 'utf8'), /notarize/)
})
