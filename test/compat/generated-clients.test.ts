// Tests clients that generators make of `/openapi.json` in four languages: each compiles, sends a message to a running
// node with a token, and reads it again, although every response has new fields. The generators come from the package
// registries. A language whose tools are missing is skipped by name.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { closed, setAccounts, tokenOf, tokensOf } from '../support/accounts.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { defer } from '../support/scope.ts'
import { runProgram } from '../support/spawn.ts'

const programs = fileURLToPath(new URL('./clients/', import.meta.url))
const token = tokenOf('acme')
const goGenerator = 'github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.9.0'
const goRuntime = 'github.com/oapi-codegen/runtime@v1.11.1'
const withoutExtras = 'apiTests=false,modelTests=false,apiDocs=false,modelDocs=false'
const npmPackages = ['openapi-typescript@7.13.0', 'openapi-fetch@0.17.0', 'typescript@5.9.3']

/** Runs a program in a folder. @returns its output. @throws an error with all of its output if it fails. */
type Run = (command: string, ...args: string[]) => Promise<string>

interface Language {
  readonly name: string
  /** Commands that succeed if the tools are installed. */
  readonly tools: readonly string[]
  /** Makes the client in the folder of `run`, compiles the program and calls a node with it. */
  readonly call: (run: Run, folder: string, address: string) => Promise<string>
}

const languages: readonly Language[] = [
  {
    name: 'Go',
    tools: ['go version'],
    call: async (run, folder, address) => {
      mkdirSync(join(folder, 'api'))
      copyFileSync(join(programs, 'main.go'), join(folder, 'main.go'))
      const made = ['-generate', 'types,client', '-package', 'api', '-o', 'api/api.go', '../openapi.json']
      await run('go', 'run', goGenerator, ...made)
      await run('go', 'mod', 'init', 'example.test/client')
      await run('go', 'get', goRuntime)
      return run('go', 'run', '.', address, token)
    },
  },
  {
    // This one sends a token only as the document says, and by default refuses unknown fields.
    name: 'Go of openapi-generator',
    tools: ['go version', 'openapi-generator-cli version'],
    call: async (run, folder, address) => {
      const go = [
        '-g',
        'go',
        '-o',
        'api',
        '--global-property',
        withoutExtras,
        '-p',
        'withGoMod=false,enumClassPrefix=true',
      ]
      await run('openapi-generator-cli', 'generate', '-i', '../openapi.json', ...go)
      copyFileSync(join(programs, 'main.openapi-generator.go'), join(folder, 'main.go'))
      await run('go', 'mod', 'init', 'example.test/client')
      return run('go', 'run', '.', address, token)
    },
  },
  {
    name: 'Java',
    tools: ['mvn --version', 'openapi-generator-cli version'],
    call: async (run, folder, address) => {
      const java = ['-g', 'java', '--library', 'native', '--global-property', withoutExtras]
      await run('openapi-generator-cli', 'generate', '-i', '../openapi.json', ...java)
      copyFileSync(join(programs, 'Main.java'), join(folder, 'src/main/java/Main.java'))
      const libraries = ['dependency:build-classpath', '-Dmdep.outputFile=libraries']
      await run('mvn', '-q', '-B', '-Denforcer.skip', 'compile', ...libraries)
      const path = `target/classes:${readFileSync(join(folder, 'libraries'), 'utf8')}`
      return run('java', '-cp', path, 'Main', address, token)
    },
  },
  {
    name: 'Python',
    tools: ['openapi-python-client --version'],
    call: async (run, folder, address) => {
      await run('openapi-python-client', 'generate', '--path', '../openapi.json', '--meta', 'none')
      copyFileSync(join(programs, 'main.py'), join(folder, 'main.py'))
      return run('python3', 'main.py', address, token)
    },
  },
  {
    name: 'TypeScript',
    tools: ['npm --version'],
    call: async (run, folder, address) => {
      copyFileSync(join(programs, 'main.mts'), join(folder, 'main.mts'))
      writeFileSync(join(folder, 'package.json'), '{}')
      await run('npm', 'install', '--no-audit', '--no-fund', ...npmPackages)
      await run('node_modules/.bin/openapi-typescript', '../openapi.json', '-o', 'api.d.ts')
      const types = fileURLToPath(new URL('../../node_modules/@types', import.meta.url))
      const strict = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'esnext']
      await run('node_modules/.bin/tsc', ...strict, '--typeRoots', types, '--types', 'node', 'main.mts')
      return run(process.execPath, 'main.mts', address, token)
    },
  },
]

test('clients generated from the description compile, send and read', { timeout: 900_000 }, async (t) => {
  const { addresses, folder, testnet } = await aLocalNetwork(t, { validators: 1 })
  const [node = ''] = addresses
  const acme = { read: 'all', ...tokensOf('acme') } as const
  await setAccounts(testnet.nodes[0]?.home ?? '', { ...closed, accounts: { acme } })
  writeFileSync(join(folder, 'openapi.json'), await (await fetch(`${node}/openapi.json`)).text())
  const address = await aLaterRelease(t, node)
  assert.equal((await fetch(`${address}/v1/status`)).status, 401)
  for (const { name, tools, call } of languages) {
    const missing = tools.find((tool) => !isThere(tool))
    const skip = missing === undefined ? false : `${missing.split(' ', 1)} is missing`
    await t.test(name, { skip }, async (t) => {
      const place = join(folder, name)
      mkdirSync(place)
      const read = JSON.parse(await call(runIn(t, place), place, address)) as Record<string, unknown>
      const { startedAt, time, genesisTime, id, ...rest } = read
      assert.match(String(id), /^[0-9a-f]{64}$/)
      // Milliseconds of this century do not fit 32 bits.
      for (const each of [startedAt, time, genesisTime])
        assert.ok(Number(each) > 1_700_000_000_000, `${each}`)
      const expected = { state: 'final', timestamp: 4_000_000_000, data: `from ${name}`, isAbsent: true }
      assert.deepEqual(rest, expected)
    })
  }
})

/** A proxy that adds a field to every object of the node's responses. */
async function aLaterRelease(t: TestContext, node: string): Promise<string> {
  const server = createServer(async (request, response) => {
    const {
      method = 'GET',
      url,
      headers: { authorization = '' },
    } = request
    const headers = { authorization, 'content-type': 'application/json' }
    const reply = await fetch(`${node}${url}`, { method, headers, body: (await text(request)) || null })
    const later = JSON.parse(await reply.text(), (_key, value) =>
      value?.constructor === Object ? { ...value, addedLater: { count: 1 } } : value,
    )
    response.writeHead(reply.status, { 'content-type': reply.headers.get('content-type') ?? '' })
    response.end(JSON.stringify(later))
  }).listen(0, '127.0.0.1')
  defer(t, () => server.close().closeAllConnections())
  await once(server, 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

function isThere(tool: string): boolean {
  const [command = '', ...args] = tool.split(' ')
  return spawnSync(command, args).status === 0
}

function runIn(t: TestContext, cwd: string): Run {
  return async (command, ...args) => {
    const { code, out, err } = await runProgram(t, command, args, { cwd })
    assert.equal(code, 0, `${command} ${args.join(' ')}\n${out}\n${err}`)
    return out
  }
}
