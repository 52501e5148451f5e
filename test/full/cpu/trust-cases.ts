// Every combination of a node's blocks, its lost records, its checkpoint and forged links, for one real chain and one
// that former validators forged. State sync runs on them without a network.
import { networkOf } from '../../../src/node/check/check-chain.ts'
import { encodeCertificate, encodeHeader } from '../../../src/core/codec/index.ts'
import { sha256Hex } from '../../../src/core/crypto/native/index.ts'
import {
  EraJoin,
  OtherHistory,
  readServedFacts,
  SourceEnded,
  withDisk,
} from '../../../src/node/replica/index.ts'
import { ChainTrust } from '../../../src/node/replica/trust/chain-trust.ts'
import { keptFrom } from '../../../src/core/sequencing/index.ts'
import { checked } from '../../../src/state/storage/checked-store.ts'
import { ChainStore, OldDatabase } from '../../../src/state/storage/index.ts'
import { allOf, heightKey } from '../../../src/state/storage/keys.ts'
import { putLinkProof, putSet } from '../../../src/state/storage/set-records.ts'
import { aMessage, ChainBuilder } from '../../support/chain-builder.ts'
import { MemoryStore } from '../../support/memory-store.ts'
import { powerChange } from '../../support/power-change.ts'

const eraBlocks = 70
export const [base, tip] = [2 * eraBlocks, 2 * eraBlocks + 6]
export const kept = keptFrom({ eraBlocks, firstEra: 1 + eraBlocks }, base + 1)
/** Validator 0 signs up to block 5, 1 up to 21, 2 up to 101, and then 3. The forger has the keys of the first two. */
const changes = new Map(
  [4, 20, 100].map((height, at) => [height, [0, 1, 2, 3].map((each) => Number(each === at + 1))]),
)
/** Former validators cannot fool a node whose anchor is at least this high. */
export const safeFrom = 21

const quiet = () => undefined
const log = { debug: quiet, info: quiet, warn: quiet, error: quiet }
const clock = {
  schedule: (delayMs, action) => {
    if (delayMs <= 1_000) queueMicrotask(action)
    return quiet
  },
}

async function copyOf(disk: MemoryStore): Promise<MemoryStore> {
  const copy = new MemoryStore()
  const entries = await Array.fromAsync(disk.iterate({ gte: Uint8Array.of(0), lt: Uint8Array.of(255) }))
  await copy.write(
    entries.map(([key, value]) => ({ type: 'put', key, value })),
    { sync: true },
  )
  return copy
}

/** The forged history differs from block 2 on, and its first validator never leaves. In the usurped one, the second
 *  validator never leaves. */
async function aHistory(kind: 'real' | 'forged' | 'usurped', snapshotHeights: readonly number[]) {
  const disk = new MemoryStore()
  const chain = await ChainBuilder.create({
    store: disk,
    powers: [10, 1, 1, 1],
    rules: { protocol: 3, eraBlocks },
  })
  const checkpoints = [{ ...chain.state, from: 1 }]
  const disks = new Map([[0, await copyOf(disk)]])
  for (let height = 1; height <= tip; height++) {
    const powers = kind === 'real' || (kind === 'usurped' && height < 20) ? changes.get(height) : undefined
    const messages =
      height === 2
        ? [aMessage(kind === 'forged' ? kind : 'real', { lastHeight: 50 })]
        : powers
          ? [powerChange(chain, powers)]
          : []
    const signers = chain.state.set.validators.flatMap(({ power }, index) => (power > 0 ? index : []))
    await chain.addBlock({ messages, signers, attached: signers })
    const { blockId, set } = chain.state
    const last = checkpoints[height - 1]
    checkpoints.push({ height, blockId, set, from: set.hash === last.set.hash ? last.from : height + 1 })
    if (snapshotHeights.includes(height)) disks.set(height, await copyOf(disk))
  }
  return { chain, disk, checkpoints, disks }
}

/** Verifies each block and link once. */
function rememberingVerifier(genesis) {
  const { verifier } = networkOf(genesis)
  const verdicts = new Map()
  const once = (certificate, { set }, verify) => {
    const key = `${set.hash} ${Buffer.from(encodeCertificate(certificate)).toString('latin1')}`
    if (!verdicts.has(key)) verdicts.set(key, verify())
    return verdicts.get(key)
  }
  return {
    verifyCertificateBy: (certificate, rules) =>
      once(certificate, rules, () => verifier.verifyCertificateBy(certificate, rules)),
    verifyFinalBlock: (final, rules) =>
      once(final.finalization, rules, () => verifier.verifyFinalBlock(final, rules)),
  }
}

