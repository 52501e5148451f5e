// The topologies of docs/run/topologies.md, with real processes. Addresses of 203.0.113.0/24 and 2001:db8::/32 play the
// public internet. test/soak/topologies.test.ts runs each in namespaces of its own.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { homePaths } from '../../src/state/home/home-paths.ts'
import type { NodeProcess } from '../support/node-process.ts'
import type { TestScope } from '../support/scope.ts'
import { initPods, podEnvironment } from './kubernetes.ts'
import { Lab } from './lab.ts'
import { allWell, finalEverywhere, raises, started, statusOf } from './topology-checks.ts'

export const topologies: Readonly<Record<string, (scope: TestScope) => Promise<void>>> = {
  'validators behind NAT': async (scope) => {
    const lab = new Lab(scope, ['hub', 'a', 'b', 'c'])
    const hub = lab.node('hub', { wan: '203.0.113.1' })
    const [a, ...others] = ['a', 'b', 'c'].map((name, at) => {
      const [lan, gateway] = [`lan${at}`, `192.168.${at}.1`]
      const node = lab.node(name, { [lan]: `192.168.${at}.2` }, { bootstrap: [hub.p2pAddress] })
      lab.nat(name, { links: { wan: `203.0.113.${10 + at}`, [lan]: gateway }, gateway })
      return node
    })
    assert.ok(a)
    const nodes = await started([hub, a, ...others])
    assert.equal((await statusOf(a)).peerCount, 1)
    await survivesRestarts(nodes, [a, hub])
  },

  'a validator behind two sentries': async (scope) => {
    // Every block needs both validators.
    const lab = new Lab(scope, ['open', 'hidden'])
    const open = lab.node('open', { wan: '203.0.113.1' })
    const config = { bootstrap: [open.p2pAddress], privatePeerIds: [lab.peerId('hidden')] }
    const sentries = [1, 2].map((at) =>
      lab.node(`s${at}`, { wan: `203.0.113.1${at}`, lan: `10.7.0.${at}` }, config),
    )
    const persistentPeers = [1, 2].map((at) => lab.address(`s${at}`, `10.7.0.${at}`))
    const hidden = lab.node('hidden', { lan: '10.7.0.99' }, { pex: 'off', persistentPeers })
    const nodes = await started([open, ...sentries, hidden])
    for (const sentry of sentries) {
      await sentry.kill()
      for (const entry of [hidden, open]) await finalEverywhere(await send(entry), [open, hidden])
      await allWell(nodes.filter((node) => node !== sentry))
      await sentry.start()
      await allWell(nodes)
    }
    await survivesRestarts(nodes, [hidden, open])
    for (const node of [open, ...sentries])
      assert.doesNotMatch(JSON.stringify(await node.json('/v1/peers')), /10\.7\.0\.99/)
    await open.stop()
    assert.doesNotMatch(readFileSync(homePaths(open.home).peers, 'latin1'), /10\.7\.0\.99/)
  },

  'followers three hops from the validator': async (scope) => {
    const lab = new Lab(scope, ['root'])
    const root = lab.node('root', { net0: '10.0.0.1' })
    const followers = [1, 2, 3].map((hop) => {
      const links = { [`net${hop - 1}`]: `10.0.${hop - 1}.2`, [`net${hop}`]: `10.0.${hop}.1` }
      const bootstrap = [lab.address(hop === 1 ? 'root' : `hop${hop - 1}`, `10.0.${hop - 1}.1`)]
      return lab.node(`hop${hop}`, links, { bootstrap })
    })
    const nodes = await started([root, ...followers])
    await survivesRestarts(nodes, nodes.toReversed())
    // Before the frozen validator's connection is closed.
    process.kill(root.pid ?? assert.fail(), 'SIGSTOP')
    for (const node of followers) await raises(node, 'DiseqNoQuorum', 20_000)
    process.kill(root.pid ?? assert.fail(), 'SIGCONT')
    await allWell(nodes)
  },

  'IPv6 only': async (scope) => {
    const lab = new Lab(scope, ['a', 'b'])
    const a = lab.node('a', { wan: '2001:db8::1' })
    const b = lab.node('b', { wan: '2001:db8::2' }, { bootstrap: [a.p2pAddress] })
    const follower = lab.node('follower', { wan: '2001:db8::3' }, { bootstrap: [b.p2pAddress] })
    const nodes = await started([a, b, follower])
    assert.equal((await statusOf(follower)).peerCount, 2)
    await survivesRestarts(nodes, nodes.toReversed())
  },

  'a 500 kbit/s link': async (scope) => {
    const lab = new Lab(scope, ['a', 'b'])
    const a = lab.node('a', { wan: '203.0.113.1' })
    const b = lab.node('b', { wan: '203.0.113.2' }, { bootstrap: [a.p2pAddress] })
    await started([a, b])
    // A block of almost 2 MiB needs over 30 s on the link.
    await b.stop()
    for (let part = 0; part < 2; part++) await send(a, 100_000, 9)
    const large = await send(a, 100_000, 9)
    await b.start()
    await finalEverywhere(large, [a, b])
    const slow = lab.node('slow', { wan: '203.0.113.3' }, { bootstrap: [a.p2pAddress] })
    lab.limit('slow', 'wan', 500)
    await slow.start()
    await timed('2.7 MB synced', () => finalEverywhere(large, [slow], 300_000))
    await allWell([a, b, slow])
    await timed('500 KB sent', async () =>
      finalEverywhere(await send(slow, 100_000, 5), [a, b, slow], 120_000),
    )
    await survivesRestarts([a, b, slow], [slow, a])
  },

  'the pods of the Kubernetes example': async (scope) => {
    const lab = new Lab(scope, ['unused'])
    const names = [0, 1, 2, 3].map((at) => `diseq-${at}`)
    const pods = names.map((name, at) => lab.host(name, { pods: `10.244.0.${at + 1}` }, podEnvironment(name)))
    await initPods(scope, pods)
    // Pods that all restart come back with other addresses.
    for (const first of [1, 101]) {
      for (const [at, name] of names.entries()) lab.readdress(name, 'pods', `10.244.0.${first + at}`)
      lab.publishNames(
        Object.fromEntries(names.map((name, at) => [`${name}.diseq`, `10.244.0.${first + at}`])),
      )
      await started(pods)
      await finalEverywhere(await send(pods[3] ?? assert.fail()), pods)
      for (const pod of pods) assert.equal((await statusOf(pod)).peerCount, 3)
      await Promise.all(pods.map((pod) => pod.stop()))
      await initPods(scope, pods)
    }
  },

  'a path that drops large packets': async (scope) => {
    const lab = new Lab(scope, ['root'])
    const root = lab.node('root', { wan: '203.0.113.1' })
    const follower = lab.node('follower', { wan: '203.0.113.2' }, { bootstrap: [root.p2pAddress] })
    await started([root, follower])
    await follower.stop()
    lab.filter('follower', 'type filter hook input priority 0; meta length > 1400 drop')
    const id = await send(root, 50_000)
    await finalEverywhere(id, [root])
    await follower.start()
    await raises(follower, 'DiseqNodeBehind', 90_000)
    lab.filter('follower')
    await finalEverywhere(id, [follower], 90_000)
    await allWell([root, follower])
  },
}

/** Kills and restarts each node of a path while a message is on its way. @param path from the most remote node on. */
async function survivesRestarts(nodes: readonly NodeProcess[], path: readonly NodeProcess[]): Promise<void> {
  const [entry = assert.fail()] = path
  await finalEverywhere(await send(entry), nodes)
  for (const node of path) {
    if (node !== entry) await node.kill()
    const id = await send(entry)
    await node.kill()
    await node.start()
    await timed(`recovered from a restart of ${node.name}`, async () => {
      await finalEverywhere(id, nodes)
      await allWell(nodes)
    })
  }
}

async function timed(what: string, action: () => Promise<void>): Promise<void> {
  const startedAt = performance.now()
  await action()
  console.log(`measured: ${what} in ${Math.round(performance.now() - startedAt)} ms`)
}

/** Returns the id of the last message. */
async function send(node: NodeProcess, sizeBytes = 32, count = 1): Promise<string> {
  const messages = Array.from({ length: count }, () => ({ data: randomBytes(sizeBytes).toString('base64') }))
  const { status, text } = await node.post('/v1/messages', messages)
  assert.equal(status, 202, text)
  return text.match(/[0-9a-f]{64}/g)?.at(-1) ?? assert.fail(text)
}
