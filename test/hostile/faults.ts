// Injects and reverts the faults of a manifest. Also checks that each had an effect: a full disk, a clock that
// jumped, dropped packets.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { homePaths } from '../../src/state/home/home.ts'
import { waitFor } from '../support/wait.ts'
import type { Deployment } from './deployment.ts'
import { describe } from './describe.ts'
import type { Finals } from './finals.ts'
import type { Load } from './load.ts'
import { allLinks, type Fault, type FaultKind, type Link } from './manifest.ts'
import type { LinkRule, Testbed, TestbedNode } from './testbed.ts'
import type { Watch } from './watch.ts'

const readyTimeoutMs = 180_000
/** Longest wait until a changed clock shows, which the process checks every second. */
const clockTimeoutMs = 15_000
/** Replies have their date in whole seconds and may arrive over a slow link. */
const clockSlackMs = 3_000
const refillEveryMs = 500
const diskFull = /disk (is )?full|no space left/i
/** A line of a stack trace, which operators must not see. */
const stackLine = /^\s+at .+:\d+:\d+\)?$/m

export class Faults {
  /** Number of completed faults by kind. */
  readonly counts = new Map<FaultKind, number>()
  readonly #parts: FaultParts
  readonly #linkRules = new Map<Fault, readonly LinkRule[]>()

  constructor(parts: FaultParts) {
    this.#parts = parts
  }

  /** Resolves when the fault is over and undone. @throws if the node did not handle it as required. */
  async perform(fault: Fault): Promise<void> {
    const { testbed, note } = this.#parts
    const reason = testbed.missing.get(fault.kind)
    if (reason !== undefined) return
    await pause(fault.atMs)
    note(describe(fault))
    await this.#do(fault)
    this.counts.set(fault.kind, (this.counts.get(fault.kind) ?? 0) + 1)
  }

  /** Undoes all remaining faults. All nodes run when it resolves. */
  async heal(): Promise<void> {
    const { testbed, watch } = this.#parts
    this.#linkRules.clear()
    await testbed.setLinks([])
    for (const node of testbed.nodes) {
      await node.resume()
      await node.setPlugged(true)
      await node.setRate(undefined)
    }
    const ended = testbed.nodes.filter(({ isRunning }) => !isRunning)
    await Promise.all(ended.map((node) => node.start()))
    watch.poll()
    watch.mayEnd.clear()
  }

