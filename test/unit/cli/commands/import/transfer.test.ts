// The rules of an import, against a model of a network in which anything may happen between two steps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  expiriesBetween,
  expiryAfter,
  expiryOfBatch,
} from '../../../../../src/cli/commands/import/expiries.ts'
import type { Chain, Position } from '../../../../../src/cli/commands/import/ports.ts'
import { type BlockRef, RowDigest, type State } from '../../../../../src/cli/commands/import/state.ts'
import { timestampOf } from '../../../../../src/cli/commands/import/nonces.ts'
import { transfer } from '../../../../../src/cli/commands/import/transfer.ts'
import type { OutgoingMessage } from '../../../../../src/client/index.ts'
import { Random } from '../../../../support/random.ts'
import { testSeed } from '../../../../support/seed.ts'

class Interrupted extends Error {}

const idOf = ({ data, timestamp, expiresAt }: OutgoingMessage) => `${data} ${timestamp} ${expiresAt}`

/** Each write goes to another node, whose pool may reach the chain at any later time, or never. */
class Model implements Chain {
  height = 0
  history = 'first'
  readonly final = new Map<string, Position & { readonly text: string }>()
  readonly pools: OutgoingMessage[][] = []
  state: State
  /** Every state that was saved. */
  readonly states: State[] = []
  expiredCount = 0
  /** The probability of each mishap at each step. */
  risk = 0
  /** By default, each run has another. */
  batchRows: number | undefined
  readonly #random: Random

  constructor(seed: number, sender: string | null) {
    this.#random = new Random(seed)
    const start = { anchor: { height: 0, id: 'first' }, final: new RowDigest().prefix() }
    this.state = { genesisHash: '', namespace: 'a', sender, nonce: 0xffff_fffa, ...start }
  }

  get texts(): string[] {
    return [...this.final.values()].map(({ text }) => text)
  }

  /** Runs the import once. */
  run(texts: Iterable<string>): Promise<State> {
    async function* rows() {
      let line = 0
      for (const text of texts) yield { text, line: ++line }
    }
    return transfer(rows(), this.state, {
      chain: this,
      batchRows: this.batchRows ?? 1 + this.#random.below(6),
      save: (state) => {
        this.#step()
        this.state = structuredClone(state)
        this.states.push(this.state)
        this.#step()
      },
      onProgress: () => undefined,
      onExpired: (rows) => (this.expiredCount += rows),
    })
  }

  addBlock(messages: readonly OutgoingMessage[]): void {
    this.height += 1
    for (const [index, message] of messages.entries())
      if (!this.final.has(idOf(message)) && this.height <= (message.expiresAt ?? Infinity))
        this.final.set(idOf(message), { height: this.height, index, text: String(message.data) })
  }

  async messageOf(text: string, timestamp: number, expiresAt: number | undefined): Promise<OutgoingMessage> {
    return { data: Buffer.from(text), timestamp, ...(expiresAt === undefined ? {} : { expiresAt }) }
  }

  /** A node may be behind. */
  async latest(known: BlockRef): Promise<BlockRef> {
    await this.requireBlock(known)
    const lag = this.#random.chance(this.risk) ? this.#random.below(9_000) : 0
    return this.blockAt(Math.max(known.height, this.height - lag))
  }

  async blockAt(height: number): Promise<BlockRef> {
    this.#step()
    assert(height <= this.height)
    return { height, id: this.history }
  }

  async requireBlock({ id }: BlockRef): Promise<void> {
    if (id !== this.history) throw new Error('rolled back')
  }

  async *send(messages: readonly OutgoingMessage[], since: number): AsyncGenerator<Position[]> {
    const pool: OutgoingMessage[] = []
    this.pools.push(pool)
    for (const message of messages) {
      assert((this.final.get(idOf(message))?.height ?? since) >= since, 'a pruning node would take it again')
      this.#step()
      pool.push(message)
    }
    for (const message of messages) {
      this.#step()
      this.addBlock(pool.splice(0, 1))
      const position = this.final.get(idOf(message))
      if (position === undefined) throw new Interrupted('expired')
      yield [position]
    }
  }

  async search(messages: readonly OutgoingMessage[], { from, to }: { from: number; to: number }) {
    this.#step()
    assert(to <= this.height)
    const found = messages.map((message) => this.final.get(idOf(message)))
    return found.map((each) => (each && each.height >= from && each.height <= to ? each : undefined))
  }

  /** The nodes that hold pending messages are offline. */
  async knowsAny(messages: readonly OutgoingMessage[]): Promise<boolean> {
    this.#step()
    return messages.some((message) => this.final.has(idOf(message)))
  }

  #step(): void {
    const random = this.#random
    if (random.chance(3 * this.risk)) this.addBlock(random.pick(this.pools)?.splice(0, 3) ?? [])
    if (random.chance(this.risk)) this.height += random.below(7_000)
    if (random.chance(this.risk)) throw new Interrupted()
  }
}

