// Builds and starts compose.yaml, sends real messages, and kills, disconnects, removes and recreates its nodes. Needs a
// container engine with Compose, and the base image (from a registry, or made before).
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { appendFileSync, chmodSync, copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Client } from '../../src/client/index.ts'
import { waitForReady } from '../support/cluster.ts'
import { dashboardQueries } from '../support/programs/dashboards.ts'
import { freePorts } from '../support/free-ports.ts'
import { tempDir } from '../support/scope.ts'
import { waitFor } from '../support/wait.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
const scratch = tempDir()
const project = 'diseq-test'
const compose = composeCommand()
const skip = reasonToSkip()
const override = join(scratch, 'ports.yaml')

after(() => {
  if (skip === false) composeRun('--profile', '*', 'down', '--volumes', '--timeout', '5')
})

const transactions = readFileSync(join(root, 'test/data/ethereum-mainnet-transactions.hex'), 'utf8')
  .trim()
  .split('\n')
  .map((line) => Uint8Array.from(Buffer.from(line.replace(/^0x/, ''), 'hex')))

test('a network in containers takes real messages and outlives what is done to its nodes', {
  skip,
  timeout: 600_000,
}, async () => {
  const addresses = await start()
  const [first = '', , , fourth = ''] = addresses
  const client = new Client({ nodes: addresses })
  const counts = countMessages(addresses)
  const sent = transactions.length
  let turn = 0
  /** Sends a message through each named node; all become final within the test's time. */
  const send = async (...nodes: number[]) => {
    turn += 1
    for (const node of nodes) {
      const data = new TextEncoder().encode(`turn ${turn} node ${node}`)
      const one = new Client({ nodes: [addresses[node] ?? ''] })
      const [state] = await one.send([{ data }], { isFinalAwaited: true })
      assert.equal(state?.state, 'final')
    }
  }

  for (let at = 0; at < sent; at += 200) {
    const group = transactions.slice(at, at + 200).map((data) => ({ data }))
    const states = await client.send(group, { isFinalAwaited: true })
    assert.ok(states.every(({ state }) => state === 'final'))
  }

  // Killed: its restart policy starts it again, and it catches up.
  const pid = engine('inspect', '--format', '{{.State.Pid}}', `${project}-node1-1`)
  process.kill(Number(pid), 'SIGKILL')
  await send(0, 2, 3)
  await waitForReady(addresses[1] ?? '')
  await send(1)

  // Disconnected: the others continue, and the node reports that it is behind. Afterwards it catches up.
  const network = `${project}_default`
  engine('network', 'disconnect', network, `${project}-node2-1`)
  await send(0, 1, 3)
  await waitFor('node2 is not ready', () => !isReadyInside(2))
  engine('network', 'connect', '--alias', 'node2', network, `${project}-node2-1`)
  await waitForReady(addresses[2] ?? '')
  await send(2)

  // Removed with its container but not its volume. The bootstrap peer is gone for good.
  composeRun('stop', 'bootstrap')
  composeRun('rm', '--stop', '--force', 'node3')
  await send(0, 1)
  composeRun('up', '--detach', '--no-build', '--no-deps', 'node3')
  await waitForReady(fourth)
  await send(3)

  const { finalHeight } = await new Client({ nodes: [first] }).status()
  await waitFor('all nodes have the last block', async () => {
    const heights = await Promise.all(addresses.map((node) => new Client({ nodes: [node] }).status()))
    return heights.every((status) => status.finalHeight >= finalHeight)
  })
  const blocks = await Promise.all(addresses.map((node) => new Client({ nodes: [node] }).block(finalHeight)))
  assert.equal(new Set(blocks.map((block) => block?.id)).size, 1)

  const expected = sent + turnsOf(turn)
  await waitFor('the stream has all messages', () => counts.ids.length >= expected)
  counts.stop()
  assert.equal(new Set(counts.ids).size, counts.ids.length, 'a message came twice')
})

/** Number of messages sent in the turns of the test: 3 + 1, 3 + 1, 2 + 1. */
function turnsOf(turn: number): number {
  assert.equal(turn, 6)
  return 11
}

