// Clients of a Celestia node, built from the package registries, use the blob API of a running node by HTTP and WebSocket. They
// pause for longer than connections without a sign of life used to last. A language whose tools are missing is skipped by
// name.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { closed, setAccounts, tokenOf, tokensOf } from '../support/accounts.ts'
import { freePorts } from '../support/free-ports.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { tempDir } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'

const programs = fileURLToPath(new URL('./clients/', import.meta.url))
const pauseSeconds = 75

/** Builds a client in a folder. @returns the program. */
type Build = (run: (command: string, ...args: string[]) => Promise<void>, folder: string) => Promise<string>

const goClient =
  (version: string): Build =>
  async (run, folder) => {
    copyFileSync(join(programs, 'rollup.go'), join(folder, 'main.go'))
    await run('go', 'mod', 'init', 'example.test/rollup')
    await run('go', 'get', `github.com/filecoin-project/go-jsonrpc@${version}`)
    await run('go', 'build', '-o', 'rollup', '.')
    return join(folder, 'rollup')
  }

const manifest = `[package]
name = "rollup"
version = "0.0.0"
edition = "2024"
rust-version = "1.100"

[profile.dev]
debug = false
incremental = false

[dependencies]
celestia-rpc = { version = "=1.3.0", default-features = false }
celestia-types = "=1.3.0"
futures-util = "=0.3.34"
serde_json = "=1.0.158"
tokio = { version = "=1.55.1", features = ["macros", "rt-multi-thread", "time"] }
`

const clients: readonly { readonly name: string; readonly tool: string; readonly build: Build }[] = [
  // The first one answers no pings.
  { name: 'go-jsonrpc 0.10.1', tool: 'go', build: goClient('v0.10.1') },
  { name: 'go-jsonrpc 0.10.3', tool: 'go', build: goClient('v0.10.3') },
  {
    name: 'celestia-rpc 1.3.0',
    tool: 'cargo',
    build: async (run, folder) => {
      mkdirSync(join(folder, 'src'))
      copyFileSync(join(programs, 'rollup.rs'), join(folder, 'src/main.rs'))
      writeFileSync(join(folder, 'Cargo.toml'), manifest)
      await run('cargo', 'build', '--quiet')
      return join(process.env.CARGO_TARGET_DIR ?? join(folder, 'target'), 'debug/rollup')
    },
  },
]

// Each client has a node of its own, so they can all pause at the same time.
describe('clients of a Celestia node write and read blobs', { concurrency: true }, () => {
  for (const { name, tool, build } of clients) {
    const skip = spawnSync(tool, ['version']).status === 0 ? false : `${tool} is missing`
    test(name, { skip }, async (t) => {
      const folder = tempDir(t)
      const program = await build(
        async (command, ...args) => void (await run(t, folder, command, args)),
        folder,
      )
      const network = await aLocalNetwork(t, { validators: 1 })
      const port = await freePorts(1)
      await network.stop(0)
      await network.start(0, { blobApi: `127.0.0.1:${port}` })
      // The Go client sends a token as ev-node does.
      const rollup = { ...tokensOf('rollup'), namespaces: ['0x*'], read: 'own' } as const
      if (tool === 'go')
        await setAccounts(network.testnet.nodes[0]?.home ?? '', { ...closed, accounts: { rollup } })
      const answers = await Promise.all(
        ['http', 'ws'].map((protocol) =>
          run(t, folder, program, [
            `${protocol}://127.0.0.1:${port}`,
            String(pauseSeconds),
            tokenOf('rollup'),
          ]),
        ),
      )
      const isRight = {
        isWhole: true,
        isIncluded: true,
        isSynced: true,
        refusal: true,
        isThereAfterPause: true,
      }
      for (const answer of answers) assert.deepEqual(JSON.parse(answer), { all: 1, ...isRight })
    })
  }
})

async function run(t: TestContext, cwd: string, command: string, args: readonly string[]): Promise<string> {
  const { code, out, err } = await runProgram(t, command, args, { cwd })
  assert.equal(code, 0, `${command} ${args.join(' ')}\n${out}\n${err}`)
  return out
}
