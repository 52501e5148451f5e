// A program that opens copies of a database as a starting node does, while failing-calls.c makes each call fail in turn:
// that call alone, and all calls from it on. The next start must find all data.
// LevelDB's repair may abort the process after an error; the same command then continues.
// Arguments: an empty folder, a scenario, and the first call and the step between calls.
import assert from 'node:assert/strict'
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { homePaths } from '../../../src/state/home/home.ts'
import { openDatabase } from '../../../src/node/process/history/open-database.ts'
import { prepareRepair } from '../../../src/node/process/history/repair.ts'
import { LevelStore } from '../../../src/state/storage/index.ts'
import { aMessage, ChainBuilder } from '../chain-builder.ts'

const [folder = '', scenario, first, step] = process.argv.slice(2)
const [template, home] = [join(folder, 'template'), join(folder, 'home')]
const [failedCalls, progress] = [join(folder, 'failed'), join(folder, 'progress')]
const log = { debug() {}, info() {}, warn() {}, error() {} }
const height = 6

/** Its first blocks are in a table, and the others in the log. Messages are in value files. */
async function write(directory: string, blocks: number): Promise<ChainBuilder> {
  const level = await LevelStore.open(directory)
  const chain = await ChainBuilder.create({ store: level })
  for (let at = 1; at <= blocks; at += 1) {
    await chain.addBlock({ messages: [aMessage(`${at}`.repeat(40_000))] })
    if (at === 2) await level.compact({ gte: Uint8Array.of(0), lt: Uint8Array.of(0) })
  }
  if (directory === homePaths(template).database) {
    const batch = chain.batch([aMessage('pending'.repeat(6_000))])
    await chain.store.saveStep({ batches: [{ batch, receivedAt: 5, pinned: true }] })
    await chain.store.noteSigningNumber(7)
  }
  await level.close()
  return chain
}

const { database, joiningDatabase } = homePaths(template)
const { genesis } = await ChainBuilder.create()
if (!existsSync(template)) {
  await write(database, scenario === 'state sync' ? 3 : height)
  if (scenario === 'state sync') await write(joiningDatabase, height)
  if (scenario === 'rebuild') writeFileSync(join(database, 'CURRENT'), 'MANIFEST-999999\n')
}

/** @returns what the node has. */
async function start(): Promise<unknown> {
  const closing: (() => Promise<void>)[] = []
  const ignore = () => undefined
  const options = {
    home,
    log,
    localIdentity: { genesis, keys: { nodeSeed: new Uint8Array(32) } },
    onWrite: ignore,
    onFailure: ignore,
  }
  try {
    const { store, old } = await openDatabase({
      ...options,
      maxOpenFiles: 64,
      onOpen: (end) => closing.push(end),
    })
    let blocks = 0
    while ((await (old?.blockAt(blocks + 1) ?? store.readFinal(blocks + 1))) !== undefined) blocks += 1
    const pending = (await store.loadPool()).length
    return { blocks, pending, signingNumber: store.signingNumber, old: old && [old.tip.height, old.isWhole] }
  } catch (error) {
    for (const end of closing.splice(0).reverse()) await end()
    if (await prepareRepair({ home, error, log })) return await start()
    throw error
  } finally {
    for (const end of closing.reverse()) await end()
  }
}

const due = {
  blocks: height,
  pending: 1,
  signingNumber: 7,
  old: scenario === 'rebuild' ? [height, true] : undefined,
}
const aborted = existsSync(progress) ? Number(readFileSync(progress, 'utf8')) : undefined
rmSync(progress, { force: true })
if (aborted !== undefined) assert.deepEqual(await start(), due, `after an abort at call ${aborted}`)
let call = aborted === undefined ? Number(first) : aborted + Number(step)
for (let hasFailed = true; hasFailed; call += Number(step))
  for (const last of [1e9, call]) {
    for (const path of [home, failedCalls]) rmSync(path, { recursive: true, force: true })
    cpSync(template, home, { recursive: true })
    writeFileSync(progress, `${call}`)
    Object.assign(process.env, { FAILED_CALLS: failedCalls, FAIL_TO: `${last}`, FAIL_FROM: `${call}` })
    const during = await start().catch(() => due)
    process.env.FAIL_FROM = ''
    hasFailed = existsSync(failedCalls)
    const what = `calls ${call} to ${last}, from ${hasFailed && readFileSync(failedCalls, 'utf8').split('\n')[0]}`
    rmSync(progress)
    const after = await start().catch(String)
    assert.deepEqual({ what, during, after }, { what, during: due, after: due })
  }
console.log(call)
