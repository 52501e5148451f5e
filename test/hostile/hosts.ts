// The hosts of a hostile run in namespaces: each has a network namespace on one bridge, an address and a DNS name. Use
// this file only inside `freshNamespaces`.
import { existsSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { type NameServer, startNameServer } from '../support/name-server.ts'
import { run } from './command.ts'

export const httpPort = 8080
export const p2pPort = 9080
export const bridge = 'ground'

/** The addresses of this process on the bridge, at which it serves DNS. */
const ownAddresses = ['10.0.0.254', '10.0.0.253']
const domain = 'hostile.test'

/** Creates the bridge, and has every host resolve names only through this process.
 *  @returns the two name servers, in the order in which hosts ask them. */
export async function makeHosts(count: number): Promise<NameServer[]> {
  const hosts = Array.from({ length: count }, (_, host) => host)
  const files = {
    '/etc/resolv.conf': `search ${domain}\n${ownAddresses.map((address) => `nameserver ${address}\n`).join('')}`,
    '/etc/nsswitch.conf': 'hosts: files dns\n',
  }
  // A file may be a link into /run, which is about to be replaced.
  const targets = Object.entries(files)
    .filter(([path]) => existsSync(path))
    .map(([path, text]) => ({ path: realpathSync(path), text }))
  run('mount', ['-t', 'tmpfs', 'none', '/run'])
  for (const [at, { path, text }] of targets.entries()) {
    const own = path.startsWith('/run/') ? path : `/run/replaced${at}`
    mkdirSync(dirname(own), { recursive: true })
    writeFileSync(own, text)
    if (own !== path) run('mount', ['--bind', own, path])
  }
  run('ip', ['link', 'set', 'lo', 'up'])
  run('ip', ['link', 'add', bridge, 'type', 'bridge'])
  for (const address of ownAddresses) run('ip', ['address', 'add', `${address}/24`, 'dev', bridge])
  run('ip', ['link', 'set', bridge, 'up'])
  for (const host of hosts) addHost(host)
  const records = Object.fromEntries(hosts.map((host) => [`${nameOf(host)}.${domain}`, addressOf(host)]))
  return Promise.all(ownAddresses.map((address) => startNameServer(address, records)))
}

export function addressOf(host: number): string {
  return `10.0.0.${host + 1}`
}

/** The name of a host's namespace, and its DNS name without the search domain. */
export function nameOf(host: number): string {
  return `node${host}`
}

/** A host's port of the bridge. */
export function portOf(host: number): string {
  return `port${host}`
}

/** A command that runs the command after it on a host. */
export function onHost(host: number): [string, string] {
  return ['nsenter', `--net=/run/netns/${nameOf(host)}`]
}

function addHost(host: number): void {
  const name = nameOf(host)
  const port = portOf(host)
  run('ip', ['netns', 'add', name])
  run('ip', ['link', 'add', port, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name])
  run('ip', ['link', 'set', port, 'master', bridge, 'up'])
  run('ip', ['-n', name, 'address', 'add', `${addressOf(host)}/24`, 'dev', 'eth0'])
  run('ip', ['-n', name, 'link', 'set', 'eth0', 'up'])
  run('ip', ['-n', name, 'link', 'set', 'lo', 'up'])
}
