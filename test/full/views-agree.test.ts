// The status, the list of validators, the metrics and the page's data tell the same of each validator, whatever happens
// to it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { freePorts } from '../support/free-ports.ts'
import { diseq, Operators } from '../support/operators.ts'
import { type NodeProcess, TestNetwork } from '../support/processes.ts'
import { waitFor } from '../support/wait.ts'

interface Status {
  readonly health: { readonly state: string; readonly sentence: string }
}
interface Listed {
  readonly name: string
  readonly power: number
  readonly signing: { readonly isSigning: boolean; readonly reason: string }
}

/** Names of validators that are away, by each way to ask `node`. */
async function awayBy(node: NodeProcess): Promise<Record<'status' | 'list' | 'metrics', string[]>> {
  const { health } = await node.json<Status>('/v1/status')
  const { validators } = await node.json<{ validators: Listed[] }>('/v1/validators')
  const present = validators.filter(({ power }) => power > 0)
  const { text } = await node.get('/metrics')
  const isConnected = (name: string) =>
    new RegExp(`^diseq_network_validator_connected\\{validator="\\d+ ${name}"\\} 0$`, 'm').test(text)
  return {
    status: present.map(({ name }) => name).filter((name) => saysAway(health.sentence, name)),
    list: present.filter(({ signing }) => signing.reason.startsWith('offline for')).map(({ name }) => name),
    metrics: present.map(({ name }) => name).filter(isConnected),
  }
}

function saysAway(sentence: string, name: string): boolean {
  return new RegExp(`\\b${name}\\b[^.]*\\b(has been|are) offline`).test(sentence)
}

test('all views agree on who is away when validators are killed, move and leave', async (t) => {
  const network = await TestNetwork.running(t)
  const [first, , , last] = network.nodes as [NodeProcess, NodeProcess, NodeProcess, NodeProcess]
  const agreeOn = (names: readonly string[]) =>
    waitFor(`all views say that ${names.join(' and ') || 'nobody'} is away`, async () => {
      const found = await awayBy(first)
      return Object.values(found).every((each) => each.join() === names.join())
    })
  await network.finalize('one')
  await agreeOn([])

  await last.kill()
  await agreeOn([last.name])
  await network.finalize('two')
  await agreeOn([last.name])
  await waitFor('the log says it too', () => first.log.some((line) => saysAway(line, last.name)))
  // It comes back at another place and address.
  const moved = `${last.home}-moved`
  assert.equal((await diseq(['move', last.home, moved])).code, 0)
  await last.start('--home', moved, '--p2p', `/ip4/127.0.0.1/tcp/${await freePorts(1)}`)
  await agreeOn([])

  const operators = new Operators(t)
  const request = await operators.propose(first, '--remove', last.name)
  const approvals = await operators.sign(request, network.nodes.slice(0, 3))
  const { code, err } = await operators.submit(request, approvals, first)
  assert.equal(code, 0, err)
  await last.stop()
  await agreeOn([])
  const { health } = await first.json<Status>('/v1/status')
  assert.match(health.sentence, /All validators online; one failure halts the chain\./)
})
