// Reads cases.yaml, and plays a case with one client on a model network. README.md describes the steps.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { parse } from 'yaml'
import { Random } from '../support/random.ts'
import { defer, type TestScope } from '../support/scope.ts'
import { testSeed } from '../support/seed.ts'
import { waitFor } from '../support/wait.ts'
import type { Call, Connect, Result, Tested } from './clients.ts'
import { genesis, timeOfBlock } from './model-blocks.ts'
import { knownOf, type Message, signed } from './model-chain.ts'
import { ModelNetwork } from './model-network.ts'
import type { Fault } from './model-node.ts'

type Text = string | (Message & { readonly bytes?: number; readonly isSigned?: boolean })
type Fields = Readonly<Record<string, unknown>>

/** Its first field names its kind. */
interface Step extends Fields {
  readonly as?: string
  readonly timeoutMs?: number
  readonly gives?: string | readonly string[]
  readonly says?: string
  readonly mayBecomeFinal?: boolean
  readonly duplicates?: readonly number[]
  readonly stored?: readonly number[]
  readonly names?: readonly Text[]
  readonly minMs?: number
  readonly maxMs?: number
  readonly maxRequests?: number
  readonly count?: number
  readonly time?: number
  readonly do?: readonly Step[]
  readonly faults?: readonly (Fault | null)[]
  readonly stopsAt?: Call['stopsAt']
  readonly yields?: readonly string[]
  readonly lags?: Result['lags']
  readonly cursor?: Fields
}

interface Case {
  readonly title: string
  /** Its messages can keep the model nodes busy for so long that they would look frozen in other cases. */
  readonly isLarge?: boolean
  readonly client?: {
    readonly nodes?: readonly string[]
    readonly busyTimeoutMs?: number
    readonly silenceMs?: number
    readonly hasGenesis?: boolean
    readonly repeatsAreRetries?: boolean
  }
  readonly steps: readonly Step[]
}

const failures = ['unavailable', 'busy', 'refused', 'timeout', 'unknown']

const sections: Record<string, (Case & { each?: Fields })[]> = parse(
  readFileSync(new URL('cases.yaml', import.meta.url), 'utf8'),
)

export const cases: readonly Case[] = Object.values(sections).flatMap((all) =>
  all.flatMap(({ each = { '': null }, ...rest }) =>
    Object.entries(each).map(([name, value]) => ({
      ...JSON.parse(JSON.stringify(rest), (_, found) => {
        const [isVariable, field] = (typeof found === 'string' && /^\$value(?:\.(\w+))?$/.exec(found)) || []
        return isVariable ? (field ? value[field] : value) : found
      }),
      title: rest.title.replace('$name', name),
    })),
  ),
)

export async function play(test: TestScope, { client = {}, steps }: Case, connect: Connect): Promise<void> {
  const { nodes = ['a', 'b', 'c'], busyTimeoutMs = 20_000, silenceMs = 30_000, hasGenesis } = client
  const network = new ModelNetwork()
  await network.listen(test)
  const tokens = Object.fromEntries(nodes.map((name) => [network.urlOf(name), `token-of-${name}`]))
  const settings = {
    nodes: tokens,
    busyTimeoutMs,
    silenceMs,
    repeatsAreRetries: client.repeatsAreRetries === true,
  }
  const tested = connect({ ...settings, ...(hasGenesis && { genesis }) })
  const stage = new Stage(network, tested)
  defer(test, () => stage.end())
  for (const step of structuredClone(steps)) await stage.run(step)
}

function messageOf(text: Text): Message {
  const { bytes = 0, isSigned = false, ...fields } = typeof text === 'string' ? { text } : text
  const message = { ...fields, text: fields.text.padEnd(bytes) }
  return isSigned ? signed(message) : message
}

const idOf = (text: Text) => knownOf(messageOf(text)).id

/** Replaces a `since` such as "block 3" with that block's time. */
function withTimes(fields: Fields): Fields {
  const [, height] = /^block (\d+)$/.exec(String(fields.since)) ?? []
  return height === undefined ? fields : { ...fields, since: timeOfBlock(Number(height)) }
}

/** Fails with the last value observed. The limit is below that of a request, which would otherwise end by itself. It
 *  is above three rounds of a client's background retries, which come every five seconds. */
