// NATS JetStream through its own client for Node: the ceiling, since it tolerates only crashes and proves nothing.
import { createRequire } from 'node:module'
import { startCluster, stream, subject } from '../compare/nats.ts'
import type { Connection, System } from './system.ts'

// The client's own declarations do not compile with `exactOptionalPropertyTypes`, so these stand in for them.
interface NatsConnection {
  close(): Promise<void>
}
interface JetStream {
  publish(subject: string, data: Uint8Array): Promise<unknown>
  readonly consumers: {
    get(stream: string, options: object): Promise<{ consume(options: object): Promise<Messages> }>
  }
}
type Messages = AsyncIterable<{ readonly data: Uint8Array }> & { stop(): void }

const load = createRequire(import.meta.url)
const connect: (options: object) => Promise<NatsConnection> = load('@nats-io/transport-node').connect
const jetstream: (connection: NatsConnection, options: object) => JetStream =
  load('@nats-io/jetstream').jetstream

/** Messages that may await their acknowledgement, about as many as in the window of `sendMany`. */
const windowMessages = 4_000

export async function startNats(program: string): Promise<System> {
  const { target, servers, stop } = await startCluster(program)
  const opened: NatsConnection[] = []
  const open = async (): Promise<Connection> => {
    const connection = await connect({ servers })
    opened.push(connection)
    const client = jetstream(connection, { timeout: 60_000 })
    const send = (topic: string, data: Uint8Array) => client.publish(`${subject}.${topic}`, data)
    return {
      send,
      sendMany: async (topic, groups) => {
        const underWay: Promise<unknown>[] = []
        for (const group of groups) {
          if (underWay.length * group.length >= windowMessages) await underWay.shift()
          underWay.push(Promise.all(group.map((data) => send(topic, data))))
        }
        await Promise.all(underWay)
      },
      drain: async () => undefined,
      async *consume(topic) {
        const consumer = await client.consumers.get(stream, { filter_subjects: `${subject}.${topic}` })
        const messages = await consumer.consume({ max_messages: windowMessages })
        try {
          for await (const { data } of messages) yield data
        } finally {
          messages.stop()
        }
      },
    }
  }
  return {
    name: 'nats',
    processes: target.processes,
    connect: open,
    stop: async () => {
      await Promise.all(opened.map((connection) => connection.close()))
      await stop()
    },
  }
}
