// Who will be able to read or write through a home's node once it runs, from the home's files. It takes no lock, so a node
// may start or run meanwhile.
import { join } from 'node:path'
import { Accounts } from '../../../state/accounts/index.ts'
import { newAccountsText, readAccountsFile } from '../../../state/home/accounts-file.ts'
import { checkpointIn } from '../../../state/home/checkpoint.ts'
import { effectiveAccounts, isClosedNode } from '../../../state/home/closed.ts'
import { accountsPathOf, loadSettings } from '../../../state/home/config.ts'
import { readDenials } from '../../../state/home/denials-file.ts'
import { readGenesisFile } from '../../../state/home/genesis.ts'
import { permissioningOf } from '../../../state/home/guard-rules.ts'
import { heldCredentials } from '../../../state/home/held-access.ts'
import { homePaths } from '../../../state/home/home-paths.ts'
import { peerIdOfHome } from '../../../state/home/keys.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import { messagesOf, RequestBoard } from '../../../state/membership/board.ts'
import { PeerAccess } from '../../network/peers/access.ts'
import { ValidatorSets } from '../../replica/validator-sets.ts'
import { readStoredSets } from '../../../state/storage/index.ts'
import type { Genesis } from '../../../core/types/index.ts'
import { type AccessView, accessView } from '../api/access-view.ts'
import { announcedDenials } from './announced-denials.ts'
import { IncomingValidators } from './incoming-validators.ts'
import { inheritedPermissioning } from './inherited-permissioning.ts'
import { LastSeen } from './last-seen.ts'
import { openRequestsOf, readSavedRequests } from './open-requests.ts'

/** The validators that the home's database and checkpoint name. @throws HomeError, StorageError */
export async function storedSets(
  home: string,
  genesis: Genesis = readGenesisFile(homePaths(home).genesis),
): Promise<ValidatorSets> {
  const paths = homePaths(home)
  const hasDatabase = isThere(join(paths.database, 'CURRENT'))
  const { final, stored } = hasDatabase ? await readStoredSets(paths.database) : { final: 0, stored: [] }
  const checkpoint = checkpointIn(paths)
  if (checkpoint === undefined || checkpoint.height <= final + 1)
    return new ValidatorSets(genesis, { final, stored })
  // As if the node had caught up with it. Until then it lets earlier validators connect, but only to fetch their blocks.
  return new ValidatorSets(genesis, { final: checkpoint.height, stored: [...stored, checkpoint] })
}

/** It assumes that the validators have not changed since the home's last block. @throws HomeError, StorageError */
export async function storedAccess(home: string): Promise<AccessView> {
  const paths = homePaths(home)
  const genesis = readGenesisFile(paths.genesis)
  const sets = await storedSets(home, genesis)
  // Not this shell's variables: a node runs with those of its service.
  const settings = loadSettings({ home, env: {} })
  const { config } = settings
  const accounts = new Accounts()
  accounts.held = heldCredentials(paths.heldAccess)
  const path = accountsPathOf(home, config)
  // Without a required file, the node admits nobody: it creates an empty one, or does not start.
  const text = isThere(path)
    ? readTextFile(path)
    : config.requireAccounts === 'on'
      ? newAccountsText
      : undefined
  if (text !== undefined) accounts.replace(effectiveAccounts(readAccountsFile(text, path), config))
  const incoming = new IncomingValidators(paths.incoming, { genesis, sets, nowMs: Date.now })
  const { allowlist, denylist, persistentPeers, privatePeerIds } = config
  const isPermissioned = config.permissioned === 'on'
  const self = peerIdOfHome(home)
  const policy = {
    ...{ self, allowlist, denylist, persistentPeers, privatePeerIds, accounts, isPermissioned },
    isPermissionedByAccounts: permissioningOf(settings) === 'by-accounts',
    inheritance: inheritedPermissioning(paths.hostPermissioned, settings, { warn: () => undefined }),
    isClosed: isClosedNode(config),
    incoming,
    recordedKeys: readDenials(paths.denials),
    announcements: announcedDenials(paths.announcedDenials, { warn: () => undefined }),
  }
  const access = new PeerAccess(policy, sets, Date.now)
  accounts.stateOfOwner = (owner) => access.stateOfOwner(owner)
  const lastSeen = new LastSeen(paths.lastSeen, { warn: () => undefined })
  await lastSeen.load()
  const network = { peerId: self, access, guards: access.guards, connections: () => [], refused: () => [] }
  const accessRecord = { lastSeen, tokens: { refusals: [] } }
  const { set } = sets.newest
  const board = new RequestBoard(genesis, set)
  for (const data of readSavedRequests(paths.requests).requests.flatMap(messagesOf)) board.add(data)
  const chain = { set, faultModel: genesis.faultModel, finalHeight: 0, time: Date.now() }
  const requests = openRequestsOf(board.open, incoming.requests, chain, access.denials)
  const sources = { network, sets, accounts, accessRecord, incoming }
  return accessView({ ...sources, requests, hasAllRequests: false }, chain.time)
}
