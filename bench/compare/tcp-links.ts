// Real TCP over delayed, rate-limited links, so that congestion windows, queues and losses count. Needs Linux. The
// benchmark runs in a network namespace of its own, where the packets of chosen loopback ports take a detour (links.c).
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Failure } from '../../src/cli/errors.ts'

/** `cubic` is what Linux does by default. */
export const tcpSettings = {
  cubic: { congestionControl: 'cubic', slowStartAfterIdle: 1 },
  'cubic-warm': { congestionControl: 'cubic', slowStartAfterIdle: 0 },
  bbr: { congestionControl: 'bbr', slowStartAfterIdle: 1 },
} as const

export interface LinkOptions {
  /** One way, in milliseconds. */
  readonly delay: number
  /** Of each process's uplink, in Mbit/s. */
  readonly bandwidth: number
  readonly tcp: keyof typeof tcpSettings
}

/** Names the namespace that the benchmark has left, whose routes must not change. */
const marker = 'BENCH_OUTER_NAMESPACE'
const device = 'distant'
const table = 100
const source = fileURLToPath(new URL('links.c', import.meta.url))

const namespace = () => readlinkSync('/proc/self/ns/net')

export function isInOwnNamespace(): boolean {
  return process.env[marker] !== undefined && process.env[marker] !== namespace()
}

/** Runs this program again in a new network namespace. @returns its exit code. */
export function rerunInOwnNamespace(): number {
  if (process.platform !== 'linux') throw new Failure('real TCP links need Linux')
  const flags = process.getuid?.() === 0 ? ['--net'] : ['--net', '--map-root-user']
  run('unshare', [...flags, 'true'])
  // Moves the rule for local addresses behind those that `portTo` adds.
  const prepare = 'ip link set lo up && ip rule add pref 2 lookup local && ip rule del pref 0 && exec "$@"'
  const { status } = spawnSync('unshare', [...flags, 'sh', '-c', prepare, 'sh', ...process.argv], {
    stdio: 'inherit',
    env: { ...process.env, [marker]: namespace() },
  })
  return status ?? 1
}

export class TcpLinks {
  readonly #child: ChildProcess
  readonly #rules: string[] = []

  private constructor(child: ChildProcess) {
    this.#child = child
  }

  /** One at a time. @throws Failure if the machine lacks a program or a permission. */
  static async open({ delay, bandwidth, tcp }: LinkOptions): Promise<TcpLinks> {
    if (!isInOwnNamespace()) throw new Error('links need a network namespace of their own')
    const links = new TcpLinks(await startLinks([device, String(delay), String(bandwidth)]))
    try {
      const { congestionControl, slowStartAfterIdle } = tcpSettings[tcp]
      const settings = {
        [`conf/${device}/route_localnet`]: 1,
        [`conf/${device}/accept_local`]: 1,
        [`conf/${device}/rp_filter`]: 0,
        'conf/all/rp_filter': 0,
        tcp_slow_start_after_idle: slowStartAfterIdle,
        // All hosts have one address, so one's connections would inherit what the kernel learned from another's.
        tcp_no_metrics_save: 1,
      }
      for (const [name, value] of Object.entries(settings))
        writeFileSync(`/proc/sys/net/ipv4/${name}`, String(value))
      ip(`link set ${device} up txqueuelen 20000`)
      ip(`route add 127.0.0.1 dev ${device} src 127.0.0.1 table ${table} congctl ${congestionControl}`)
      return links
    } catch (error) {
      await links.close()
      throw error
    }
  }

  /** Routes all connections to `port` over the links, and returns it. */
  async portTo(port: number): Promise<number> {
    for (const end of ['sport', 'dport']) {
      const rule = `pref 1 iif lo ipproto tcp ${end} ${port} lookup ${table}`
      ip(`rule add ${rule}`)
      this.#rules.push(rule)
    }
    return port
  }

  /** @throws Failure if the links failed, which voids the figures. */
  async close(): Promise<void> {
    for (const rule of this.#rules.splice(0)) ip(`rule del ${rule}`)
    if (this.#child.exitCode !== null || this.#child.signalCode !== null)
      throw new Failure('the links stopped during the turn')
    this.#child.stdin?.end()
    await once(this.#child, 'exit')
  }
}

async function startLinks(args: readonly string[]): Promise<ChildProcess> {
  run('ss', ['--version'])
  const folder = mkdtempSync(join(tmpdir(), 'diseq-links-'))
  try {
    const program = join(folder, 'links')
    run('cc', ['-std=gnu23', '-O2', '-o', program, source])
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'inherit'] })
    const { done } = await child.stdout[Symbol.asyncIterator]().next()
    if (done === true) throw new Failure('real TCP links need access to /dev/net/tun')
    return child
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function ip(command: string): void {
  run('ip', command.split(' '))
}

function run(program: string, args: readonly string[]): void {
  const { status, error, stderr } = spawnSync(program, args, { encoding: 'utf8' })
  if (error !== undefined) throw new Failure(`real TCP links need the program "${program}"`)
  if (status !== 0) throw new Failure(`"${program} ${args.join(' ')}" failed: ${stderr.trim()}`)
}
