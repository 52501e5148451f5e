// Gets the view of `diseq access` from a home's running node, or else from its files.
import { Client, ClientError } from '../../../client/index.ts'
import { homePaths } from '../../../state/home/home-paths.ts'
import { peerIdOfHome } from '../../../state/home/keys.ts'
import { isThere } from '../../../state/home/text.ts'
import type { AccessView } from '../../../node/process/api/access-view.ts'
import { Failure } from '../../errors.ts'
import { fetchRoute } from '../../node-routes.ts'

export interface Place {
  readonly home: string
  readonly node: string
}

const timeoutMs = 10_000

/** @throws ClientError if the node does not respond. */
export async function runningView({ home, node }: Place): Promise<AccessView> {
  const { peerId, isReady } = await new Client({ nodes: [node], timeoutMs, busyTimeoutMs: 0 }).status()
  if (peerId !== peerIdOfHome(home))
    throw new Failure(`${node}: the node at this address does not belong to ${home}`)
  const reply = await fetchRoute(node, '/v1/operator/access').catch((cause: unknown) => {
    throw new ClientError('unreachable', `${node}: the node has stopped responding`, { node, cause })
  })
  if (reply.ok) {
    const view = (await reply.json()) as AccessView
    // A node that is not ready may lack blocks, and so the requests in them.
    return { ...view, hasAllRequests: view.hasAllRequests && isReady }
  }
  await reply.body?.cancel()
  throw new Failure(`${node}: the node answered ${reply.status}; use the token in ${homePaths(home).token}`)
}

/** Loads the storage code only when it is needed. @throws HomeError, StorageError */
export async function storedView(home: string): Promise<AccessView> {
  const { storedAccess } = await import('../../../node/process/accounts/stored-access.ts')
  return storedAccess(home)
}

/** A node that answers with an error is running, so its files may not be what it applies. */
export async function currentView(
  place: Place,
): Promise<{ readonly view: AccessView; readonly isRunning: boolean }> {
  try {
    return { view: await runningView(place), isRunning: true }
  } catch (error) {
    if (!(error instanceof ClientError) || !['unreachable', 'timeout'].includes(error.code)) throw error
    return { view: await storedView(place.home), isRunning: false }
  }
}

export function storedNote(home: string): string {
  const state = isThere(homePaths(home).processId) ? 'does not respond' : 'is not running'
  return `The node ${state}, so this is from its files. It lacks later changes of validators, and the variables and flags of its service.`
}