test('with the profile monitoring, Prometheus scrapes the four nodes, and has an answer to every query of the dashboards', {
  skip: skip === false ? reasonToSkipPrometheus() : skip,
  timeout: 300_000,
}, async (context) => {
  const port = await freePorts(1)
  const image = prometheusImage()
  const service = `  prometheus:\n    image: ${image}\n    ports: !override ["127.0.0.1:${port}:9090"]\n`
  appendFileSync(override, service)
  composeRun('--profile', 'monitoring', 'up', '--detach', '--no-build', '--no-deps', 'prometheus')
  const ask = async (path: string): Promise<unknown> => {
    const reply = await fetch(`http://127.0.0.1:${port}/api/v1/${path}`).catch(() => undefined)
    return reply?.ok === true ? ((await reply.json()) as { data: unknown }).data : undefined
  }
  await waitFor('Prometheus scrapes all nodes', async () => {
    const found = (await ask('targets')) as { activeTargets: { health: string }[] } | undefined
    return found?.activeTargets.length === 4 && found.activeTargets.every(({ health }) => health === 'up')
  })
  await waitFor('the rules are evaluated', async () => {
    const found = (await ask('rules')) as { groups: { rules: { health: string }[] }[] } | undefined
    const rules = found?.groups.flatMap((group) => group.rules) ?? []
    return rules.length >= 15 && rules.every(({ health }) => health === 'ok')
  })
  // These nodes have no accounts. prometheus.test.ts runs those queries against a node that has.
  const queries = dashboardQueries({ rateInterval: '1m' }).filter(
    (query) => !query.includes('diseq_account_'),
  )
  const client = new Client({ nodes: [0, 1, 2].map((node) => `http://127.0.0.1:${publishedPort(node)}`) })
  for (const [at, query] of queries.entries()) {
    await waitFor(`${query} has data`, async () => {
      await client.send([{ data: new TextEncoder().encode(`seen ${at}`), timestamp: Date.now() % 2 ** 32 }])
      const found = (await ask(`query?query=${encodeURIComponent(query)}`)) as
        | { result: unknown[] }
        | undefined
      return (found?.result.length ?? 0) > 0
    })
  }
  context.diagnostic(`${image}: ${queries.length} queries answered`)
})

test('each node has its own keys and nobody else’s, and runs as no root', { skip }, () => {
  const keys = [0, 1, 2, 3].map((node) => inNode(node, 'cat', '/data/keys/voting.seed'))
  assert.equal(new Set(keys).size, 4)
  for (const node of [0, 1, 2, 3]) {
    assert.equal(inNode(node, 'id', '-u'), '1000')
    assert.equal(inNode(node, 'ls', '/data/keys').split('\n').length, 2)
    const seeds = inNode(node, 'sh', '-c', 'find / -xdev -name "*.seed" 2> /dev/null || true')
    assert.equal(seeds, '')
    const mounts = engine(
      'inspect',
      '--format',
      '{{range .Mounts}}{{.Name}} {{end}}',
      `${project}-node${node}-1`,
    )
    assert.equal(mounts.trim(), `${project}_node${node}`)
  }
})

test("the tarball's image runs a closed validator as the launch page says, and its host can back it up", {
  skip,
  timeout: 600_000,
}, async (t) => {
  const [prefix, home] = [join(scratch, 'prefix'), join(scratch, 'home')]
  const saved = (name: string, text: string) => {
    writeFileSync(join(scratch, name), text)
    return join(scratch, name)
  }
  const tarball = run('npm', ['pack', '--silent', '--pack-destination', scratch]).split('\n').at(-1) ?? ''
  run('npm', ['install', '--global', '--prefix', prefix, join(scratch, tarball)])
  const installed = join(prefix, 'lib/node_modules/diseq')
  const diseq = (...args: string[]) => run(join(prefix, 'bin/diseq'), args)
  const record = saved('anna.json', diseq('keys', '--home', home, '--name', 'anna'))
  const genesis = saved(
    'genesis.json',
    diseq('genesis', '--closed', '--chain', 'harbour', '--validator', record),
  )
  diseq('init', '--home', home, '--genesis', genesis)
  const token = saved('app.token', diseq('accounts', 'add', 'anna', '--of', 'self', '--home', home))

  engine('build', '--tag', 'diseq-test-tarball', '-f', join(installed, 'config/docker/Dockerfile'), installed)
  run('chown', ['-R', '1000:1000', home])
  // Like /var/lib: root's commands refuse a home that its owner cannot reach.
  chmodSync(scratch, 0o755)
  // Commands with --home look for the port on which the node listens, so the host must publish the same one.
  const port = await freePorts(1)
  const address = `127.0.0.1:${port}`
  const own = `services:
  node:
    image: diseq-test-tarball
    environment: { DISEQ_HTTP: "0.0.0.0:${port}" }
    ports: !override ["${address}:${port}"]
`
  const files = ['-f', join(installed, 'config/docker/compose.yaml'), '-f', saved('own.yaml', own)]
  const service = (...args: string[]) =>
    run('env', [
      `NODE_HOME=${home}`,
      ...(compose ?? []),
      '--project-name',
      `${project}-tarball`,
      ...files,
      ...args,
    ])
  t.after(() => service('down'))
  service('up', '--detach')
  await waitForReady(`http://${address}`)

  assert.match(diseq('status', '--home', home), /^guards +closed/m)
  assert.equal((await fetch(`http://${address}/v1/blocks/latest`)).status, 401)
  diseq(
    'send',
    '--wait',
    '--node',
    `http://${address}`,
    '--token-file',
    token,
    '--namespace',
    'anna/orders',
    'one',
  )
  diseq('backup', join(scratch, 'backup'), '--database', '--home', home)
  diseq('restore', join(scratch, 'backup'), '--home', join(scratch, 'restored'))
  assert.match(diseq('check', '--home', join(scratch, 'restored')), /OK: verified up to block [1-9]/)
})

