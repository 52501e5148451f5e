// A pod's init container. It must tell a first start from a lost volume, because a validator that signs without its
// signing record can double-sign, and one that takes new keys silently leaves the network a validator short.
import { chmodSync, rmSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isFromEarlierRelease } from '../../../state/home/access-checks.ts'
import { isHalfRestored } from '../../../state/home/backup/unfinished-restore.ts'
import { isClosedChain } from '../../../state/home/closed.ts'
import { loadConfig } from '../../../state/home/config.ts'
import { readGenesisFile } from '../../../state/home/genesis.ts'
import { keepGuards } from '../../../state/home/guards.ts'
import { holdOwnAccess } from '../../../state/home/hold-access.ts'
import { exposedKeyFiles } from '../../../state/home/privacy.ts'
import { HomeError, homePaths, makeHome } from '../../../state/home/home.ts'
import {
  hasKeys,
  peerIdOfHome,
  publicKeysOf,
  randomKeys,
  readKeys,
  writeKeys,
} from '../../../state/home/keys.ts'
import { quietly } from '../../../util/quietly.ts'
import { readSentFile } from '../../../state/home/sent-json.ts'
import { type OpenedRecord, startRecovery, withSigningRecord } from '../../../state/home/signing-file.ts'
import { isThere, readTextFile } from '../../../state/home/text.ts'
import { validatorRecordOf } from '../../../state/home/validator-record.ts'
import { replaceFileSync } from '../../../state/storage/whole-file.ts'
import type { Genesis } from '../../../core/types/index.ts'
import { errorCode } from '../../../util/errors.ts'
import type { Terminal } from '../../terminal.ts'
import { knownValidators, type Member, mountedCheckpoint, type Pod } from './pod.ts'

const pollMs = 1_000
const unfinishedRestore = 'Waiting for the restore to finish. Repeat it if it was interrupted.'

/** Resolves when the home is safe to start. An interrupted call is completed by the next. @throws HomeError */
export async function initPod(pod: Pod, terminal: Terminal): Promise<void> {
  const { home, accountsFile } = pod
  if (!isThere(homePaths(home).genesis) || isThere(markerOf(pod)) || isHalfRestored(home))
    await new PodSetUp(pod, terminal).run()
  await requireOwnVolume(pod, terminal.env)
  // "kubectl cp", "tar" or the pod's fsGroup may have loosened them.
  for (const path of exposedKeyFiles(home)) chmodSync(path, 0o600)
  requireClosedAsMounted(pod)
  keepGuards(home, accountsFile !== undefined && isThere(accountsFile) ? resolve(accountsFile) : undefined)
}

/** A home records its pod and keys once they are checked, so that no start accepts a clone of another pod's volume, or
 *  another validator's backup. @throws HomeError */
async function requireOwnVolume(pod: Pod, env: Terminal['env']): Promise<void> {
  const { home, name } = pod
  const paths = homePaths(home)
  const peerId = peerIdOfHome(home)
  const [owner = name, checked] = isThere(paths.pod) ? readTextFile(paths.pod).trim().split(' ') : []
  if (owner !== name)
    throw new HomeError(
      'wrong-keys',
      `${home} belongs to the pod ${owner}, not ${name}; delete this pod's claim`,
    )
  if (checked === peerId) return
  // The ConfigMap may have changed since the home was made.
  const { validators } = await knownValidators(
    { ...pod, genesis: paths.genesis },
    readGenesisFile(paths.genesis),
    env,
  )
  const held = validators.find((each) => each.peerId === peerId)
  if (held !== undefined && held.name !== name)
    throw new HomeError(
      'wrong-keys',
      // Earlier releases let a validator have another name than its pod.
      isFromEarlierRelease(home)
        ? `This volume has the keys of ${held.name}. If that validator has always run in the pod ${name}, keep the claim, and write "${name} ${peerId}" to ${paths.pod}. If another pod has these keys, they would double-sign here: restore the backup of ${name} on a new claim.`
        : foreignKeys(held, pod),
    )
  replaceFileSync(paths.pod, `${name} ${peerId}\n`)
}

