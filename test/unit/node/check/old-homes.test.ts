// Homes that released builds wrote open whole. Each fixture is from a network of four: one node was stopped, and later
// killed with a message in its pool. The same build made the views and proofs. Format 5 is of 813448a, format 6 of 329b430,
// where a validator had left and eras had begun, format 7 of 1479cd2, format 8 of 123d01bf, with a value file, and format 9 of
// release 0.5.0, with a submission log.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { checkHome } from '../../../../src/node/check/check.ts'
import { type HomeView, inspectHome } from '../../../../src/node/check/inspect.ts'
import { sha256 } from '../../../../src/core/crypto/native/index.ts'
import { homePaths, readIdentity } from '../../../../src/state/home/home.ts'
import { createReceiptSigner } from '../../../../src/node/process/signing/own-keys.ts'
import { ProofMaker } from '../../../../src/node/process/proofs/proof-maker.ts'
import { loadChain, openStateTrie } from '../../../../src/node/replica/index.ts'
import {
  ChainStore,
  LevelStore,
  listNamespaces,
  movePeers,
  NamespaceIndex,
  findUsage,
  PeerFile,
} from '../../../../src/state/storage/index.ts'
import { formatVersion, metaKeys } from '../../../../src/state/storage/keys.ts'
import { decodeVersion } from '../../../../src/state/storage/records.ts'
import type { MessageId } from '../../../../src/core/types/index.ts'
import { succeeds } from '../../../support/backups.ts'
import { settle } from '../../../support/chains/indexed-node.ts'
import { unpackFiles } from '../../../support/packed-files.ts'
import { defer, tempDir } from '../../../support/scope.ts'

interface OldHomes {
  /** Files of each home by path, in base64. */
  readonly homes: Readonly<Record<'stopped' | 'killed', Readonly<Record<string, string>>>>
  readonly views: Readonly<Record<'stopped' | 'killed', HomeView>>
  /** Places of messages in several namespaces; the later ones are in the killed home only. */
  readonly messages: readonly { readonly id: MessageId; readonly height: number; readonly index: number }[]
  readonly later: OldHomes['messages']
  /** The data of the messages in the killed home's submission log, in hex. */
  readonly logged?: readonly string[]
  /** Ids and state roots of the stopped home's blocks. */
  readonly blocks?: readonly { readonly height: number; readonly id: string; readonly stateRoot: string }[]
  /** Proofs of the fourth message, with the trie, of namespace "alpha" in block 2, and of the validator sets. */
  readonly proofs: { readonly finality: object; readonly namespace: object; readonly sets?: object }
}