async function start(): Promise<string[]> {
  const base = await freePorts(4)
  const ports = [0, 1, 2, 3].map(
    (at) => `  node${at}:\n    ports: !override ["127.0.0.1:${base + at}:8080"]\n`,
  )
  writeFileSync(override, `services:\n${ports.join('')}`)
  buildImage()
  composeRun('up', '--detach', '--no-build', '--wait')
  return [0, 1, 2, 3].map((at) => `http://127.0.0.1:${base + at}`)
}

/** Uses BuildKit, or the older builder if the client has no BuildKit. */
function buildImage(): void {
  const built = ['1', '0'].map((kit) => () => {
    const env = { ...process.env, DOCKER_BUILDKIT: kit }
    return spawnSync('docker', ['build', '--tag', 'diseq', root], { encoding: 'utf8', env })
  })
  const problems: string[] = []
  for (const build of built) {
    const { status, stderr } = build()
    if (status === 0) return
    problems.push(stderr)
  }
  assert.fail(problems.join('\n'))
}

/** Follows the chain from its first block, over whichever nodes answer. */
function countMessages(nodes: readonly string[]): { ids: string[]; stop: () => void } {
  const ids: string[] = []
  const controller = new AbortController()
  const client = new Client({ nodes })
  void (async () => {
    for await (const { messages } of client.stream({ from: 1, signal: controller.signal })) {
      for (const { id } of messages) ids.push(id)
    }
  })()
  return { ids, stop: () => controller.abort() }
}

/** Readiness as the node reports it inside its own container. */
function isReadyInside(node: number): boolean {
  const probe = "fetch('http://127.0.0.1:8080/health/ready').then(({ status }) => console.log(status))"
  return inNode(node, 'node', '-e', probe) === '200'
}

function publishedPort(node: number): string {
  return engine('port', `${project}-node${node}-1`, '8080').split(':').at(-1) ?? ''
}

function imageOfPrometheus(): string {
  return /image: (prom\/prometheus:\S+)/.exec(readFileSync(join(root, 'compose.yaml'), 'utf8'))?.[1] ?? ''
}

/** The image of compose.yaml. If it cannot be pulled, an image with the machine's own Prometheus, run in the same
 *  way. */
function prometheusImage(): string {
  const named = imageOfPrometheus()
  if (hasImage(named)) return named
  const folder = join(scratch, 'prometheus')
  mkdirSync(folder)
  copyFileSync(run('sh', ['-c', 'command -v prometheus']), join(folder, 'prometheus'))
  const lines = [
    `FROM ${baseImage()}`,
    'COPY prometheus /bin/prometheus',
    'RUN install -d -o nobody -g nogroup /prometheus',
    'USER nobody',
    'ENTRYPOINT ["/bin/prometheus"]',
    'CMD ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]',
  ]
  writeFileSync(join(folder, 'Dockerfile'), lines.join('\n'))
  engine('build', '--tag', 'diseq-test-prometheus', folder)
  return 'diseq-test-prometheus'
}

function reasonToSkipPrometheus(): string | false {
  if (hasImage(imageOfPrometheus())) return false
  const isThere = spawnSync('prometheus', ['--version']).status === 0
  return isThere ? false : 'neither the image of Prometheus nor the program is to be had'
}

function baseImage(): string {
  return /^FROM (\S+)/m.exec(readFileSync(join(root, 'Dockerfile'), 'utf8'))?.[1] ?? ''
}

function hasImage(name: string): boolean {
  if (spawnSync('docker', ['image', 'inspect', name]).status === 0) return true
  return spawnSync('docker', ['pull', name]).status === 0
}

function inNode(node: number, ...command: string[]): string {
  return engine('exec', `${project}-node${node}-1`, ...command)
}

function engine(...args: string[]): string {
  return run('docker', args)
}

function composeRun(...args: string[]): string {
  const [command = '', ...before] = compose ?? []
  return run(command, [
    ...before,
    '--project-name',
    project,
    '-f',
    join(root, 'compose.yaml'),
    '-f',
    override,
    ...args,
  ])
}

function run(command: string, args: readonly string[]): string {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd: root, encoding: 'utf8' })
  assert.equal(status, 0, `${command} ${args.join(' ')}\n${stdout}\n${stderr}`)
  return stdout.trim()
}

function composeCommand(): string[] | undefined {
  const forms = [['docker', 'compose'], ['docker-compose']]
  return forms.find(([command = '', ...args]) => spawnSync(command, [...args, 'version']).status === 0)
}

function reasonToSkip(): string | false {
  if (spawnSync('docker', ['info']).status !== 0) return 'no container engine runs here'
  if (compose === undefined) return 'Compose is missing'
  return hasImage(baseImage()) ? false : `the image ${baseImage()} is out of reach`
}
