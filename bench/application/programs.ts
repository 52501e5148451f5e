// The programs that `bench:application` measures. Messages have 200 random bytes.
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Connection, System } from './system.ts'

export interface Run {
  readonly system: System
  readonly client: Connection
  readonly topic: string
  readonly seconds: number
  /** Restarts the measurement, once the nodes have finished the work that preparations have caused. */
  readonly begin: () => Promise<void>
}

/** The number of messages handled, and each one's latency if that is of interest. */
export interface Handled {
  readonly count: number
  readonly latenciesMs?: number[]
  readonly note?: string
}

const messageBytes = 200
const arrayMessages = 500
const backlogMessages = 100_000
const memoryMessages = 1_000_000
const signedMessages = 10_000
const lightLoadPerSecond = 20

function dataOf(count: number): Uint8Array[] {
  const bytes = randomBytes(count * messageBytes)
  return Array.from({ length: count }, (_, at) => bytes.subarray(at * messageBytes, (at + 1) * messageBytes))
}

function timer(seconds: number): () => boolean {
  const endMs = performance.now() + 1_000 * seconds
  return () => performance.now() < endMs
}

async function many(
  { client, topic }: Run,
  size: number,
  goesOn: (count: number) => boolean,
): Promise<Handled> {
  let count = 0
  function* groups() {
    for (; goesOn(count); count += size) yield dataOf(size)
  }
  await client.sendMany(topic, groups())
  await client.drain(topic)
  return { count }
}

async function loops({ client, topic, seconds }: Run, workers: number): Promise<Handled> {
  const isTimeLeft = timer(seconds)
  const latenciesMs: number[] = []
  const loop = async () => {
    while (isTimeLeft()) {
      const sentMs = performance.now()
      await client.send(topic, randomBytes(messageBytes))
      latenciesMs.push(performance.now() - sentMs)
    }
  }
  await Promise.all(Array.from({ length: workers }, loop))
  await client.drain(topic)
  return { count: latenciesMs.length, latenciesMs }
}

/** Sends at a fixed rate. Each message starts with the time at which it was due. */
async function steadily({ client, topic, seconds }: Run): Promise<void> {
  const startMs = performance.now()
  const sent: Promise<unknown>[] = []
  for (let count = 0; count < seconds * lightLoadPerSecond; count++) {
    const dueMs = startMs + (1_000 * count) / lightLoadPerSecond
    await pause(Math.max(0, dueMs - performance.now()))
    const data = randomBytes(messageBytes)
    data.writeDoubleBE(dueMs)
    sent.push(client.send(topic, data))
  }
  await Promise.all(sent)
}

async function read(
  { client, topic }: Run,
  isLast: (data: Uint8Array, count: number) => boolean,
): Promise<Handled> {
  let count = 0
  for await (const data of client.consume(topic)) if (isLast(data, ++count)) return { count }
  throw new Error(`the consumer ended early, after ${count} messages`)
}

/** The note has the process's resident memory, after each fifth of the messages. */
async function replicate(run: Run, messages: number): Promise<Handled | undefined> {
  if (run.client.replicate === undefined) return undefined
  await many(run, arrayMessages, (count) => count < messages)
  await run.begin()
  const sizes: number[] = []
  let applied = 0
  await run.client.replicate(run.topic, (number) => {
    applied += 1
    if (number % (messages / 5) === 0) sizes.push(Math.round(process.memoryUsage.rss() / 2 ** 20))
  })
  if (applied < messages) throw new Error(`the replica applied ${applied} of ${messages} messages`)
  return { count: messages, note: `${sizes.join(', ')} MiB` }
}

/** Resolves to undefined if the system cannot run the program. */
export const programs: Record<string, (run: Run) => Promise<Handled | undefined>> = {
  '`sendMany` of arrays': (run) => many(run, arrayMessages, timer(run.seconds)),
  '`await send(one)` in a loop': (run) => loops(run, 1),
  'the same, beside three other clients': async (run) => {
    const others = await Promise.all([1, 2, 3].map(() => run.system.connect()))
    const load = others.map((client, at) => steadily({ ...run, client, topic: `${run.topic}-${at}` }))
    const [handled] = await Promise.all([loops(run, 1), ...load])
    return handled
  },
  '256 such loops on one client': (run) => loops(run, 256),
  '`sendMany` of single messages': (run) => many(run, 1, timer(run.seconds)),
  '`sendMany` until final, with a genesis file': async (run) => {
    const { sendFinal } = run.client
    if (sendFinal === undefined) return undefined
    return many({ ...run, client: { ...run.client, sendMany: sendFinal } }, arrayMessages, timer(run.seconds))
  },
  '`signMessage`': async ({ client, topic }) =>
    (await client.sign?.(topic, dataOf(signedMessages))) && { count: signedMessages },
  '`consume`, catching up': async (run) => {
    await many(run, arrayMessages, (count) => count < backlogMessages)
    await run.begin()
    return read(run, (_, count) => count === backlogMessages)
  },
  '`replicate`, catching up': (run) => replicate(run, backlogMessages),
  '`consume` of signed messages': async (run) => {
    const send = await run.client.sign?.(run.topic, dataOf(signedMessages))
    if (send === undefined) return undefined
    await send()
    await run.begin()
    return read(run, (_, count) => count === signedMessages)
  },
  'from `send` to `consume`, at the maximum': async (run) => {
    const end = Uint8Array.of(0)
    const sending = many(run, 1, timer(run.seconds)).then(() => run.client.send(run.topic, end))
    const [handled] = await Promise.all([read(run, ({ length }) => length === end.length), sending])
    return handled
  },
  'from `send` to `consume`, at 20/s': async (run) => {
    const latenciesMs: number[] = []
    const isLast = (data: Uint8Array, count: number) => {
      latenciesMs.push(performance.now() - Buffer.from(data).readDoubleBE())
      return count === run.seconds * lightLoadPerSecond
    }
    const [{ count }] = await Promise.all([read(run, isLast), steadily(run)])
    return { count, latenciesMs }
  },
  '`replicate`, memory over a million messages': (run) => replicate(run, memoryMessages),
}
