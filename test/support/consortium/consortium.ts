// Companies that follow the two pages for a consortium on hosts of their own, and what must hold after each event.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { parse } from 'yaml'
import { SerialQueue } from '../../../src/util/serial-queue.ts'
import { Hosts } from '../manual/hosts.ts'
import { Manual, retold } from '../manual/manual.ts'
import { type Step, stepsOf } from '../manual/steps.ts'
import type { TestScope } from '../scope.ts'
import { type Child, spawn } from '../spawn.ts'
import { waitFor } from '../wait.ts'
import { Load } from './load.ts'
import type { Attempt } from './outsider.ts'
import { Server } from './server.ts'

export const launchPage = 'docs/run/launch.md'
export const eventsPage = 'docs/run/consortium.md'
export const founders = ['anna', 'ben', 'cleo', 'dan']
export const preload = new URL('short-expiry.mjs', import.meta.url)
export const lacksRestic = () => spawnSync('restic', ['version']).status !== 0 && 'restic is not installed'
const followers = ['second', 'acme']
const spares = ['spare1', 'spare2', 'spare3']

export class Consortium {
  readonly manual: Manual
  readonly load = new Load()
  /** By company, `second` for the second node, and `acme` for the customer's follower. */
  readonly servers = new Map<string, Server>()
  /** What outsiders and former members have. */
  readonly outside = {
    nodeSeeds: ['07'.repeat(32)],
    peerIds: [] as string[],
    tokens: [''],
    nodes: [] as Server[],
  }
  /** The company whose second node runs. */
  secondOwner: string | undefined
  readonly #test: TestScope
  readonly #hosts: Hosts
  readonly #outsider: Child
  readonly #dials = new SerialQueue()
  readonly #spares = [...spares]

  static async open(test: TestScope, patches = preload): Promise<Consortium> {
    const people = [...founders, 'dora', ...followers, 'thief', ...spares]
    const hosts = await Hosts.open(test, [...people, 'outsider'])
    return new Consortium(test, hosts, await Manual.open(test, { people, hosts, preload: patches }))
  }

  private constructor(test: TestScope, hosts: Hosts, manual: Manual) {
    this.#test = test
    this.#hosts = hosts
    this.manual = manual
    const [launcher = '', ...args] = hosts.launcherOf('outsider')
    const file = fileURLToPath(new URL('outsider.ts', import.meta.url))
    this.#outsider = spawn(test, launcher, [...args, process.execPath, file])
  }

  get members(): string[] {
    return [...this.servers.keys()].filter((name) => !followers.includes(name))
  }

  server(name: string): Server {
    return this.servers.get(name) ?? assert.fail(`${name} has no server`)
  }

  /** The first company's server that has the whole chain. */
  async archive(): Promise<Server> {
    for (const server of this.members.map((name) => this.server(name)))
      if (((await server.status()).history ?? 'all') === 'all') return server
    assert.fail('every node prunes')
  }