function foreignKeys(held: Member, { name }: Pod): string {
  return `This volume has the keys of ${held.name}, which would double-sign in the pod ${name}. Delete its claim, and restore the backup of ${name} if it is a validator.`
}

/** A home keeps its own genesis file, so correcting the ConfigMap closes nothing. @throws HomeError */
function requireClosedAsMounted({ home, genesis }: Pod): void {
  const mounted = quietly(() => readGenesisFile(genesis))
  if (mounted === undefined || !isClosedChain(mounted.chainId)) return
  const { chainId } = readGenesisFile(homePaths(home).genesis)
  if (!isClosedChain(chainId))
    throw new HomeError(
      'wrong-genesis',
      `${home} has the open chain "${chainId}", but the ConfigMap has the closed "${mounted.chainId}"; put the old genesis file back, or delete the ConfigMap and the pods' claims to start over`,
    )
}

/** Exists from when the loss of a validator's keys is noticed until its home is whole. An operator deletes it to give up. */
function markerOf({ home }: Pod): string {
  return `${resolve(home)}.lost`
}

class PodSetUp {
  readonly #pod: Pod
  readonly #terminal: Terminal
  #isLost: boolean
  #validators: readonly Member[] = []

  constructor(pod: Pod, terminal: Terminal) {
    this.#pod = pod
    this.#terminal = terminal
    this.#isLost = isThere(markerOf(pod))
  }

