// Describes a deployment or a fault in one human-readable line.
import type { Deployment } from './deployment.ts'
import type { Fault, Link } from './manifest.ts'

export function describeDeployment(deployment: Deployment): string {
  const { sites, isClosed, isByName, isFirstNameServerDown, remoteSigner, memoryLimitMiB, released } =
    deployment
  const parts = [
    isClosed ? 'closed' : 'open',
    sites.length === 0 && 'full mesh',
    ...sites.map(({ validators, sentries }) => `${validators.join(' ')} behind ${sentries.join(' ')}`),
    isByName && 'by name',
    isFirstNameServerDown && 'first name server down',
    remoteSigner !== null && `remote signer for ${remoteSigner}`,
    memoryLimitMiB !== null && `${memoryLimitMiB} MiB each`,
    released.length > 0 && `last release on ${released.join(' ')}`,
  ]
  return parts.filter(Boolean).join(', ')
}

export function describe(fault: Fault): string {
  const { kind, forMs } = fault
  const seconds = forMs === 0 ? '' : ` for ${(forMs / 1_000).toFixed(1)} s`
  const linkText = (links: readonly Link[]) => links.map(({ from, to }) => `${from}>${to}`).join(' ')
  switch (kind) {
    case 'partition':
      return `${kind} (${fault.cut}) ${fault.groups.map((group) => group.join('')).join('|')}${seconds}`
    case 'partial-partition':
    case 'one-way':
      return `${kind} (${fault.cut}) ${linkText(fault.links)}${seconds}`
    case 'loss':
      return `${kind} of ${fault.percent} % ${linkText(fault.links)}${seconds}`
    case 'rate':
      return `${kind} of ${fault.kbitPerSecond} kbit/s at ${fault.nodes.join(' ')}${seconds}`
    case 'corrupt-database':
      return `${kind} of ${fault.nodes.join(' ')}`
    case 'clock':
      return `${kind} of ${fault.nodes.join(' ')} by ${fault.offsetMs / 1_000} s${seconds}`
    case 'dns':
      return `${kind} (${fault.state})${seconds}`
    case 'kill-signer':
      return `${kind}${seconds}`
    default:
      return `${kind} ${fault.nodes.join(' ')}${seconds}`
  }
}