/** Forged ways from genesis to the third set, as [the signer's set, the link's height, the next set]. */
export const forgedLinks = {
  'skip a set': [[0, 1, 2]],
  'date the sets early': [
    [0, 2, 1],
    [1, 3, 2],
  ],
  'date the sets late': [
    [0, 30, 1],
    [1, kept.ids - 2, 2],
  ],
  'name other blocks': [
    [0, 5, 1],
    [1, 21, 2],
  ],
  'are padded': [
    [0, 2, 1],
    [1, 3, 3],
    [3, 4, 2],
  ],
  'replace the parent of the oldest header': [[0, kept.ids - 1, 2]],
  'end inside the kept headers': [[0, kept.ids + 1, 2]],
}

export const losses = {
  nothing: () => [],
  'its last header': (height) => [heightKey('header', height), heightKey('blockHead', height)],
  'all headers': () => [allOf('header'), allOf('blockHead')],
  'all sets': () => [allOf('validatorSet')],
  'all headers and sets': () => [allOf('header'), allOf('blockHead'), allOf('validatorSet')],
}

export async function trustWorld(ownHeights: readonly number[]) {
  const histories = {
    real: await aHistory('real', ownHeights),
    forged: await aHistory('forged', ownHeights),
    usurped: await aHistory('usurped', []),
  }
  const { real } = histories
  const { genesis } = real.chain
  const verifier = rememberingVerifier(genesis)
  const sets = [0, 5, 21, 101].map((height) => real.checkpoints[height].set)
  const { header } = (await real.chain.readFinal(1)).block

  /** The real chain, pruned, with forged links in place of the first two. */
  async function prunedDisk(forgery?: keyof typeof forgedLinks): Promise<MemoryStore> {
    const disk = await copyOf(real.disk)
    for await (const _ of (await ChainStore.open({ store: disk, genesis })).prune(kept));
    if (forgery === undefined) return disk
    const removals = [6, 22].flatMap((from) => [heightKey('validatorSet', from), heightKey('setLink', from)])
    await disk.write(
      removals.map((key) => ({ type: 'del', key })),
      { sync: true },
    )
    for (const [signer, height, next] of forgedLinks[forgery]) {
      const [from, set] = [height + 1, sets[next]]
      const bytes = encodeHeader({
        ...header,
        height,
        validatorsHash: sets[signer].hash,
        nextValidatorsHash: set.hash,
      })
      const votes = real.chain.certificate({ kind: 'finalize', height, view: 0, blockId: sha256Hex(bytes) }, [
        signer,
      ])
      const proof = putLinkProof(from, { header: bytes, finalization: encodeCertificate(votes) })
      await checked(disk).write([...putSet({ from, set }), proof], { sync: true })
    }
    return disk
  }

  /** A node's databases. One that has lost records is rebuilding an empty one. */
  async function databasesOf(intact: MemoryStore, loss: keyof typeof losses) {
    const store = await ChainStore.open({ store: await copyOf(intact), genesis })
    if (loss === 'nothing') return { store, own: store }
    const disk = await copyOf(intact)
    for (const lost of losses[loss](store.tip.height)) {
      const keys = 'gte' in lost ? await Array.fromAsync(checked(disk).keys(lost)) : [lost]
      await disk.write(
        keys.map((key) => ({ type: 'del', key })),
        { sync: true },
      )
    }
    const own = await OldDatabase.of({ store: disk, genesis, remove: quiet })
    return { store: await ChainStore.open({ store: new MemoryStore(), genesis }), own, damaged: own }
  }

  /** Judges the databases as a node does when it starts. @throws OtherHistory */
  async function start({ store, damaged }, checkpoint) {
    return new ChainTrust({
      genesis,
      checkpoint,
      verifier,
      own: await readServedFacts(genesis, store, damaged),
    })
  }

  /** Starts a node, and lets it join from these stores, in their order. */
  async function join(databases, checkpoint, peers: Record<string, ChainStore>) {
    const blamed = new Set()
    const transport = {
      peers: () => Object.keys(peers).map((peerId) => ({ peerId, validator: null })),
      ask: (peer, name, request) => withDisk(peers[peer], { onFault: quiet }).ask(peer, name, request),
      reportPeer: (peer) => void blamed.add(peer),
    }
    const bugs = []
    const disk = new MemoryStore()
    try {
      await start(databases, checkpoint)
      const options = { genesis, checkpoint, transport, verifier, clock, own: databases.own, roundsMax: 1 }
      const error = (fields) => bugs.push(fields.error)
      await new EraJoin({ ...options, log: { ...log, error }, bestHeight: () => tip }).run(disk)
    } catch (error) {
      if (!(error instanceof OtherHistory || error instanceof SourceEnded)) throw error
      return { outcome: error instanceof OtherHistory ? 'stops' : 'waits', message: error.message, blamed }
    } finally {
      for (const bug of bugs) await Promise.reject(bug)
    }
    return { outcome: 'joins', store: await ChainStore.open({ store: disk, genesis }), blamed }
  }

  const storeOf = (disk: MemoryStore) => ChainStore.open({ store: disk, genesis })
  return { ...histories, genesis, prunedDisk, storeOf, databasesOf, start, join }
}