async function eventually(observe: () => unknown, wanted: unknown): Promise<void> {
  const isReached = () => isDeepStrictEqual(observe(), wanted)
  await waitFor('a state', isReached, { timeoutMs: 20_000 }).catch(() => assert.deepEqual(observe(), wanted))
}

class Stage {
  readonly #network: ModelNetwork
  readonly #client: Tested
  readonly #calls = new Map<
    unknown,
    { readonly call: Call; readonly result: Promise<Result>; readonly control: AbortController }
  >()
  readonly #earlierWarnings: number
  #errorCount = 0
  /** The last one that a `read` has yielded. */
  #cursor: Result['cursor']

  constructor(network: ModelNetwork, client: Tested) {
    this.#network = network
    this.#client = client
    this.#earlierWarnings = client.warnings.length
  }

  end(): void {
    for (const { control } of this.#calls.values()) control.abort()
    this.#client.end()
  }

  /** Steps that only change the network take effect before this returns. */
  run(step: Step): unknown {
    const [kind, value] = Object.entries(step)[0] as [string, never]
    const network = this.#network
    const kinds: Record<string, (value: never) => unknown> = {
      send: (texts: Text | Text[]) =>
        this.#limitRequests(step, async () => {
          for (const text of [texts].flat())
            await this.#call(step, { method: 'send', messages: [messageOf(text)] })
        }),
      sendMany: (texts: Text[]) => this.#call(step, { method: 'sendMany', messages: texts.map(messageOf) }),
      sendArray: (texts: Text[]) => this.#call(step, { method: 'sendArray', messages: texts.map(messageOf) }),
      sendGroup: (texts: Text[]) => this.#call(step, { method: 'sendGroup', messages: texts.map(messageOf) }),
      sendAndWait: (text: Text) =>
        this.#call(step, { method: 'sendAndWait', messages: [messageOf(text)], name: idOf(text) }),
      wait: (text: Text) => this.#call(step, { method: 'wait', name: idOf(text) }),
      close: () => this.#call(step, { method: 'close' }),
      consume: (name: string) => this.#call(step, { method: 'consume', name }),
      read: (options: Fields) => this.#read(step, options),
      warns: (text: string) =>
        eventually(() => (this.#warnings.some((each) => each.includes(text)) ? text : this.#warnings), text),
      reports: (texts: Text[]) => eventually(() => this.#reported.toSorted(), texts.map(idOf).sort()),
      neverWarned: (text: string) =>
        assert.deepEqual(
          this.#warnings.filter((each) => each.includes(text)),
          [],
        ),
      sendAtRandom: (count: number) => this.#sendAtRandom(count, step.faults ?? []),
      await: (name: string) => this.#check(step, name),
      isRunning: async (name: string) =>
        assert.equal(await Promise.race([this.#calls.get(name)?.result, pause(0, 'running')]), 'running'),
      cancel: (name: string) => {
        this.#calls.get(name)?.control.abort()
        return this.#check({ maxMs: 10_000, ...step }, name)
      },
      set: (changes: Record<string, Fields>) => {
        for (const node of Object.values(network.nodes)) Object.assign(node, changes.all, changes[node.name])
        network.emit('change')
      },
      finalize: (name: string) => network.finalize(network.nodes[name], step.count),
      finalizeOthers: (texts: Text[]) => network.finalizeOthers(texts.map(messageOf)),
      grow: (height: number) => network.grow(height),
      rollBack: (height: number) => network.rollBack(height),
      balancer: (balanced: string[]) => Object.assign(network, { balanced }),
      deafen: () => network.deafen(),
      on: (event: string) => {
        let count = 0
        network.on(event, () => ++count === (step.time ?? 1) && step.do?.map((each) => this.run(each)))
      },
      pauseMs: (ms: number) => this.#limitRequests(step, () => pause(ms)),
      expect: (wanted: Fields) => assert.deepEqual(this.#observe(wanted), wanted),
      until: (wanted: Fields) => eventually(() => this.#observe(wanted), wanted),
    }
    return (kinds[kind] ?? assert.fail(`there is no step "${kind}"`))(value)
  }

  get #warnings(): readonly string[] {
    return this.#client.warnings.slice(this.#earlierWarnings)
  }

  /** The ids that warnings name. */
  get #reported(): readonly string[] {
    return this.#warnings
      .filter((each) => each.includes(`${this.#network.host}/`))
      .flatMap((each) => each.match(/[\da-f]{64}/g) ?? [])
  }

  async #limitRequests(step: Step, run: () => Promise<void>): Promise<void> {
    const before = this.#network.requestCount
    await run()
    const count = this.#network.requestCount - before
    assert.ok(count <= (step.maxRequests ?? Infinity), `${count} requests during ${JSON.stringify(step)}`)
  }

  #read(step: Step, given: Fields): Promise<void> {
    const options = { ...withTimes(given), ...(given.cursor === 'stored' && { cursor: this.#cursor }) }
    return this.#call(step, { method: 'read', options, stopsAt: step.stopsAt })
  }

  async #call(step: Step, call: Call): Promise<void> {
    const control = new AbortController()
    const startedAt = performance.now()
    const result = this.#client.call({ ...call, timeoutMs: step.timeoutMs }, control.signal)
    void result.then(({ error }) => error && this.#errorCount++)
    this.#calls.set(step.as ?? step, { call, result, control })
    if (step.as === undefined) await this.#check(step, step, startedAt)
  }

  async #check(step: Step, name: unknown, startedAt = performance.now()): Promise<void> {
    const { gives = 'ok', says = '', mayBecomeFinal, minMs = 0, maxMs = 60_000 } = step
    const late = pause<Result>(maxMs, { outcome: `nothing within ${maxMs} ms` }, { ref: false })
    const running = this.#calls.get(name) ?? assert.fail(`no call ${name}`)
    const result = await Promise.race([running.result, late])
    const what = `${JSON.stringify(step)} gave ${JSON.stringify(result)}`
    assert.ok((gives === 'failure' ? failures : [gives].flat()).includes(result.outcome), what)
    assert.ok(new RegExp(says, 'i').test(result.error ?? '') && !result.error?.includes('token-of'), what)
    assert.ok(mayBecomeFinal === undefined || result.mayBecomeFinal === mayBecomeFinal, what)
    assert.ok(performance.now() - startedAt >= minMs, `${what} too early`)
    if (result.position)
      assert.deepEqual(result.position, this.#network.blocks.positionOf(running.call.name ?? ''), what)
    if (step.duplicates) assert.deepEqual(result.duplicates, step.duplicates, what)
    if (step.stored) assert.deepEqual(result.stored, step.stored, what)
    if (step.names) assert.deepEqual(result.ids, step.names.map(idOf), what)
    if (step.yields) assert.deepEqual(result.messages, step.yields, what)
    if (step.lags) assert.deepEqual(result.lags, step.lags, what)
    for (const [field, value] of Object.entries(withTimes(step.cursor ?? {})))
      assert.deepEqual((result.cursor ?? assert.fail(what))[field] ?? null, value, what)
    this.#cursor = result.cursor ?? this.#cursor
  }

  /** The present values of the fields that `wanted` has. */
  #observe(wanted: Fields): Fields {
    const { blocks, longPollCount, nodes, host } = this.#network
    const warnings = this.#warnings.filter((text) => text.includes(`${host}/`)).length
    const pick = (all: object, fields: object) =>
      Object.fromEntries(
        Object.entries(fields).map(([name, inner]) => [
          name,
          inner?.constructor === Object ? pick(all[name], inner) : all[name],
        ]),
      )
    const complaints = warnings + this.#errorCount
    return pick({ ...nodes, chain: blocks.names, longPollCount, warnings, complaints }, wanted)
  }

  async #sendAtRandom(count: number, faults: readonly (Fault | null)[]): Promise<void> {
    const [network, random] = [this.#network, new Random(testSeed)]
    const nodes = Object.values(network.nodes)
    const anyNode = () => random.pick(nodes) ?? assert.fail()
    const acknowledged: string[] = []
    for (let step = 0; step < count; step++) {
      if (random.chance(0.5)) anyNode().fault = random.pick(faults) ?? null
      if (random.chance(0.4)) network.finalize(anyNode(), random.below(4))
      const call = { method: 'send', messages: [{ text: `m${step}` }] } as const
      const { outcome } = await this.#client.call(call, new AbortController().signal)
      if (outcome === 'ok' || outcome === 'marked') acknowledged.push(`m${step}`)
    }
    for (const node of random.shuffled(nodes)) network.finalize(node)
    // The client may give up a message that every node refuses, if it says so.
    const kept = acknowledged.filter((name) => !this.#reported.includes(idOf(name)))
    assert.ok(kept.length > count / 3)
    assert.deepEqual(
      network.blocks.names.filter((name) => kept.includes(name)),
      kept,
    )
  }
}
