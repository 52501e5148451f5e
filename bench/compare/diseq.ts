// DISEQ's own turn: validators as `diseq bench --network local` starts them, or behind sentries.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { DiseqTarget } from '../../src/cli/load/index.ts'
import { BenchNetwork } from '../../src/cli/commands/bench/bench-network.ts'
import { Failure } from '../../src/cli/errors.ts'
import type { NodeStatus } from '../../src/client/index.ts'
import type { Contender, Form, JoiningNode, PortTo, RunningContender } from './contender.ts'
import { startBehindSentries } from './diseq-sentries.ts'
import { applyFault, type Fault, launcherOf } from './fault.ts'
import { onOwnCore } from './one-core.ts'
import { jsonFrom, PeerProcesses } from './peer-processes.ts'

const ownCheckout = fileURLToPath(new URL('../..', import.meta.url))

/** The built program, as users install it. From its sources a node starts a second later. */
export function builtMain(checkout = ownCheckout): string {
  const main = resolve(checkout, 'dist/cli/main.js')
  if (!existsSync(main)) throw new Failure(`DISEQ is not built: run "npm run build" in ${checkout}`)
  return main
}

export function diseqContender({
  form,
  validators,
  coreEach = false,
  sentries = false,
  checkout,
}: {
  form: Form
  validators: number
  coreEach?: boolean
  sentries?: boolean
  checkout?: string | undefined
}): Contender {
  const { env } = process
  return {
    name: 'diseq',
    description: `${validators} validators${sentries ? ' behind a sentry each' : ''}, byzantine mode, defaults of a local network; messages by HTTP, final blocks from the stream of the last node`,
    start: async (portTo, fault) => {
      const main = builtMain(checkout)
      if (sentries) return startSites({ form, validators, main, env, portTo, fault })
      const network = await BenchNetwork.start({
        validators,
        profileTo: undefined,
        env,
        mainOf: () => main,
        portTo,
        launcherOf: (index) => [...(coreEach ? onOwnCore(index) : []), ...launcherOf(fault, index)],
      })
      const { nodes, processes } = applyFault(fault, {
        nodes: network.addresses,
        processes: network.processes,
      })
      const target = new DiseqTarget({ nodes, reader: nodes.at(-1) ?? '', form, processes })
      const syncing = { chain: () => chainOf(nodes[0] ?? ''), join: () => startJoining(network) }
      return { target, syncing, stop: () => network.stop() }
    },
  }
}

async function startSites(options: {
  readonly form: Form
  readonly validators: number
  readonly main: string
  readonly env: NodeJS.ProcessEnv
  readonly portTo: PortTo
  readonly fault: Fault | undefined
}): Promise<RunningContender> {
  const { form, validators, main, env, portTo, fault } = options
  const processes = new PeerProcesses('diseq')
  try {
    const sites = { validators, main, env, portTo, launcherOf: (index: number) => launcherOf(fault, index) }
    const nodes = await startBehindSentries(processes, sites)
    const healthy = applyFault(fault, { nodes, processes: processes.measured })
    const target = new DiseqTarget({ ...healthy, reader: nodes.at(-1) ?? '', form })
    return { target, stop: () => processes.stop() }
  } catch (error) {
    await processes.stop()
    throw error
  }
}

async function startJoining(network: BenchNetwork): Promise<JoiningNode> {
  const { address, ...node } = await network.join()
  return { ...node, height: async () => (await statusOf(address)).finalHeight }
}

export async function statusOf(node: string, headers: Record<string, string> = {}): Promise<NodeStatus> {
  return (await jsonFrom(`${node}/v1/status`, headers)) as NodeStatus
}

export async function chainOf(
  node: string,
  headers: Record<string, string> = {},
): Promise<{ readonly height: number; readonly messages: number }> {
  const { finalHeight: height } = await statusOf(node, headers)
  // Counts all messages since the node's start, which was for this run.
  const metrics = await (await fetch(`${node}/metrics`, { headers })).text()
  const [, count] = /^diseq_chain_messages_total (\d+)$/m.exec(metrics) ?? []
  if (count === undefined) throw new Error(`${node} does not report its message count`)
  return { height, messages: Number(count) }
}
