// Applications that write to every server and never resend, and the record of what became of their messages.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { blocksOf, sequenceOf } from '../chains.ts'
import { defer, type TestScope } from '../scope.ts'
import { waitFor } from '../wait.ts'
import type { Server } from './server.ts'

export class Load {
  /** Acknowledged messages that are not yet known to be final. */
  readonly #owed = new Map<string, Server>()
  readonly #forbidden = new Set<string>()
  readonly #final = new Set<string>()
  #round: Promise<unknown> = Promise.resolve()
  #count = 0
  #height = 0
  #isStopped = false

  get summary(): string {
    return `${this.#final.size} messages in ${this.#height} blocks`
  }

  /** Sends a message to each server about once a second. */
  async run(test: TestScope, servers: () => readonly Server[]): Promise<void> {
    defer(test, () => this.stop())
    while (!this.#isStopped) {
      this.#round = Promise.allSettled(servers().map((server) => this.send(server)))
      await this.#round
      await pause(1_000)
    }
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Whether the node has acknowledged a new message. */
  async send(server: Server): Promise<boolean> {
    const ids = await this.#post(server)
    for (const id of ids) this.#owed.set(id, server)
    return ids.length > 0
  }

  /** A message that must never become final, even if this node acknowledges it. */
  async trespass(server: Server): Promise<void> {
    for (const id of await this.#post(server)) this.#forbidden.add(id)
  }

  /** Call when a server's disk is lost to the network. */
  async forgive(server: Server): Promise<void> {
    await this.#round
    for (const [id, at] of this.#owed) if (at === server) this.#owed.delete(id)
  }

  /** Resolves with a height up to which each message acknowledged so far is final exactly once. */
  async assertFinalOnce(archive: Server): Promise<number> {
    const owed = [...this.#owed]
    await waitFor('every acknowledged message is final', async () => {
      const blocks = await blocksOf(archive, this.#height + 1)
      this.#height += blocks.length
      for (const id of sequenceOf(blocks)) {
        assert(!this.#final.has(id), `${id} is final twice`)
        assert(!this.#forbidden.has(id), `${id} of a former member is final`)
        this.#final.add(id)
        this.#owed.delete(id)
      }
      const missing = owed.filter(([id]) => !this.#final.has(id))
      if (missing.length > 0) throw new Error(missing.map(([id, at]) => `${id} of ${at.machine.name}`).join())
      return true
    })
    return this.#height
  }

  async #post(server: Server): Promise<readonly string[]> {
    const { status, body } = await server.send(`message ${this.#count++}`)
    return status < 300 ? JSON.parse(body).ids : []
  }
}