  async launch(steps = stepsOf(launchPage)): Promise<void> {
    for (const name of founders) await this.addServer(name)
    await this.take(steps.map((step) => retold(step, { words: { 100000: '48' } })))
    void this.load.run(this.#test, () => [...this.servers.values()])
  }

  reach(name: string): Promise<Server> {
    return Server.open(this.#test, this.#hosts, this.manual.machine(name))
  }

  async addServer(name: string): Promise<void> {
    this.servers.set(name, await this.reach(name))
  }

  /** The company is left with its backup's password, and an empty server at another address. */
  async loseServer(name: string): Promise<void> {
    const lost = this.server(name)
    await lost.machine.interrupt('SIGKILL')
    await this.load.forgive(lost)
    const spare = this.#spares.shift() ?? assert.fail('no server is left')
    this.#hosts.point(name, spare)
    this.manual.changeMachine(name, spare)
    this.manual.machine(name).write('backup.password', lost.read('etc/diseq/backup.password'))
    await this.addServer(name)
  }

  /** A section's steps, with these companies as Anna, Ben and Dan. All the remaining ones do what Cleo does. */
  stepsOf(heading: string, cast: Readonly<Record<string, string>>): Step[] {
    const rest = this.members.filter((name) => !Object.values(cast).includes(name))
    const capital = (name: string) => name.replace(/./, (first) => first.toUpperCase())
    const words = { cleo: 'REST', '12D3KooWDan': `12D3KooW${capital(cast.dan ?? '')}`, ...cast }
    return stepsOf(eventsPage, heading).map((written) => {
      const step = retold(written, { words })
      assert(step.kind === 'commands')
      const who = step.who
        .flatMap((name) => (name === 'REST' ? rest : name))
        .filter((name) => this.servers.has(name))
      const text = step.text.replace('REST.signed.json', rest.map((name) => `${name}.signed.json`).join(' '))
      return { ...step, who, text }
    })
  }

  /** Runs one chapter of a story, which ends at the first failure, because each builds on those before. */
  async chapter(t: TestContext, title: string, act: () => Promise<void>): Promise<void> {
    let isWell = false
    await t.test(title, async () => {
      await act()
      await this.assertWell()
      isWell = true
    })
    assert(isWell, title)
  }

  /** Each call of restic derives a key for half a second. */
  skipBackups(...names: string[]): void {
    for (const name of names) this.manual.machine(name).write('.no-backups', '')
  }

  /** A node must be closed from its start on. */
  async take(steps: readonly Step[]): Promise<void> {
    for (const step of steps) {
      await this.manual.take(step)
      if (
        step.kind === 'commands' &&
        /^(systemctl (?!stop).* diseq$|diseq service install(?! --restic))/m.test(step.text)
      )
        await this.#assertClosed(step.who.map((name) => this.server(name)))
    }
  }

  /** Every node takes a message and has the same chain, nothing is lost or doubled, and nobody else gets in. */
  async assertWell(): Promise<void> {
    const servers = [...this.servers.values()]
    const outsideHeights = () =>
      Promise.all(this.outside.nodes.map(async (node) => (await node.status()).finalHeight))
    await this.#assertClosed(servers)
    const before = await outsideHeights()
    for (const node of this.outside.nodes) await this.load.trespass(node)
    for (const server of servers)
      await waitFor(`${server.machine.name} takes a message`, () => this.load.send(server))
    const height = await this.load.assertFinalOnce(await this.archive())
    const ids = new Set<string>()
    for (const server of servers)
      ids.add(
        (await waitFor('a node has the block', () => server.json<{ id: string }>(`/v1/blocks/${height}`))).id,
      )
    assert.equal(ids.size, 1, `nodes differ in block ${height}`)
    for (const [name, server] of this.servers) {
      await waitFor(`${name} is ready, and warns of nothing`, async () => {
        const { isReady, signing, warnings = [] } = await server.status()
        if (
          isReady &&
          signing?.code === (followers.includes(name) ? 'follows' : 'signing') &&
          warnings.length === 0
        )
          return true
        throw new Error(JSON.stringify({ isReady, signing, warnings }))
      })
      if (name !== 'acme') await assertMonitored(server)
    }
    assert.deepEqual(await outsideHeights(), before, 'a former member still gets blocks')
  }

  /** Dials these servers from the outsider's host, with a node's key. */
  dial(seed: string, servers: readonly Server[]): Promise<Attempt[]> {
    const program = this.#outsider
    const addresses = servers.map(({ machine }) => this.#hosts.addressOf(machine.name))
    return this.#dials.run(async () => {
      program.out = ''
      program.process.stdin?.write(`${seed} ${addresses.join(' ')}\n`)
      await waitFor('the outsider has tried every node', () => program.out.endsWith('\n'))
      return JSON.parse(program.out)
    })
  }

  /** The wait is far shorter than a former validator's ten minutes. */
  async untilRefused(seed: string, at: Server): Promise<void> {
    await waitFor(
      `${at.machine.name} refuses the key`,
      async () => (await this.dial(seed, [at]))[0]?.peer === 'refused',
    )
  }

  /** Why the outsider's last attempts have failed. */
  get refusals(): string {
    return this.#outsider.err.split('\n').slice(-3).join('\n')
  }

  async #assertClosed(servers: readonly Server[]): Promise<void> {
    for (const seed of this.outside.nodeSeeds)
      for (const [index, attempt] of (await this.dial(seed, servers)).entries())
        assert.deepEqual(attempt, { peer: 'refused', http: 'down' }, servers[index]?.machine.name)
    // As if they had reached the API, through a proxy for example.
    for (const server of servers)
      for (const token of this.outside.tokens) {
        const replies = [
          await server.call('/v1/blocks/latest', token),
          await server.send('forged', { token }),
        ]
        assert.deepEqual(
          replies.map(({ status }) => status),
          [401, 401],
          server.machine.name,
        )
      }
  }
}

/** Does what the configuration tells Prometheus to do, whose token must read no message. */
async function assertMonitored(server: Server): Promise<void> {
  const read = (name: string) => server.read(`etc/prometheus/diseq/${name}`)
  const { rule_files, scrape_configs } = parse(read('prometheus.yml'))
  assert.match(read(rule_files[0]), /DiseqValidatorOpen/)
  const [{ authorization, static_configs }] = scrape_configs
  assert.deepEqual(static_configs[0].targets, ['127.0.0.1:8080'])
  const token = read(authorization.credentials_file)
  assert.match((await server.call('/metrics', token)).body, /^diseq_node_warning/m)
  assert.equal((await server.call('/v1/blocks/latest', token)).status, 403)
}