  async #do(fault: Fault): Promise<void> {
    switch (fault.kind) {
      case 'kill': {
        await this.#each(fault.nodes, (node) => this.#end(node, () => node.kill()))
        await pause(fault.forMs)
        await this.#each(fault.nodes, (node) => this.#start(node))
        return
      }
      case 'restart':
      case 'rolling-restart':
        for (const index of fault.nodes) {
          const node = this.#node(index)
          await this.#end(node, () => node.stop())
          await this.#start(node)
          await waitFor(`${node.name} is ready after its restart`, () => isReady(node), {
            timeoutMs: readyTimeoutMs,
          })
        }
        return
      case 'pause':
        await this.#each(fault.nodes, (node) => node.pause())
        await pause(fault.forMs)
        await this.#each(fault.nodes, (node) => node.resume())
        return
      case 'unplug':
        await this.#each(fault.nodes, (node) => node.setPlugged(false))
        await pause(fault.forMs)
        await this.#each(fault.nodes, (node) => node.setPlugged(true))
        return
      case 'partition': {
        const groupOf = (node: number) => fault.groups.findIndex((group) => group.includes(node))
        const all = allLinks(this.#parts.deployment)
        const cut = all.filter(({ from, to }) => groupOf(from) !== groupOf(to))
        return this.#withLinks(fault, cut, 100)
      }
      case 'partial-partition':
      case 'one-way':
        return this.#withLinks(fault, fault.links, 100)
      case 'loss':
        return this.#withLinks(fault, fault.links, fault.percent)
      case 'rate':
        await this.#each(fault.nodes, (node) => node.setRate(fault.kbitPerSecond))
        await pause(fault.forMs)
        await this.#each(fault.nodes, (node) => node.setRate(undefined))
        return
      case 'full-disk':
        return this.#each(fault.nodes, (node) => this.#fillDisk(node, fault.forMs))
      case 'corrupt-database':
        return this.#each(fault.nodes, (node) => this.#corrupt(node, fault))
      case 'clock':
        return this.#each(fault.nodes, async (node) => {
          await setClock(node, fault.offsetMs)
          await pause(fault.forMs)
          await setClock(node, 0)
        })
      case 'dns':
        return this.#failNameServers(fault)
      case 'kill-signer': {
        const { signer, name } = this.#node(this.#parts.deployment.remoteSigner ?? -1)
        if (signer === undefined) throw new Error(`${name} has no signer`)
        await signer.kill()
        await pause(fault.forMs)
        return signer.start()
      }
    }
  }

  async #failNameServers(fault: Fault & { kind: 'dns' }): Promise<void> {
    const { testbed, note } = this.#parts
    const working = testbed.nameServers?.filter(({ state }) => state === 'working') ?? []
    const queries = () => working.reduce((sum, server) => sum + server.queries, 0)
    const before = queries()
    for (const server of working) server.state = fault.state
    await pause(fault.forMs)
    for (const server of working) server.state = 'working'
    note(`${describe(fault)}: ${queries() - before} queries failed`)
  }

  /** Adds packet loss on these links for a time, besides the cuts of other faults. */
  async #withLinks(fault: Fault, links: readonly Link[], lossPercent: number): Promise<void> {
    const { testbed, note } = this.#parts
    const cut = 'cut' in fault ? fault.cut : 'silent'
    this.#linkRules.set(
      fault,
      links.map(({ from, to }) => ({ from, to, lossPercent, cut })),
    )
    const before = await testbed.droppedPackets()
    await testbed.setLinks([...this.#linkRules.values()].flat())
    await pause(fault.forMs)
    // Perhaps no node sent anything on these links.
    if ((await testbed.droppedPackets()) === before) note(`${describe(fault)}: dropped nothing`)
    this.#linkRules.delete(fault)
    await testbed.setLinks([...this.#linkRules.values()].flat())
  }

  /** A node that cannot write stops by itself and gives the reason. The run starts it once while the disk is full,
   *  which the node has to handle too, and again when there is free space. */
  async #fillDisk(node: TestbedNode, forMs: number): Promise<void> {
    const { note } = this.#parts
    this.#parts.watch.mayEnd.add(this.#indexOf(node))
    const deadline = performance.now() + forMs
    while (performance.now() < deadline) {
      // Also fills the space that the node frees.
      await node.fillDisk()
      await pause(refillEveryMs)
    }
    // Once space is free, a node that still runs either accepts a message or ends because of an earlier failed write.
    let refusal: string | undefined
    if (node.isRunning) {
      await node.freeDisk()
      await waitFor(`${node.name} takes messages or ends`, () => takesOrEnds(node), {
        timeoutMs: readyTimeoutMs,
      })
      if (node.isRunning) {
        note(`${node.name} had nothing to write`)
        return
      }
      expectPlainEnd(node, diskFull)
    } else {
      expectPlainEnd(node, diskFull)
      refusal = await node.start().then(
        () => undefined,
        () => node.logOfLastRun(),
      )
      if (refusal !== undefined) expectPlainEnd(node, diskFull)
      await node.freeDisk()
    }
    note(
      `${node.name} stopped; ${refusal === undefined ? 'not' : 'and was'} refused a start on the full disk`,
    )
    // If it started on the full disk, it may still end because of a failed write.
    if (node.isRunning)
      await waitFor(`${node.name} takes messages or ends`, () => takesOrEnds(node), {
        timeoutMs: readyTimeoutMs,
      })
    if (!node.isRunning) await this.#start(node)
  }

  async #corrupt(node: TestbedNode, fault: Fault & { kind: 'corrupt-database' }): Promise<void> {
    const { note, watch } = this.#parts
    await this.#end(node, () => node.kill())
    await this.#waiveMessagesOf(node)
    const { database } = homePaths(node.home)
    const flipped = flipBytes(database, fault)
    const problem = await this.#problemOf(node, fault.forMs)
    note(`${node.name}, ${flipped}: ${problem ?? 'OK: verified'}`)
    if (problem !== undefined) {
      // Messages that the node accepted meanwhile are lost too.
      await this.#waiveMessagesOf(node)
      // As docs/run/restore.md says: delete the database, keep the signing record.
      rmSync(database, { recursive: true })
    }
    watch.poll()
    await this.#start(node)
  }

  /** Messages that only this node had acknowledged may be lost with its disk, but final ones may not. The node has
   *  ended. */
  async #waiveMessagesOf(node: TestbedNode): Promise<void> {
    const { load, finals } = this.#parts
    const index = this.#indexOf(node)
    await load.settled(index)
    await finals.update()
    load.waiveMessagesOf(index, (id) => finals.has(id))
  }

  /** Returns how a node with a damaged database showed the damage: it did not start, it stopped, or `diseq check` found
   *  it. Undefined if no data that it keeps is damaged. */
  async #problemOf(node: TestbedNode, forMs: number): Promise<string | undefined> {
    try {
      await node.start()
    } catch {
      expectPlainEnd(node, /damaged|corrupt/i)
      return 'it does not start'
    }
    await pause(forMs)
    if (node.isRunning) {
      await node.stop()
    } else {
      expectPlainEnd(node, /damaged|corrupt/i)
      return 'it stopped'
    }
    const { code, output } = await node.diseq('check')
    if (stackLine.test(output)) throw new Error(`diseq check of ${node.name} shows a stack:\n${output}`)
    return code === 0 ? undefined : `diseq check: ${output.split('\n', 1)[0]}`
  }

  async #end(node: TestbedNode, end: () => Promise<void>): Promise<void> {
    const { watch } = this.#parts
    watch.mayEnd.add(this.#indexOf(node))
    await end()
    watch.poll()
  }

  async #start(node: TestbedNode): Promise<void> {
    await node.start()
    this.#parts.watch.mayEnd.delete(this.#indexOf(node))
  }

  async #each(nodes: readonly number[], act: (node: TestbedNode) => Promise<void>): Promise<void> {
    await Promise.all(nodes.map((index) => act(this.#node(index))))
  }

  #node(index: number): TestbedNode {
    const node = this.#parts.testbed.nodes[index]
    if (node === undefined) throw new RangeError(`no node ${index}`)
    return node
  }

  #indexOf(node: TestbedNode): number {
    return this.#parts.testbed.nodes.indexOf(node)
  }
}

