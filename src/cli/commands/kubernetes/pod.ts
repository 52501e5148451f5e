// What a pod knows of the validators while it has no node: from the network if that answers, else from its files.
import { dirname, join } from 'node:path'
import { readCheckpoint } from '../../../state/home/checkpoint.ts'
import { formatHostPort } from '../../../state/home/config.ts'
import { homePaths } from '../../../state/home/home-paths.ts'
import { readSentFile } from '../../../state/home/sent-json.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import type { Genesis } from '../../../core/types/index.ts'
import type { Terminal } from '../../terminal.ts'

export interface Pod {
  readonly home: string
  readonly name: string
  readonly service: string
  /** Paths in mounts, which may be filled at any time. */
  readonly genesis: string
  readonly accountsFile?: string
}

export interface Member {
  readonly name: string
  readonly votingKey: string
  readonly peerId: string
  readonly power: number
}

interface KnownValidators {
  /** Only those with voting power. */
  readonly validators: readonly Member[]
  /** `refused`: the network wants a token. `silent`: no node is ready. In both cases, the files gave the validators. */
  readonly source: 'network' | 'files' | 'refused' | 'silent'
}

const timeoutMs = 5_000

export function mountedCheckpoint({ genesis }: Pod): string {
  return join(dirname(genesis), 'checkpoint.json')
}

/** @throws HomeError if a checkpoint is invalid, or of another chain. */
export async function knownValidators(
  pod: Pod,
  genesis: Genesis,
  env: Terminal['env'],
): Promise<KnownValidators> {
  const answer = await askNetwork(pod, env)
  const all: readonly Member[] = typeof answer === 'string' ? validatorsInFiles(pod, genesis) : answer
  return {
    validators: all.filter(({ power }) => power > 0),
    source: typeof answer === 'string' ? answer : 'network',
  }
}

/** A restored backup brings a checkpoint, which has the keys of a validator that has rotated them. */
function validatorsInFiles(pod: Pod, genesis: Genesis): readonly Member[] {
  const [newest] = [mountedCheckpoint(pod), homePaths(pod.home).checkpoint]
    .filter((path) => isThere(path))
    .map((path) => readCheckpoint(path, readSentFile(pod.genesis, 'genesis')))
    .sort((a, b) => b.height - a.height)
  return (newest?.set ?? genesis).validators
}

async function askNetwork(
  { service, accountsFile }: Pod,
  env: Terminal['env'],
): Promise<readonly Member[] | 'files' | 'refused' | 'silent'> {
  // Kubernetes sets these for the Service of the ready pods.
  const prefix = `${service.toUpperCase().replaceAll('-', '_')}_API_SERVICE`
  const [host, port] = [env[`${prefix}_HOST`], Number(env[`${prefix}_PORT`])]
  if (!host) return 'files'
  const url = `http://${formatHostPort({ host, port })}`
  const tokenFile = accountsFile && join(dirname(accountsFile), 'token')
  const token = tokenFile && isThere(tokenFile) ? readTextFile(tokenFile).trim() : ''
  const headers = token === '' ? {} : { authorization: `Bearer ${token}` }
  try {
    const reply = await fetch(`${url}/v1/validators`, { headers, signal: AbortSignal.timeout(timeoutMs) })
    const text = await reply.text()
    if (reply.status === 401 || reply.status === 403) return 'refused'
    const validators: unknown = reply.ok && JSON.parse(text).validators
    return Array.isArray(validators) && validators.every(isMember) ? validators : 'silent'
  } catch {
    return 'silent'
  }
}

function isMember(value: Partial<Record<keyof Member, unknown>>): value is Member {
  const { name, votingKey, peerId, power } = value
  return [name, votingKey, peerId].every((each) => typeof each === 'string') && typeof power === 'number'
}
