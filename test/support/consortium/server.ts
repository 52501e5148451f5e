// A server of the consortium, as its application sees it. The API listens on the host's loopback, so a Unix socket leads there.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import type { NodeStatus } from '../../../src/client/index.ts'
import type { Hosts } from '../manual/hosts.ts'
import type { Machine } from '../manual/machine.ts'
import { type TestScope, tempDir } from '../scope.ts'
import { spawn } from '../spawn.ts'

const tunnel = `net.createServer((near) => stream.pipeline(near, net.connect(8080, '127.0.0.1'), near, () => {}))
  .listen(process.argv[1], () => console.log('ready'))`

export class Server {
  readonly machine: Machine
  readonly #socketPath: string

  static async open(test: TestScope, hosts: Hosts, machine: Machine): Promise<Server> {
    const path = join(tempDir(test), 'api')
    const [launcher = '', ...args] = hosts.launcherOf(machine.name)
    await spawn(test, launcher, [...args, process.execPath, '-e', tunnel, path]).waitForOutput(/ready/)
    return new Server(machine, path)
  }

  private constructor(machine: Machine, socketPath: string) {
    this.machine = machine
    this.#socketPath = socketPath
  }

  get token(): string {
    return this.read('app.token')
  }

  get nodeSeed(): string {
    return this.read('var/lib/diseq/keys/node.seed')
  }

  read(path: string): string {
    return readFileSync(join(this.machine.folder, path), 'utf8').trim()
  }

  type(commands: string, ...shown: string[]): Promise<string> {
    return this.machine.type(commands, { shown, place: 'a check' })
  }

  status(): Promise<NodeStatus> {
    return this.json('/v1/status')
  }

  async json<T>(path: string): Promise<T> {
    const { status, body } = await this.call(path)
    if (status !== 200) throw new Error(`${this.machine.name} ${path}: ${status} ${body}`)
    return JSON.parse(body)
  }

  /** A customer may write only to its own namespaces. */
  get #namespace(): string {
    return this.machine.name === 'acme' ? 'acme/load' : 'shared/load'
  }

  send(data: string, { token = this.token, namespace = this.#namespace } = {}) {
    return this.call('/v1/messages', token, JSON.stringify({ namespace, data: btoa(data) }))
  }

  /** @param token empty for none. */
  async call(path: string, token = this.token, body?: string): Promise<{ status: number; body: string }> {
    const headers = { 'content-type': 'application/json', ...(token && { authorization: `Bearer ${token}` }) }
    const method = body === undefined ? 'GET' : 'POST'
    const sent = request({ socketPath: this.#socketPath, path, method, headers, agent: false })
    // A node may be killed while it responds, which also fails the reading of the body.
    const [reply] = await once(sent.on('error', () => {}).end(body), 'response')
    return { status: reply.statusCode, body: await text(reply) }
  }
}
