// Five companies follow docs/run/launch.md as written, on hosts that find each other by name. After each step, an outsider
// tries every node.
import assert from 'node:assert/strict'
import { copyFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { parse } from 'yaml'
import { Hosts, lacksHosts } from '../support/manual/hosts.ts'
import type { Machine } from '../support/manual/machine.ts'
import { Manual } from '../support/manual/manual.ts'
import type { Attempt } from '../support/manual/outsider.ts'
import { root, stepsOf } from '../support/manual/steps.ts'
import type { TestScope } from '../support/scope.ts'
import { spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const page = 'docs/run/launch.md'
const text = readFileSync(join(root, page), 'utf8')
/** The headings of the numbered steps. */
const headings = [...text.matchAll(/^## (\d\. .*)$/gm)].map(([, heading = '']) => heading)
const founders = ['anna', 'ben', 'cleo', 'dan']
const people = [...founders, 'dora', 'new-server']
const type = (machine: Machine, commands: string, ...shown: string[]) =>
  machine.type(commands, { shown, place: 'a check' })
const status = 'diseq status --home /var/lib/diseq'

test('the page has at most 1,200 words, and a launch takes each company at most six diseq commands', () => {
  assert(text.split(/\s+/).length <= 1_200)
  const steps = headings.flatMap((heading) => stepsOf(page, heading))
  for (const name of founders) {
    const own = steps.flatMap((step) =>
      step.kind === 'commands' && step.who.includes(name) ? step.text : [],
    )
    const count = own.join('').match(/^diseq /gm)?.length ?? 0
    assert(count > 0 && count <= 6, `${name} types ${count}`)
  }
})

test('four companies and a fifth follow the page, and no outsider gets in', {
  skip: lacksHosts(),
}, async (t) => {
  const hosts = await Hosts.open(t, [...people, 'outsider'])
  const attack = anOutsider(t, hosts)
  const manual: Manual = await Manual.open(t, {
    people,
    hosts,
    afterStep: async (place) => {
      const { machines } = manual
      const attempts = await attack(machines)
      const expected = machines.map(({ isRunning }) => ({
        peer: isRunning ? 'refused' : 'down',
        http: 'down',
      }))
      assert.deepEqual(attempts, expected, place)
      await Promise.all(machines.filter(({ isRunning }) => isRunning).map(assertNeedsToken))
    },
  })
  const follow = async (numbers: readonly number[], by?: string) => {
    for (const number of numbers)
      await manual.follow(page, headings[number - 1], by === undefined ? {} : { by })
  }

  await follow([1, 2, 3, 4, 5, 6, 7, 8])
  await assertScraped(manual.machine('anna'))
  const trespass = 'diseq send --token-file app.token --namespace anna/orders forged'
  await type(
    manual.machine('ben'),
    trespass,
    'diseq: … Account ben may not write to namespace "anna/orders".',
  )

  await follow([1, 2, 4, 5, 6, 7], 'dora')
  await manual.follow(page, 'Add a fifth company')
  await follow([8], 'dora')
  const attesters = 'diseq attest --attesters --genesis genesis.json --token-file app.token'
  await waitFor('all five attest', async () =>
    (await type(manual.machine('anna'), `${attesters} || true`)).includes(
      'Listed voting power: 5; threshold: 4',
    ),
  )

  const [lost, fresh] = [manual.machine('dan'), manual.machine('new-server')]
  await lost.interrupt('SIGKILL')
  copyFileSync(join(lost.folder, 'backup.tgz'), join(fresh.folder, 'backup.tgz'))
  hosts.point('dan', 'new-server')
  manual.changeMachine('dan', 'new-server')
  await follow([1], 'dan')
  await manual.follow(page, 'Restore a lost server')
  await follow([5, 6, 7, 8], 'dan')
  await assertScraped(fresh)
  for (const machine of manual.machines) {
    await type(machine, status, '…All validators online.')
    assert.doesNotMatch(await type(machine, status), /^warning/m)
  }

  // Only an explicit setting opens a node. This also shows that the outsider's attempts can succeed.
  const dora = manual.machine('dora')
  await dora.interrupt()
  await type(dora, 'diseq start --home /var/lib/diseq --permissioned off')
  assert.equal((await attack([dora]))[0]?.peer, 'admitted')
  await type(manual.machine('ben'), status, 'warning … not closed: dora')
})

function anOutsider(test: TestScope, hosts: Hosts): (machines: readonly Machine[]) => Promise<Attempt[]> {
  const [launcher = '', ...args] = hosts.launcherOf('outsider')
  const file = fileURLToPath(new URL('../support/manual/outsider.ts', import.meta.url))
  const program = spawn(test, launcher, [...args, process.execPath, file])
  return async (machines) => {
    program.out = ''
    program.process.stdin?.write(`${machines.map(({ name }) => hosts.addressOf(name)).join(' ')}\n`)
    await waitFor('the outsider has tried every node', () => program.out.endsWith('\n'))
    return JSON.parse(program.out)
  }
}

/** As if the outsider had reached the API, through a proxy for example. */
async function assertNeedsToken(machine: Machine): Promise<void> {
  const curl = `curl -o /dev/null -s -w '%{http_code} ' http://127.0.0.1:8080`
  const write = `${curl}/v1/messages -H 'content-type: application/json' -d '{"data":"AA==","namespace":"anna/orders"}'`
  assert.equal(await type(machine, `${curl}/v1/blocks/latest\n${write}`), '401 401 ', machine.name)
}

/** Does what the configuration tells Prometheus to do. */
async function assertScraped(machine: Machine): Promise<void> {
  const read = (name: string) => readFileSync(join(machine.folder, 'etc/prometheus', name), 'utf8')
  const { rule_files, scrape_configs } = parse(read('prometheus.yml'))
  assert.match(read(rule_files[0]), /DiseqValidatorOpen/)
  const [{ authorization, static_configs }] = scrape_configs
  const header = `Authorization: Bearer ${read(authorization.credentials_file).trim()}`
  const scrape = `curl -fs -H '${header}' http://${static_configs[0].targets[0]}/metrics`
  assert.match(await type(machine, scrape), /^diseq_node_warning/m)
}
