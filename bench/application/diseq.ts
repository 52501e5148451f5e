// Four validators with default settings, through the built library.
import { randomBytes } from 'node:crypto'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Database } from 'node:sqlite'
import { fileURLToPath } from 'node:url'
import { BenchNetwork } from '../../src/cli/commands/bench/bench-network.ts'
import { genesisToJson } from '../../src/core/codec/index.ts'
import type { PortTo } from '../compare/contender.ts'
import type { Connection, System } from './system.ts'

const built = (path: string) => new URL(`../../dist/${path}`, import.meta.url)

export async function startDiseq(options: {
  readonly portTo: PortTo
  readonly profileTo: string | undefined
}): Promise<System> {
  const library: typeof import('../../src/index.ts') = await import(built('index.js').href)
  const { consume }: typeof import('../../src/client/consumer/index.ts') = await import(
    built('client/consumer/index.js').href
  )
  const main = fileURLToPath(built('cli/main.js'))
  const network = await BenchNetwork.start({
    ...options,
    validators: 4,
    env: process.env,
    mainOf: () => main,
  })
  const nodes = network.addresses
  const trusted = library.trustGenesis(genesisToJson(network.genesis))
  if (!trusted.ok) throw new Error(trusted.reason)
  const trust = trusted.value
  let count = 0
  const connect = async (): Promise<Connection> => {
    // Each further client starts at the next node.
    const first = count++ % nodes.length
    const client = new library.Client({ nodes: [...nodes.slice(first), ...nodes.slice(0, first)] })
    return {
      send: (namespace, data) => client.send({ namespace, data }),
      sendMany: async (namespace, groups) => {
        function* messages() {
          for (const group of groups) yield group.map((data) => ({ namespace, data }))
        }
        for await (const _ of client.sendMany(messages()));
      },
      async sendFinal(namespace, groups) {
        await using diseq = await library.connect({ nodes, trust })
        function* messages() {
          for (const group of groups) for (const data of group) yield { namespace, data }
        }
        await diseq.sendMany(messages(), { wait: 'final' })
      },
      drain: (namespace) => client.send({ namespace, data: randomBytes(16) }, { isFinalAwaited: true }),
      async *consume(namespace) {
        for await (const item of consume({ nodes, trust, namespace }))
          if (item.kind === 'message') yield item.data
      },
      async replicate(namespace, onMessage) {
        using folder = mkdtempDisposableSync(join(tmpdir(), 'diseq-bench-'))
        using db = new Database(join(folder.path, 'replica.sqlite'))
        db.exec('PRAGMA journal_mode = WAL')
        await using diseq = await library.connect({ nodes, trust })
        await using replica = library.replicate(diseq, db, {
          namespaces: [namespace],
          apply: (_, { number }) => onMessage(number),
          owner: (_, sender) => sender,
        })
        await replica.caughtUp()
      },
      sign: async (namespace, all) => {
        const sender = library.senderOfSeed(randomBytes(32))
        const expiresAt = await new library.VerifiedClient({ trust, nodes }).expiry()
        const signed: Awaited<ReturnType<typeof library.signMessage>>[] = []
        for (const data of all)
          signed.push(await library.signMessage({ trust, sender, message: { namespace, data, expiresAt } }))
        return () => client.send(signed, { isFinalAwaited: true })
      },
    }
  }
  const clientArguments = [genesisToJson(network.genesis), ...nodes]
  return { name: 'diseq', processes: network.processes, clientArguments, connect, stop: () => network.stop() }
}