for (const format of [5, 6, 7, 8, 9]) {
  const packed = readFileSync(new URL(`../../../data/homes-of-format-${format}.json.gz`, import.meta.url))
  const old = JSON.parse(gunzipSync(packed).toString()) as OldHomes

  for (const state of ['stopped', 'killed'] as const) {
    test(`a home of format ${format} whose node was ${state} has its tip, pool, peers and signing record`, async (t) => {
      const home = unpackFiles(t, old.homes[state])
      const { genesis: _, ...view } = await inspectHome(home)
      const { record, ...rest } = old.views[state]
      // Later builds report more about a home, and keep the signatures of more heights.
      assert.partialDeepStrictEqual(view, rest)
      assert.equal(view.record?.number, record?.number)
      const last = view.record?.last.map((each) => JSON.stringify(each))
      for (const signature of record?.last ?? []) assert(last?.includes(JSON.stringify(signature)))
      assert.deepEqual(await checkHome({ home }), { problems: [], height: view.tip.height })
      const level = await LevelStore.open(homePaths(home).database)
      defer(t, () => level.close())
      assert.equal(decodeVersion(level.get(metaKeys.format)), format, 'readers do not migrate')
    })

    test(`a node goes on with a home of format ${format} that was ${state}: trie, messages and peers`, async (t) => {
      const home = unpackFiles(t, old.homes[state])
      const paths = homePaths(home)
      const { genesis } = readIdentity(home)
      const level = await LevelStore.open(paths.database)
      defer(t, () => level.close())
      assert.equal(decodeVersion(level.get(metaKeys.format)), format)
      const store = await ChainStore.open({ store: level, genesis })
      const messages = state === 'killed' ? [...old.messages, ...old.later] : old.messages
      const places = await store.messagePositions(messages.map(({ id }) => id))
      assert.deepEqual(
        places,
        messages.map(({ height, index }) => ({ height, index })),
      )
      const logged = (await store.loadLog()).flatMap((entry) => entry.messages)
      assert.deepEqual(
        logged.map(({ message }) => Buffer.from(message.data).toString('hex')),
        (state === 'killed' && old.logged) || [],
      )
      const peerFile = new PeerFile(paths.peers)
      await movePeers(level, peerFile)
      assert.deepEqual(await peerFile.load(), old.views[state].peers)
      const trie = await openStateTrie({ store })
      // Throws unless each block's root is that of its header.
      await loadChain({ store, genesis, trie })
      const index = new NamespaceIndex(level, store)
      await settle(index)
      await index.flush()
      const listed = await index.query((view) =>
        listNamespaces(view, { prefix: 'alpha', after: '', limit: 1 }),
      )
      assert.equal(listed?.namespaces[0]?.namespace, 'alpha')
      const all = { patterns: ['alpha'], from: store.firstHeight, to: store.tip.height, after: '', limit: 1 }
      const sizes: number[] = []
      for (let height = all.from; height <= all.to; height += 1)
        for (const { message } of (await store.readMessages(height)) ?? [])
          if (message.namespace === 'alpha') sizes.push(message.data.length)
      assert.deepEqual((await index.queryTotals((view) => findUsage(view, all)))?.namespaces, [
        { namespace: 'alpha', messages: sizes.length, bytes: sizes.reduce((sum, size) => sum + size) },
      ])
      assert.equal(decodeVersion(level.get(metaKeys.format)), formatVersion)
      // What an older format lacks is not damage.
      for (const steps of [
        level.scrubFiles(),
        level.addCopies(),
        level.differences(),
        store.scrubIndex(),
        store.scrubBlocks(),
      ])
        for await (const found of steps) assert.equal(found, undefined)
      assert.deepEqual([store.repairs.unrepaired, store.repairs.counts.get('block')], [[], 0])
      await level.close()
      assert.deepEqual((await checkHome({ home })).problems, [])
    })
  }

  test(`a backup of a killed home of format ${format} restores its chain`, async (t) => {
    const [backup, home] = [tempDir(t), tempDir(t)]
    await succeeds('backup', backup, '--home', unpackFiles(t, old.homes.killed), '--database')
    await succeeds('restore', backup, '--home', home)
    assert.deepEqual(await checkHome({ home }), { problems: [], height: old.views.killed.tip.height })
  })

  test(`proofs made from a home of format ${format} are those that its own build made`, async (t) => {
    const home = unpackFiles(t, old.homes.stopped)
    const identity = readIdentity(home)
    const { genesis } = identity
    const level = await LevelStore.open(homePaths(home).database)
    defer(t, () => level.close())
    const store = await ChainStore.open({ store: level, genesis })
    const trie = await openStateTrie({ store })
    await loadChain({ store, genesis, trie })
    const maker = new ProofMaker({
      store,
      trie,
      sha256,
      receiptSigner: createReceiptSigner(identity),
      clock: { nowMs: () => 0 },
    })
    const id = old.messages[3]?.id
    assert(id !== undefined)
    assert.deepEqual(await maker.finality(id, { withTrie: true }), old.proofs.finality)
    assert.deepEqual(await maker.namespace('alpha', { from: 2, count: 1 }), old.proofs.namespace)
    if (old.proofs.sets !== undefined) assert.deepEqual(await maker.sets(0), old.proofs.sets)
    for (const { height, ...block } of old.blocks ?? []) {
      const final = await store.readFinal(height)
      assert.deepEqual({ id: final?.block.id, stateRoot: final?.block.header.stateRoot }, block)
    }
  })
}
