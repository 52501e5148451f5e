// The scrape config, the alert rules and the dashboards' queries in a real Prometheus with four real nodes. Needs the
// programs prometheus and promtool.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { setAccounts, tokenOf, tokensOf } from '../support/accounts.ts'
import { freePorts } from '../support/free-ports.ts'
import { aLocalNetwork, type LocalNetwork } from '../support/local-network.ts'
import { dashboardQueries } from '../support/programs/dashboards.ts'
import { defer, tempDir } from '../support/scope.ts'
import { spawn } from '../support/spawn.ts'
import { waitFor } from '../support/wait.ts'

const config = fileURLToPath(new URL('../../config', import.meta.url))
const isThere = ['prometheus', 'promtool'].every((name) => spawnSync(name, ['--version']).status === 0)
const skip = isThere ? false : 'prometheus is missing'

test('the rules load and are evaluated, every query of the dashboards has data, and a dead node is alarming', {
  skip,
  timeout: 240_000,
}, async (context) => {
  const network = await aLocalNetwork(context)
  await setAccounts(network.testnet.nodes[0]?.home ?? '', {
    anonymousClients: { bytesPerDay: 1e12 },
    anonymousPeers: {},
    accounts: { prometheus: { ...tokensOf('prometheus'), bytesPerDay: 0, read: 'all' } },
  })
  const query = await aPrometheus(context, network)
  const stopSending = keepSending(network)
  defer(context, stopSending)

  const rules = async () => {
    const { groups } = (await query('rules')) as { groups: { rules: { health: string }[] }[] }
    return groups.flatMap((group) => group.rules)
  }
  assert.ok((await rules()).length >= 15)
  await waitFor('the rules are evaluated', async () => (await rules()).every(({ health }) => health === 'ok'))

  for (const expression of dashboardQueries({ rateInterval: '15s' })) {
    await waitFor(`${expression} has data`, async () => {
      const { result } = (await query(`query?query=${encodeURIComponent(expression)}`)) as {
        result: unknown[]
      }
      return result.length > 0
    })
  }

  await network.stop(3)
  const isAlarming = async () => {
    const { alerts } = (await query('alerts')) as { alerts: { labels: { alertname: string } }[] }
    return alerts.some(({ labels }) => labels.alertname === 'DiseqNodeDown')
  }
  await waitFor('DiseqNodeDown fires', isAlarming)
})

test('promtool finds nothing wrong with the rules and the scrape config', { skip }, () => {
  for (const [kind, file] of [
    ['rules', 'alerts.yml'],
    ['config', 'prometheus.yml'],
  ] as const) {
    const { status, stdout, stderr } = spawnSync(
      'promtool',
      ['check', kind, join(config, 'prometheus', file)],
      {
        encoding: 'utf8',
      },
    )
    assert.equal(status, 0, stdout + stderr)
  }
})

