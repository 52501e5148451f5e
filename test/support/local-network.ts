// A network of real nodes in this process, with real disks, sockets and HTTP on free ports. All of it ends with the
// test.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from '../../src/client/index.ts'
import { loadConfig } from '../../src/home/config.ts'
import { makeTestnet, type Testnet } from '../../src/home/testnet.ts'
import { createLogger } from '../../src/node/log.ts'
import { type RunningNode, startNode } from '../../src/node/node.ts'
import { freePorts } from './free-ports.ts'

export interface LocalNetwork {
  readonly testnet: Testnet
  readonly folder: string
  /** Addresses of the HTTP APIs. */
  readonly addresses: readonly string[]
  readonly client: Client
  /** Starts a stopped node. `flags`: as on the command line. */
  start(index: number, flags?: Record<string, string>): Promise<RunningNode>
  stop(index: number): Promise<void>
  running(index: number): RunningNode
}

/** Starts all nodes and waits until they can make blocks. */
export async function aLocalNetwork(
  test: TestContext,
  { validators = 4, flags: allFlags = {} }: { validators?: number; flags?: Record<string, string> } = {},
): Promise<LocalNetwork> {
  const folder = mkdtempSync(join(tmpdir(), 'diseq-network-'))
  const base = await freePorts(2 * validators)
  const ports = { baseHttpPort: base, baseP2pPort: base + validators }
  const options = { chain: 'test', faultModel: 'byzantine', validators, ...ports } as const
  const testnet = makeTestnet(join(folder, 'net'), options, Date.now())
  const nodes = new Map<number, RunningNode>()
  const addresses = testnet.nodes.map(({ http }) => `http://${http.host}:${http.port}`)
  test.after(async () => {
    await Promise.all([...nodes.values()].map((node) => node.stop()))
    rmSync(folder, { recursive: true })
  })
  const start = async (index: number, flags: Record<string, string> = {}): Promise<RunningNode> => {
    const home = testnet.nodes[index]?.home ?? ''
    const config = loadConfig({ home, flags: { logLevel: 'silent', ...allFlags, ...flags }, env: {} })
    const node = await startNode({ home, config, log: createLogger(config) })
    nodes.set(index, node)
    return node
  }
  await Promise.all(testnet.nodes.map((_, index) => start(index)))
  await Promise.all(addresses.map((address) => untilReady(address)))
  return {
    testnet,
    folder,
    addresses,
    client: new Client({ nodes: addresses }),
    start,
    stop: async (index) => {
      await nodes.get(index)?.stop()
      nodes.delete(index)
    },
    running: (index) => {
      const node = nodes.get(index)
      if (node === undefined) throw new Error(`node ${index} does not run`)
      return node
    },
  }
}

/** Resolves when `holds` returns true. Asks every 50 ms, until the test's own time-out. */
export async function until(holds: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await holds())) await pause(50)
}

export function untilReady(address: string): Promise<void> {
  return until(async () => (await fetch(`${address}/health/ready`).catch(() => undefined))?.ok === true)
}