export interface FaultParts {
  readonly deployment: Deployment
  readonly testbed: Testbed
  readonly load: Load
  readonly finals: Finals
  readonly watch: Watch
  /** Called with a human-readable line. */
  readonly note: (line: string) => void
}

export async function isReady(node: TestbedNode): Promise<boolean> {
  return (await node.get('/health/ready')).status === 200
}

/** Whether the node accepts a message or ends. An accepted message is on its disk. */
async function takesOrEnds(node: TestbedNode): Promise<boolean> {
  if (!node.isRunning) return true
  const data = Buffer.from(`is there room, ${performance.now()}`).toString('base64')
  return (await node.post('/v1/messages', { data })).status === 202
}

/** Checks that the node reported why it exited, without a stack trace. @throws if it did not. */
function expectPlainEnd(node: TestbedNode, reason: RegExp): void {
  const log = node.logOfLastRun()
  const plain = log.split('\n').filter((line) => !line.startsWith('{'))
  if (!reason.test(log)) throw new Error(`${node.name} ended, and not with ${reason}:\n${log.slice(-4_000)}`)
  if (stackLine.test(plain.join('\n')))
    throw new Error(`${node.name} ended with a stack:\n${plain.join('\n')}`)
}

/** Resolves when the dates of the node's replies show the new clock. */
async function setClock(node: TestbedNode, offsetMs: number): Promise<void> {
  await node.setClock(offsetMs)
  const isSet = async () => {
    const date = Date.parse((await node.get('/health/live')).headers.get('date') ?? '')
    return Math.abs(date - Date.now() - offsetMs) < clockSlackMs
  }
  await waitFor(`the clock of ${node.name} is ${offsetMs} ms off`, isSet, { timeoutMs: clockTimeoutMs })
}

/** Flips a byte at each offset of the newest file of that kind. Returns a description. */
function flipBytes(database: string, { file, places }: Fault & { kind: 'corrupt-database' }): string {
  const namesOf = (ending: string) =>
    readdirSync(database)
      .filter((name) => name.endsWith(ending))
      .sort()
  const [logs, tables] = [namesOf('.log'), namesOf('.ldb')]
  const [wanted, other] = file === 'log' ? [logs, tables] : [tables, logs]
  const candidates = [...wanted, ...other].filter((name) => readFileSync(join(database, name)).length > 0)
  const [name] = candidates
  if (name === undefined) throw new Error(`${database} has nothing to corrupt`)
  const path = join(database, name)
  const bytes = readFileSync(path)
  for (const offset of places) {
    const at = Math.floor(offset * bytes.length)
    bytes[at] = (bytes[at] ?? 0) ^ 0xff
  }
  writeFileSync(path, bytes)
  return `${places.length} of ${bytes.length} bytes of ${name} flipped`
}
