// Hosts in network namespaces on one bridge, each with the manual's own ports and a name such as anna.example. The namespaces
// belong to one process and end with it, so the machine's own network is never touched.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestScope, tempDir } from '../scope.ts'
import { spawn } from '../spawn.ts'

/** Other users can become root inside a user namespace, if the system allows it. */
const isRoot = process.getuid?.() === 0
const unshareFlags = [...(isRoot ? [] : ['--user', '--map-root-user']), '--mount', '--net']
const bridge = 'mount -t tmpfs none /run && ip link add switch up type bridge'

/** The reason to skip a test that needs hosts; false if they can be made. */
export function lacksHosts(): string | false {
  const { status } = spawnSync('unshare', [...unshareFlags, 'sh', '-c', `${bridge} && ip netns add probe`])
  return status === 0 ? false : 'network namespaces cannot be made here'
}

export class Hosts {
  readonly #names: readonly string[]
  readonly #file: string
  readonly #pid: number | undefined
  /** Host by DNS name, without `.example`. */
  readonly #records: Map<string, string>

  static async open(test: TestScope, names: readonly string[]): Promise<Hosts> {
    const file = join(tempDir(test), 'hosts')
    writeFileSync(file, '')
    const script = [
      bridge,
      'mount --bind "$0" /etc/hosts',
      ...names.flatMap((name, index) => [
        `ip netns add ${name}`,
        `ip link add port${index} up master switch type veth peer name eth0 netns ${name}`,
        `ip -n ${name} address add ${addressAt(index)}/24 dev eth0`,
        `ip -n ${name} link set eth0 up`,
        `ip -n ${name} link set lo up`,
      ]),
      'echo ready',
      'exec cat',
    ]
    const owner = spawn(test, 'unshare', [...unshareFlags, 'sh', '-ec', script.join('\n'), file])
    await owner.waitForOutput(/^ready$/m)
    return new Hosts(names, file, owner.process.pid)
  }

  private constructor(names: readonly string[], file: string, pid: number | undefined) {
    this.#names = names
    this.#file = file
    this.#pid = pid
    this.#records = new Map(names.map((name) => [name, name]))
    this.#publish()
  }

  addressOf(host: string): string {
    assert(this.#names.includes(host), `there is no host ${host}`)
    return addressAt(this.#names.indexOf(host))
  }

  /** A command that runs the rest of its arguments on a host. */
  launcherOf(host: string): readonly string[] {
    const user = isRoot ? [] : ['--user', '--preserve-credentials']
    return ['nsenter', `--target=${this.#pid}`, ...user, '--mount', 'nsenter', `--net=/run/netns/${host}`]
  }

  /** Makes `name`.example resolve to another host. */
  point(name: string, host: string): void {
    this.#records.set(name, host)
    this.#publish()
  }

  #publish(): void {
    const lines = [...this.#records].map(([name, host]) => `${this.addressOf(host)} ${name}.example\n`)
    writeFileSync(this.#file, ['127.0.0.1 localhost\n', ...lines].join(''))
  }
}

function addressAt(index: number): string {
  return `10.0.0.${index + 1}`
}