test('the rules fire at their thresholds, but not below them or for other jobs', {
  skip,
}, (t) => {
  const heap = 'nodejs_heap_size_used_bytes'
  const errors = 'diseq_http_requests_total'
  const cutOff = {
    diseq_network_connected_power: '2x10',
    diseq_network_quorum_power: '3x10',
    diseq_node_ready: '0x10',
    diseq_sync_blocks_behind: '0x10',
  }
  const silent = { 'diseq_node_info{job="diseq",validator="0"}': '1x10', diseq_node_signing: '0x10' }
  const alarm = (name: string) => `diseq_node_alarm{job="diseq",alarm="${name}"}`
  /** An alert, whether it fires after ten minutes, and series with one value a minute. */
  const cases: readonly (readonly [string, boolean, Record<string, string>])[] = [
    ['DiseqPoolNearlyFull', true, { 'diseq_node_alarm{job="diseq",alarm="DiseqPoolNearlyFull"}': '1x10' }],
    ['DiseqPoolNearlyFull', false, { 'diseq_node_alarm{job="diseq",alarm="DiseqPoolNearlyFull"}': '0x10' }],
    ['DiseqHeapGrows', true, { [heap]: '81x10', diseq_node_heap_limit_bytes: '100x10' }],
    ['DiseqHeapGrows', false, { [heap]: '79x10', diseq_node_heap_limit_bytes: '100x10' }],
    ['DiseqHeapGrows', false, { [`${heap}{job="other"}`]: '2e9x10' }],
    ['DiseqEventLoopLag', true, { nodejs_eventloop_lag_p99_seconds: '1x10' }],
    ['DiseqEventLoopLag', false, { 'nodejs_eventloop_lag_p99_seconds{job="other"}': '1x10' }],
    ['DiseqNoQuorum', true, { ...cutOff, [alarm('DiseqNoQuorum')]: '1x10' }],
    ['DiseqNoQuorum', false, { ...cutOff, 'diseq_node_alarm{job="diseq",alarm="DiseqNoQuorum"}': '0x10' }],
    ['DiseqNodeBehind', true, { ...cutOff, [alarm('DiseqNodeBehind')]: '1x10' }],
    ['DiseqNodeBehind', false, cutOff],
    ['DiseqNotSigning', true, silent],
    ['DiseqNotSigning', false, { ...silent, [alarm('DiseqNoQuorum')]: '1x10' }],
    [
      'DiseqNotSigning',
      true,
      { ...silent, [alarm('DiseqNoQuorum')]: '1x10', [alarm('DiseqNotSigning')]: '1x10' },
    ],
    ['DiseqServerErrors', true, { [`${errors}{status="500"}`]: '_x8 1x2' }],
    ['DiseqServerErrors', true, { [`${errors}{status="500"}`]: '1x8 2x1' }],
    ['DiseqServerErrors', false, { [`${errors}{status="500"}`]: '1x10' }],
  ]
  const tests = cases.map(([alert, isFiring, series]) => ({
    interval: '1m',
    input_series: Object.entries(series).map(([name, values]) => ({
      series: name.includes('{') ? name : `${name}{job="diseq"}`,
      values,
    })),
    promql_expr_test: [
      {
        expr: `count(ALERTS{alertname="${alert}", alertstate="firing"})`,
        eval_time: '10m',
        exp_samples: isFiring ? [{ labels: '{}', value: 1 }] : [],
      },
    ],
  }))
  const file = join(tempDir(t), 'tests.json')
  writeFileSync(file, JSON.stringify({ rule_files: [join(config, 'prometheus/alerts.yml')], tests }))
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' })
  assert.equal(status, 0, stdout + stderr)
})

/** Runs Prometheus with the shipped config, except for the nodes' addresses, a token and the interval. Returns a function that
 *  queries its API. */
async function aPrometheus(
  context: TestContext,
  { addresses }: LocalNetwork,
): Promise<(path: string) => Promise<unknown>> {
  const home = tempDir(context)
  cpSync(join(config, 'prometheus'), home, { recursive: true })
  let text = readFileSync(join(home, 'prometheus.yml'), 'utf8').replace(/: 5s/g, ': 1s')
  for (const [index, address] of addresses.entries())
    text = text.replace(`node${index}:8080`, address.replace('http://', ''))
  writeFileSync(join(home, 'prometheus.yml'), text.replace('#authorization', 'authorization'))
  writeFileSync(join(home, 'diseq.token'), `${tokenOf('prometheus')}\n`)
  const port = await freePorts(1)
  const args = [`--config.file=${home}/prometheus.yml`, `--storage.tsdb.path=${home}/tsdb`]
  spawn(context, 'prometheus', [...args, `--web.listen-address=127.0.0.1:${port}`])
  const address = `http://127.0.0.1:${port}`
  await waitFor('Prometheus is ready', async () => (await fetch(`${address}/-/ready`)).ok)
  return async (path) => {
    const reply = (await (await fetch(`${address}/api/v1/${path}`)).json()) as {
      status: string
      data: unknown
    }
    assert.equal(reply.status, 'success', path)
    return reply.data
  }
}

function keepSending({ client }: LocalNetwork): () => void {
  const controller = new AbortController()
  void (async () => {
    while (!controller.signal.aborted) {
      const data = crypto.getRandomValues(new Uint8Array(40))
      await client.send([{ data }], { isFinalAwaited: true }).catch(() => undefined)
    }
  })()
  return () => controller.abort()
}