  async run(): Promise<void> {
    const { home, name, genesis: file } = this.#pod
    await this.#waitFor(() => this.#restoreObstacle())
    if (!isThere(file)) this.#offerRecord()
    await this.#waitFor(() => (isThere(file) ? undefined : `Waiting for the genesis file, ${file}.`))
    const genesis = readGenesisFile(file)
    await this.#waitFor(() => this.#accountsObstacle(genesis))
    const isFirstStart =
      !this.#isLost && genesis.validators.some((each) => each.name === name && this.#has(each))
    if (!isFirstStart) await this.#waitFor(() => this.#keysObstacle(genesis))
    const isRestored = this.#isLost && hasKeys(home)
    // Even if the operator has deleted it: after a crash, these keys must not pass for new ones.
    if (isRestored) replaceFileSync(markerOf(this.#pod), '')
    if (!isThere(homePaths(home).genesis)) this.#makeHome(genesis)
    if (isRestored) {
      await this.#waitFor(() => this.#restoreObstacle() ?? this.#startRecovery())
      // The end of this process kills a "diseq restore" that has released its lock, but not yet reported success.
      await sleep(pollMs)
    }
    rmSync(markerOf(this.#pod), { force: true })
    this.#terminal.note(`${home} is ready for "${genesis.chainId}".`)
  }

  /** @param obstacle says what is missing, if anything. Files that an operator is copying may be incomplete meanwhile. */
  async #waitFor(obstacle: () => Promise<string | undefined> | string | undefined): Promise<void> {
    for (let last = ''; ; await sleep(pollMs)) {
      const text = await (async () => obstacle())().catch((error: unknown) => {
        if (!(error instanceof HomeError)) throw error
        return error.message
      })
      if (text === undefined) return
      if (text !== last) this.#terminal.note(text)
      last = text
    }
  }

  #restoreObstacle(): string | undefined {
    return isHalfRestored(this.#pod.home) ? unfinishedRestore : undefined
  }

  /** A file, so that the operator need not race this process for the keys. */
  #offerRecord(): void {
    const { home, name } = this.#pod
    if (!hasKeys(home)) writeKeys(home, randomKeys())
    const record = JSON.stringify(validatorRecordOf(readKeys(home), { name, power: 1 }), null, 2)
    replaceFileSync(join(dirname(resolve(home)), 'record.json'), `${record}\n`)
    this.#terminal.note(record)
  }

  /** The node would start closed anyway, but would admit nobody until its next restart. */
  #accountsObstacle({ chainId }: Genesis): string | undefined {
    const { home, accountsFile } = this.#pod
    if (!isClosedChain(chainId) || accountsFile === undefined) return undefined
    if (isThere(accountsFile) || isThere(homePaths(home).accounts)) return undefined
    return `The network is closed. Waiting for its accounts file, ${accountsFile}: create the Secret.`
  }

  async #keysObstacle(genesis: Genesis): Promise<string | undefined> {
    const { home, name } = this.#pod
    const marker = markerOf(this.#pod)
    const { validators, source } = await knownValidators(this.#pod, genesis, this.#terminal.env)
    this.#validators = validators
    const ownGenesis = homePaths(home).genesis
    if (isThere(ownGenesis) && readGenesisFile(ownGenesis).hash !== genesis.hash)
      return `${home} belongs to another chain. Delete this pod's volume, and restore its own backup.`
    const named = validators.find((each) => each.name === name)
    const held = validators.find((each) => this.#has(each))
    if (named !== undefined && held === named) return undefined
    if (held !== undefined) return foreignKeys(held, this.#pod)
    if (this.#isLost && !isThere(marker)) return undefined
    if (named === undefined && !this.#isLost) return this.#followerObstacle(source)
    if (!this.#isLost) replaceFileSync(marker, '')
    this.#isLost = true
    return hasKeys(home)
      ? `${name} is a validator, but its keys are not on this volume, which has others. Restore a later backup on an empty volume, or delete ${marker} to continue with these.`
      : `${name} is a validator, but its keys are not on this volume. Restore its backup to ${home}, or delete ${marker} to continue with new keys, as a follower.`
  }

  /** Only the network knows the validators that joined after genesis and the checkpoint. */
  #followerObstacle(source: string): string | undefined {
    if (source === 'silent') return 'Waiting for a ready node, to ask whether this pod is a validator.'
    if (source === 'network') return undefined
    const lack =
      source === 'refused'
        ? 'a valid token in the Secret'
        : `the variables of the Service ${this.#pod.service}-api (enableServiceLinks)`
    this.#terminal.note(
      `This pod cannot ask whether it is a validator without ${lack}; it continues as a follower.`,
    )
    return undefined
  }

  #has({ votingKey, peerId }: Member): boolean {
    if (!hasKeys(this.#pod.home)) return false
    const own = publicKeysOf(readKeys(this.#pod.home))
    return own.votingKey === votingKey && own.peerId === peerId
  }

  #makeHome(genesis: Genesis): void {
    const { home, name, service } = this.#pod
    const peers = [...genesis.validators, ...this.#validators]
      .filter((each) => each.name !== name && /^[a-z0-9-]+$/.test(each.name))
      .map((each) => [each.name, `/dns4/${each.name}.${service}/tcp/9080/p2p/${each.peerId}`] as const)
    // The latest keys of each pod.
    const flags = { bootstrap: [...new Map(peers).values()].join() }
    const { bootstrap } = loadConfig({ home, flags, env: {} })
    const path = mountedCheckpoint(this.#pod)
    const checkpoint = isThere(path) ? readSentFile(path, 'checkpoint') : undefined
    makeHome({ home, genesis, config: isThere(homePaths(home).config) ? {} : { bootstrap }, checkpoint })
  }

  /** As `diseq signing resume`: the signing record was lost with the volume. */
  async #startRecovery(): Promise<string | undefined> {
    try {
      const { home } = this.#pod
      const recover = (opened: OpenedRecord) => {
        // `diseq restore` has opened the recovery and held access. Files that were copied by hand have had neither.
        if (opened.record.gap === undefined) holdOwnAccess(home, [])
        return startRecovery(home, opened)
      }
      await withSigningRecord(home, recover, { replacesDamaged: true })
      return undefined
    } catch (error) {
      if (errorCode(error) !== 'home-locked') throw error
      return unfinishedRestore
    }
  }
}
