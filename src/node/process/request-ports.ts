// Connects the change requests on the chain to a running node: its database, its home's files, and its access rules.
import { setTimeout as sleep } from 'node:timers/promises'
import type { ApiPorts } from '../api/index.ts'
import { waitingPeerId } from '../../state/home/key-rotation.ts'
import { replaceFile } from '../../state/storage/whole-file.ts'
import { readSavedRequests } from './accounts/open-requests.ts'
import { ChangeRequests } from './change-requests.ts'
import type { OpenChain } from './open-chain.ts'
import type { OpenHome } from './open-home.ts'
import { accessView } from './api/access-view.ts'
import { namespacePorts } from './api/namespace-view.ts'

export interface RequestPorts extends Pick<ApiPorts, 'access' | 'admitIncoming'> {
  readonly changeRequests: ChangeRequests
}

/** Follows the requests until the node stops. */
export function requestPorts(home: OpenHome, chain: OpenChain): RequestPorts {
  const changeRequests = followRequests(home, chain)
  return {
    changeRequests,
    access() {
      const requests = { requests: changeRequests.open(), hasAllRequests: changeRequests.hasAllRequests }
      return accessView({ ...chain, ...requests, sets: chain.replica.sets }, Date.now())
    },
    admitIncoming: (request, signature) => admitIncoming(chain, request, signature),
  }
}

function followRequests(home: OpenHome, chain: OpenChain): ChangeRequests {
  const { replica, network, incoming } = chain
  const { genesis, store, role, paths, parts, log } = home
  const tip = () => replica.head.state
  const requests = new ChangeRequests({
    genesis,
    votingKey: role.keys.votingKey,
    waitingPeerId() {
      try {
        return waitingPeerId(home.home)
      } catch {
        // The key commands report unreadable keys; the status must not fail on them.
        return undefined
      }
    },
    readLog: namespacePorts({ store, index: home.namespaces, tipHeight: () => tip().height }).readLog,
    firstHeight: () => store.firstHeight,
    tip,
    newestSet: () => replica.sets.newest.set,
    newestFrom: () => replica.sets.newestFrom,
    nowMs: Date.now,
    elapsedMs: () => performance.now(),
    sleep: (ms, signal) => sleep(ms, undefined, { signal }),
    denials: network.access.denials,
    incoming,
    saved: readSavedRequests(paths.requests),
    save: (saved) => replaceFile(paths.requests, Buffer.from(`${JSON.stringify(saved)}\n`)),
    onSigned: (file, signature) => {
      if (signature.kind === 'approval')
        admitIncoming(chain, file.bytes, signature.approval.signature).catch((error: unknown) =>
          log.warn({ error }, 'cannot admit the incoming validators of a signed request'),
        )
    },
    log,
  })
  replica.onFinal((event) => requests.onFinal(event))
  parts.add(requests.start())
  return requests
}

async function admitIncoming(
  { replica, network, incoming }: OpenChain,
  request: Uint8Array,
  signature: Uint8Array,
): ReturnType<ApiPorts['admitIncoming']> {
  const result = await incoming.admit(request, signature, replica.validator)
  network.reviewAccess()
  if ('refusal' in result) return result
  return { admitted: result.peers.filter((peer) => network.access.allows(peer)) }
}