test('each row is final once and in order, whenever the import stops and whatever expires', async () => {
  let expiredCount = 0
  for (let seed = 0; seed < 400; seed++) {
    const model = new Model(1_000 * testSeed + seed, seed % 4 === 0 ? null : 'key')
    const texts = Array.from({ length: 24 }, (_, at) => `row ${at >> 1}`)
    model.risk = 0.06
    for (let length = 6, isDone = false; !isDone; length = Math.min(length + 1, texts.length))
      isDone = await model.run(texts.slice(0, length)).then(
        ({ final }) => final.rows === texts.length,
        (error) => (error instanceof Interrupted ? false : assert.fail(`seed ${seed}: ${error.stack}`)),
      )
    assert.deepEqual(model.texts, texts, `seed ${seed}`)
    for (const pool of model.pools) model.addBlock(pool)
    assert.deepEqual(model.texts, texts, `seed ${seed}, after every node has returned`)
    expiredCount += model.expiredCount
  }
  assert(expiredCount > 100, 'signatures have expired')
})

test('an outdated state doubles no row, and is refused unchanged', async () => {
  for (const sender of [null, 'key'])
    for (const blocksLater of [0, 2_100, 50_000]) {
      const model = new Model(1, sender)
      const outdated = await model.run(['a', 'b'])
      model.height += blocksLater
      await model.run(['a', 'b', 'c', 'd'])
      model.height += blocksLater
      model.state = outdated
      await assert.rejects(model.run(['a', 'b', 'c', 'd', 'e']), /the state file is outdated: line 3 /)
      assert.deepEqual([model.texts, model.state], [['a', 'b', 'c', 'd'], outdated])
    }
})

test('a run from any earlier state sends each row once, or refuses', async () => {
  const outcomes = new Set<string>()
  for (let seed = 0; seed < 400; seed++) {
    const model = new Model(1_000 * testSeed + seed, seed % 4 === 0 ? null : 'key')
    const texts = Array.from({ length: 12 }, (_, at) => `row ${at}`)
    model.risk = 0.06
    model.batchRows = 1 + (seed % 7)
    for (const length of [3, 6, 9]) await model.run(texts.slice(0, length)).catch(() => undefined)
    model.state = model.states.at(-1 - (seed % 3)) ?? model.state
    model.risk = 0
    model.height += (seed % 5) * 1_100
    outcomes.add(
      await model.run(texts).then(
        () => 'done',
        ({ message }) => message.split(':')[0],
      ),
    )
    for (const pool of model.pools) model.addBlock(pool)
    assert.deepEqual(model.texts, texts.slice(0, model.texts.length), `seed ${seed}`)
  }
  assert.deepEqual(outcomes, new Set(['done', 'the state file is outdated']))
})

test("a batch's expiry changes only once it has passed, and a search tries it", () => {
  const heights = [10, 2_049, 4_095, 4_096, 8_191, 8_192]
  const expiries = heights.map((latest) => expiryOfBatch(10, latest))
  assert.deepEqual(expiries, [4_096, 4_096, 4_096, 8_192, 8_192, 12_288])
  assert.deepEqual(expiriesBetween(10, 8_192), [12_288, 8_192, 4_096])
})

/** A model whose first batch is open, and was kept by its node. */
async function withOpenBatch(): Promise<{ model: Model; kept: OutgoingMessage[] }> {
  const model = new Model(1, 'key')
  const sent = { ...new RowDigest().prefix(['a', 'b']), expiresAt: expiryAfter(0) }
  model.state = { ...model.state, sent }
  const messageAt = (text: string, at: number) =>
    model.messageOf(text, timestampOf(model.state, at), sent.expiresAt)
  return { model, kept: await Promise.all(['a', 'b'].map(messageAt)) }
}

test('an import whose rows a node has reordered never succeeds, and signs nothing again', async () => {
  for (const blocksLater of [0, 9_000]) {
    const { model, kept } = await withOpenBatch()
    model.addBlock(kept.slice(1))
    model.height += blocksLater
    for (const _ of [1, 2])
      await assert.rejects(model.run(['a', 'b', 'c']), /line 2 is final out of order, in block 1/)
    assert.deepEqual(model.texts, blocksLater === 0 ? ['b', 'a'] : ['b'])
  }
})

test('a row is not signed again before its last block, whatever a node says', async () => {
  const { model, kept } = await withOpenBatch()
  model.height = expiryAfter(0) - 1
  const { send } = model
  model.send = () => assert.fail('a node says "expired"')
  await assert.rejects(model.run(['a', 'b']), /a node says/)
  model.send = send
  model.addBlock(kept)
  await model.run(['a', 'b'])
  assert.deepEqual([model.texts, model.expiredCount], [['a', 'b'], 0])
})

test('an import stops after a rollback, even if it was complete', async () => {
  const model = new Model(1, null)
  await model.run(['a'])
  model.history = 'second'
  await assert.rejects(model.run(['a']), /rolled back/)
})

test('an import holds one batch, and its state does not grow with the file', async () => {
  const model = new Model(1, 'key')
  function* texts() {
    for (let at = 0; at < 2_000; at++) {
      assert(at - model.state.final.rows <= 6 && JSON.stringify(model.state).length < 400)
      yield 'row'
    }
  }
  assert.equal((await model.run(texts())).final.rows, 2_000)
})

test("an expiry is well within a signature's life, and no nonce is 0", () => {
  for (const height of [0, 2_047, 2_048, 2_049, 4_096, 10 ** 9]) {
    const ahead = expiryAfter(height) - height
    assert(ahead >= 2_048 && ahead < 6_144, `${height}`)
  }
  assert.deepEqual(
    [0, 1].map((at) => timestampOf({ nonce: 0xffff_fffe }, at)),
    [0xffff_ffff, 1],
  )
})
