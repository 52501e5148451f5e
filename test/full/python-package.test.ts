// What Python users get: the package, installed as its guide says, on real nodes. Needs the package registry.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, globSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { closed, setAccounts, tokenOf, tokensOf } from '../support/accounts.ts'
import { aLocalNetwork } from '../support/local-network.ts'
import { Manual } from '../support/manual/manual.ts'
import { lacksPythonClient, pythonFolder } from '../support/python.ts'
import { tempDir } from '../support/scope.ts'
import { type Child, childEnvironment, runProgram, spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const env = { ...childEnvironment, PYTHONDONTWRITEBYTECODE: '1' }

test('the Python package', { skip: lacksPythonClient() || lacksRegistry() }, async (t) => {
  const manual = await Manual.open(t, { people: ['reader'] })
  const reader = manual.machine('reader')
  const tool = (name: string) => join(reader.folder, '.venv/bin', name)

  await t.test('does what the README and its guide say', async () => {
    await manual.follow('README.md')
    await manual.follow('docs/guides/python.md')
  })
  await t.test('keeps the ledger of the guide to a replicated application', () =>
    manual.follow('docs/guides/replicated-application.md'),
  )
  await t.test('shares a private namespace, and proves and erases a record', async (t) => {
    await manual.follow('docs/guides/private-data.md')
    writeFileSync(join(reader.folder, 'large'), Buffer.alloc(3_000_000, 'abc'))
    writeFileSync(join(reader.folder, 'large.salt'), Buffer.alloc(32, 1))
    assert.equal(
      await run(t, tool('python'), ['fingerprint.py', 'large'], reader.folder),
      await run(t, process.execPath, ['fingerprint.mjs', 'large'], reader.folder),
    )
  })
  await reader.close()

  await t.test('passes the test in the guide to testing', () =>
    manual.follow('docs/guides/testing.md', 'From Python and other languages'),
  )

  await t.test('serves a customer while its token is rotated and a node stops', (t) => serveCustomer(t, tool))

  await t.test('passes its unit tests, ruff and mypy', async (t) => {
    await run(t, tool('pip'), ['install', '--no-compile', `${pythonFolder}[checks]`])
    await run(t, tool('python'), ['-m', 'unittest', 'discover', 'tests'], pythonFolder)
    await run(t, tool('ruff'), ['format', '--diff', '--no-cache'], pythonFolder)
    await run(t, tool('ruff'), ['check', '--no-cache'], pythonFolder)
    await run(t, tool('mypy'), ['--cache-dir', tempDir(t)], pythonFolder)
    const example = '../examples/private'
    await run(t, tool('ruff'), ['check', '--no-cache', '--config', 'pyproject.toml', example], pythonFolder)
    await run(t, tool('mypy'), ['--cache-dir', tempDir(t), example], pythonFolder)
  })

  await t.test(
    'becomes a wheel from a git URL, which installs with its types, license and command',
    async (t) => {
      const [repository, wheels, target] = [tempDir(t), tempDir(t), tempDir(t)]
      cpSync(pythonFolder, join(repository, 'python'), { recursive: true })
      const author = [
        '-c',
        'user.name=Test',
        '-c',
        'user.email=test@example.org',
        '-c',
        'commit.gpgsign=false',
      ]
      for (const args of [['init'], ['add', '.'], [...author, 'commit', '-m', 'Add the package']])
        await run(t, 'git', args, repository)
      const url = `git+${pathToFileURL(repository)}#subdirectory=python`
      await run(t, tool('pip'), ['wheel', '--no-deps', url], wheels)
      const [wheel = ''] = readdirSync(wheels)
      assert.match(wheel, /^diseq-[\d.]+-py3-none-any\.whl$/)
      await run(t, tool('pip'), ['install', '--no-deps', '--target', target, wheel], wheels)
      const installed = readdirSync(target).filter((name) => !/dist-info|pycache/.test(name))
      assert.deepEqual(installed.sort(), ['bin', 'diseq', 'diseq_verify.py'])
      for (const file of ['diseq/py.typed', 'bin/diseq-verify'])
        assert.ok(existsSync(join(target, file)), file)
      assert.equal(globSync('*.dist-info/licenses/LICENSE', { cwd: target }).length, 1)
      const imported = await run(t, tool('python'), ['-c', 'import diseq; print(diseq.__file__)'], target)
      assert.ok(imported.includes(target), imported)
    },
  )
})

/** Runs python/tests/customer.py and `diseq-verify follow`, with a different token for each node. */
async function serveCustomer(t: TestContext, tool: (name: string) => string): Promise<void> {
  const network = await aLocalNetwork(t)
  const nodes = network.addresses.slice(0, 2)
  const homes = network.testnet.nodes.slice(0, 2).map(({ home }) => home)
  const [genesis, tokenFile] = [homePaths(homes[0] ?? '').genesis, join(network.folder, 'acme.tokens')]
  const rotate = async (name: string) => {
    writeFileSync(tokenFile, nodes.map((url, at) => `${url} ${tokenOf(`${name}${at}x`)}\n`).join(''))
    for (const [at, home] of homes.entries()) {
      const acme = { namespaces: ['acme/*'], read: 'own', ...tokensOf(`${name}${at}x`) } as const
      await setAccounts(home, { ...closed, accounts: { acme } })
    }
  }
  await rotate('old')
  const service = spawn(t, tool('python'), [
    join(pythonFolder, 'tests/customer.py'),
    genesis,
    tokenFile,
    ...nodes,
  ])
  const flags = ['--genesis', genesis, '--namespace', 'acme/a', '--token-file', tokenFile]
  const follower = spawn(t, tool('diseq-verify'), [
    'follow',
    ...flags,
    ...nodes.flatMap((url) => ['--node', url]),
  ])
  const numbersOf = ({ out }: Child) =>
    Array.from(out.matchAll(/(?:^acme\/a |"number":(?=\d+,"height"))(\d+)/gm), ([, number]) => Number(number))
  let written = 0
  const writeTen = () => {
    for (const end = written + 10; written < end; written += 1) service.process.stdin?.write(`${written}\n`)
  }
  const bothReadOn = async () => {
    writeTen()
    await waitFor('both consumers read on', () =>
      [service, follower].every((each) => {
        assert.ok(each.isRunning, each.err)
        return numbersOf(each).length >= written
      }),
    )
  }
  await bothReadOn()
  for (const disturb of [() => rotate('new'), () => network.stop(0)]) {
    writeTen()
    await disturb()
    await bothReadOn()
  }
  service.process.stdin?.end()
  assert.equal(await service.ended, 0, service.err)
  await waitFor('the command has read all', () => numbersOf(follower).length >= numbersOf(service).length)
  assert.deepEqual(numbersOf(follower), numbersOf(service))
}

async function run(t: TestContext, command: string, args: readonly string[], cwd?: string): Promise<string> {
  const { code, out, err } = await runProgram(t, command, args, { cwd, env })
  assert.equal(code, 0, `${command} ${args.join(' ')}\n${out}\n${err}`)
  return out
}

function lacksRegistry(): string | false {
  const download = ['-m', 'pip', 'download', '--no-deps', '--retries=0', '--dest', tempDir(), 'hatchling']
  return spawnSync('python3', download).status !== 0 && 'pip is missing, or its registry is out of reach'
}
