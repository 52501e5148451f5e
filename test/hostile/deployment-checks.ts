// Checks that the network is deployed as its manifest says, also after faults: a run that silently fell back to an open
// mesh would prove nothing.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { homePaths } from '../../src/state/home/home.ts'
import { peerIdOfHome } from '../../src/state/home/keys.ts'
import { NodeHttp } from '../support/node-http.ts'
import { type Deployment, sentriesOf } from './deployment.ts'
import type { Testbed } from './testbed.ts'

export async function checkDeployment(
  deployment: Deployment,
  { nodes, nameServers }: Testbed,
): Promise<void> {
  for (const [index, node] of nodes.entries()) {
    const sentries = sentriesOf(deployment, index)?.map((sentry) => peerIdOfHome(nodes[sentry]?.home ?? ''))
    if (sentries !== undefined) {
      const { peers } = await node.json<{ peers: { peerId: string }[] }>('/v1/peers')
      const others = peers.filter(({ peerId }) => !sentries.some((sentry) => sentry === peerId))
      assert.deepEqual(others, [], `${node.name} has peers besides its sentries`)
    }
    if (deployment.isClosed) {
      const anonymous = Object.assign(new NodeHttp(node.name, node.url), { program: node.program })
      const replies = [
        await anonymous.post('/v1/messages', { data: 'AA==' }),
        await anonymous.get('/v1/blocks'),
      ]
      for (const { status } of replies) assert.equal(status, 401, `${node.name} serves an anonymous client`)
    }
    if (index === deployment.remoteSigner)
      assert.ok(!existsSync(homePaths(node.home).votingSeed), `${node.name} has its signer's key`)
  }
  if (deployment.isByName) assert.ok(nameServers?.[0]?.queries, 'no name was looked up')
}
