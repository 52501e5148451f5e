// Pruning of a real LevelDB by a process that is killed again and again.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { checkDatabase } from '../../../src/node/check/check.ts'
import { homePaths, makeHome } from '../../../src/state/home/home.ts'
import { keptFrom } from '../../../src/core/sequencing/index.ts'
import { LevelStore } from '../../../src/state/storage/index.ts'
import { aMessage } from '../../support/chain-builder.ts'
import { makeEraHome } from '../../support/era-home.ts'
import { defer, tempDir } from '../../support/scope.ts'
import { childEnvironment } from '../../support/spawn.ts'

const program = fileURLToPath(new URL('../../support/programs/pruning-process.ts', import.meta.url))

test('a database whose process is killed while it lets go of blocks is whole, and goes on with the next', async (t) => {
  const home = tempDir(t)
  const eraBlocks = 100
  const { chain } = await makeEraHome(home, {
    eraBlocks,
    height: 3 * eraBlocks + 20,
    messagesOf: (height) =>
      height < 5
        ? []
        : Array.from({ length: 4 }, (_, at) =>
            aMessage(`message ${height}/${at}`, { lastHeight: height + 9 }),
          ),
  })
  makeHome({ home, genesis: chain.genesis, config: {} })
  const { whole, ids } = keptFrom(chain.state.set, chain.state.set.firstEra + eraBlocks)
  const run = async (killAfterMs?: number): Promise<string> => {
    const child = spawn(process.execPath, [program, home, `${whole}`, `${ids}`], { env: childEnvironment })
    defer(t, () => child.kill('SIGKILL'))
    let out = ''
    const exited = new Promise((resolve) => child.once('close', resolve))
    await new Promise<void>((resolve) => {
      child.stdout.on('data', (text) => {
        out += text
        resolve()
      })
      child.stderr.on('data', (text) => {
        out += text
      })
      child.once('close', () => resolve())
    })
    if (killAfterMs !== undefined) {
      await pause(killAfterMs)
      child.kill('SIGKILL')
    }
    await exited
    return out
  }
  const check = async () => {
    const stored = await LevelStore.open(homePaths(home).database)
    const rebuilt = await LevelStore.open(join(home, 'rebuilt'))
    const { genesis } = chain
    const result = await checkDatabase({ genesis, stored, rebuild: async () => rebuilt, fewestEraBlocks: 4 })
    await stored.close()
    rmSync(join(home, 'rebuilt'), { recursive: true })
    return result
  }
  for (const delayMs of [0, 5, 20]) {
    await run(delayMs)
    assert.deepEqual(
      await check(),
      { problems: [], height: chain.state.height },
      `killed after ${delayMs} ms`,
    )
  }
  assert.match(await run(), /done/)
  assert.deepEqual(await check(), { problems: [], height: chain.state.height })
})
