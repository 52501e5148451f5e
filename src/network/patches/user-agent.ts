// A node names its guards and its release in its libp2p user agent (protocol §4, C3). The library fixes the agent when it
// is created, but a node may gain accounts while it runs.
import type { Identify } from '@libp2p/identify'
import type { Guards } from '../ports.ts'

/** @throws if this version of the library keeps the agent elsewhere. */
export function announceGuards(identify: Identify, guards: () => Guards, version?: string): void {
  const { host } = identify as { host?: { agentVersion?: string } }
  if (host?.agentVersion === undefined)
    throw new Error('identify has no host.agentVersion: see user-agent.ts')
  const release = version === undefined ? '' : ` release/${version}`
  Object.defineProperty(host, 'agentVersion', { get: () => `${agentOf(guards())}${release}` })
}

function agentOf({ isPermissioned, hasAccounts, isClosed }: Guards): string {
  const stated = `${hasAccounts ? 'accounts' : 'no-accounts'} ${isClosed ? 'closed' : 'not-closed'}`
  return `diseq/1${isPermissioned ? ' permissioned' : ''} ${stated}`
}

/** The release that a peer claims to run; null if it names none, as releases up to 0.4.0 do. */
export function versionIn(agent = ''): string | null {
  return / release\/(\d[\w.+-]{0,31})(?: |$)/.exec(agent)?.[1] ?? null
}

export function guardsIn(agent = ''): Guards {
  const words = agent.split(' ')
  const stated = (yes: string, no: string) => words.includes(yes) || (words.includes(no) ? false : undefined)
  return {
    isPermissioned: words.includes('permissioned'),
    hasAccounts: stated('accounts', 'no-accounts'),
    isClosed: stated('closed', 'not-closed'),
  }
}
