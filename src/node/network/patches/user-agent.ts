// A node names its guards, the validators that it denies, whether it attests, its process and its release in its libp2p
// user agent (protocol §4, C3). The library fixes the agent when it is created, but the first two change while a node runs.
import { randomBytes } from 'node:crypto'
import type { Identify } from '@libp2p/identify'
import type { ValidatorIndex } from '../../../core/types/index.ts'
import type { AnnouncedDenial, Guards } from '../ports.ts'

/** @throws if this version of the library keeps the agent elsewhere. */
export function announceGuards(
  identify: Identify,
  guards: () => Guards,
  version?: string,
  attests?: boolean,
  denied: () => readonly AnnouncedDenial[] = () => [],
): void {
  const { host } = identify as { host?: { agentVersion?: string } }
  if (host?.agentVersion === undefined)
    throw new Error('identify has no host.agentVersion: see user-agent.ts')
  const attesting = attests === undefined ? '' : ` ${attests ? 'attest' : 'no-attest'}`
  const instance = ` process/${randomBytes(8).toString('hex')}`
  const release = version === undefined ? '' : ` release/${version}`
  Object.defineProperty(host, 'agentVersion', {
    get: () => `${agentOf(guards())}${denialsOf(denied())}${attesting}${instance}${release}`,
  })
}

function agentOf({ isPermissioned, hasAccounts, isClosed }: Guards): string {
  const stated = `${hasAccounts ? 'accounts' : 'no-accounts'} ${isClosed ? 'closed' : 'not-closed'}`
  return `diseq/1${isPermissioned ? ' permissioned' : ''} ${stated}`
}

/** Lists validator indexes: denied keys after `denies/`, and denied companies after `expels/`. */
function denialsOf(denied: readonly AnnouncedDenial[]): string {
  const denies = denied.filter((each) => typeof each === 'number')
  const expels = denied.flatMap((each) => (typeof each === 'string' ? Number.parseInt(each, 10) : []))
  return Object.entries({ denies, expels })
    .map(([word, indexes]) => (indexes.length === 0 ? '' : ` ${word}/${indexes.join()}`))
    .join('')
}

/** The keys and the companies that a peer claims to deny. */
export function denialsIn(agent = ''): AnnouncedDenial[] {
  const indexesAfter = (word: string): ValidatorIndex[] =>
    new RegExp(` ${word}/(\\d[\\d,]{0,511})(?: |$)`).exec(agent)?.[1]?.match(/\d+/g)?.map(Number) ?? []
  return [...indexesAfter('denies'), ...indexesAfter('expels').map((index) => `${index}@company` as const)]
}

/** The release that a peer claims to run; null if it names none. */
export function versionIn(agent = ''): string | null {
  return / release\/(\d[\w.+-]{0,31})(?: |$)/.exec(agent)?.[1] ?? null
}

/** A random name that a peer keeps until it restarts. */
export function processIn(agent = ''): string | undefined {
  return / process\/(\w{1,32})(?: |$)/.exec(agent)?.[1]
}

/** Whether a peer claims to have `attest: on`; undefined if it does not say. */
export function attestsIn(agent = ''): boolean | undefined {
  const word = agent.split(' ').find((each) => each === 'attest' || each === 'no-attest')
  return word === undefined ? undefined : word === 'attest'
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
