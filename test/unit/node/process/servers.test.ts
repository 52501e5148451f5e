import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { openServers } from '../../../../src/node/process/servers.ts'
import { FakeNode } from '../../../support/api-node.ts'
import { tempDir } from '../../../support/scope.ts'

test('clients get the connections that the present validators leave', async (t) => {
  let connections = 400
  const listeners: (() => void)[] = []
  const at = { host: '127.0.0.1', port: 1 }
  const servers = []
  const limits = { maxBodyBytes: 1_000, corsOrigins: [], trustedProxies: [], rateLimitPerSecond: 0 }
  await openServers({
    blobCallsPath: join(tempDir(t), 'blob-calls'),
    budgets: {},
    config: { http: at, internalHttp: at, blobApi: at, ...limits },
    ports: new FakeNode(),
    log: {},
    servers,
    maxConnections: () => connections,
    onShareChange: (listener) => listeners.push(listener),
    onReply: () => {},
    startPart: async () => {},
  })
  const shares = () => servers.map(({ app }) => app.server.maxConnections)
  assert.deepEqual(shares(), [300, 50])
  connections = 80
  for (const listener of listeners) listener()
  assert.deepEqual(shares(), [60, 10])
})
