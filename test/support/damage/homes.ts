// Stopped homes that hold a chain, to be copied and damaged, and the answers that their nodes must give.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { cpSync, readFileSync, rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { homePaths, makeHome } from '../../../src/state/home/home.ts'
import { publicKeysOf, writeKeys } from '../../../src/state/home/keys.ts'
import { dataKey, trustGenesis, verifyProof } from '../../../src/proofs/index.ts'
import { keptFrom } from '../../../src/core/sequencing/index.ts'
import { LevelStore, NamespaceIndex } from '../../../src/state/storage/index.ts'
import { defaultCheckpointRule } from '../../../src/core/trie/index.ts'
import type { Message } from '../../../src/core/types/index.ts'
import { aMessage, ChainBuilder } from '../chain-builder.ts'
import { finalize, waitForMesh } from '../cluster.ts'
import { freePorts } from '../free-ports.ts'
import { startLocalNode } from '../local-network.ts'
import { NodeHttp } from '../node-http.ts'
import { NodeProcess } from '../node-process.ts'
import { powerChange } from '../power-change.ts'
import { tempDir, type TestScope } from '../scope.ts'
import type { Question } from './ask.ts'

/** `small` has every kind of file. In `merging`, runs of the index are due for merging. `forest` has a closed trie, and
 *  in `full` the next block closes one. `pruned` has only the ids of its first blocks. */
export type ChainKind = 'small' | 'merging' | 'forest' | 'full' | 'pruned'

/** Text that no compression shortens, so that it can be found in a file. */
export function textOf(name: string, sizeBytes = 43): string {
  return createHash('shake256', { outputLength: sizeBytes })
    .update(name)
    .digest('base64url')
    .slice(0, sizeBytes)
}

/** Blocks of a `small` chain whose batch is in a value file. A start reads only the recent one. */
export const largeBlocks = { old: 15, recent: 95 }
export const fullTrieLeaves = 2 ** 17

export function manyMessages(height: number, length: number): Message[] {
  return Array.from({ length }, (_, at) => aMessage(`${height}/${at}`))
}

function messagesOf(kind: ChainKind, height: number): Message[] {
  const named = aMessage(textOf(`${height}`), { namespace: textOf(`namespace ${height % 3}`, 12) })
  if (kind === 'forest' || kind === 'full')
    return height <= 32 ? manyMessages(height, fullTrieLeaves / 32) : [named]
  if (kind === 'merging') return manyMessages(height, 1_024)
  if (kind === 'pruned') return height % 10 === 3 && height < 80 ? manyMessages(height, 1_024) : [named]
  if (Object.values(largeBlocks).includes(height))
    return [named, aMessage(textOf(`large ${height}`, 100_000))]
  // Some blocks skip a duplicate.
  return height >= 30 && height < 39
    ? manyMessages(height, 1_024)
    : height % 7 === 0
      ? [named, named]
      : [named]
}

/** Writes a chain into the database of the first validator's home. @param build adds the blocks. */
export async function writeChain(
  folder: string,
  options: { readonly validators: number; readonly partMessages?: number },
  build: (chain: ChainBuilder) => Promise<void>,
): Promise<ChainBuilder> {
  const { validators, ...index } = options
  const store = await LevelStore.open(homePaths(join(folder, '0')).database)
  const write = store.write.bind(store)
  store.write = (operations) => write(operations, { sync: false })
  const chain = await ChainBuilder.create({
    ...index,
    store,
    validatorCount: validators,
    rules: { protocol: 3 },
    checkpointRule: { ...defaultCheckpointRule, blocksMax: 16 },
  })
  await build(chain)
  const namespaces = new NamespaceIndex(store, chain.store)
  while (await namespaces.step());
  await namespaces.flush()
  await store.close()
  // One of four validators stays offline, so every block needs the first one's votes.
  for (const [at, keys] of chain.keys.slice(0, 3).entries()) {
    const home = join(folder, `${at}`)
    if (at > 0) cpSync(homePaths(join(folder, '0')).database, homePaths(home).database, { recursive: true })
    writeKeys(home, keys)
    makeHome({ home, genesis: chain.genesis, config: {} })
  }
  return chain
}

/** An intact node. It runs in this process, which saves most of the time of a start. */
class Peer extends NodeHttp {
  readonly start: () => Promise<void>
  stop = async (): Promise<void> => {}

  constructor(scope: TestScope, home: string, flags: Record<string, string> & { http: string }) {
    super(basename(home), `http://${flags.http}`)
    this.start = async () => {
      const node = await startLocalNode(scope, home, { ...flags, scrubCpuPercent: '0' })
      this.stop = () => node.stop()
    }
  }
}

/** The nodes of the homes in a folder, not yet started. The first has a disk that `badDisk` can make fail. */
export async function nodesIn(scope: TestScope, folder: string, chain: Pick<ChainBuilder, 'keys'>) {
  const keys = chain.keys.slice(0, 3)
  const port = await freePorts(2 * keys.length)
  const addressOf = (at: number) => `/ip4/127.0.0.1/tcp/${port + keys.length + at}`
  const addresses = keys.map((own, at) => `${addressOf(at)}/p2p/${publicKeysOf(own).peerId}`)
  const [p2pAddress = '', ...others] = addresses
  for (const at of keys.keys()) rmSync(homePaths(join(folder, `${at}`)).peers, { force: true })
  const badDisk = join(folder, 'bad-disk.json')
  const environment = {
    DISEQ_HTTP: `127.0.0.1:${port}`,
    DISEQ_P2P: addressOf(0),
    DISEQ_SCRUB_CPU_PERCENT: '20',
    ...(others.length > 0 ? { DISEQ_BOOTSTRAP: others.join(',') } : {}),
    BAD_DISK: badDisk,
    NODE_OPTIONS: `--require ${JSON.stringify(fileURLToPath(new URL('./bad-disk.cjs', import.meta.url)))}`,
  }
  const home = join(folder, '0')
  const damaged = new NodeProcess({ name: 'node0', home, httpPort: port, p2pAddress, environment }).ownedBy(
    scope,
  )
  const peers = others.map((own, other) => {
    const [at, bootstrap] = [other + 1, addresses.filter((address) => address !== own).join(',')]
    return new Peer(scope, join(folder, `${at}`), {
      http: `127.0.0.1:${port + at}`,
      p2p: addressOf(at),
      bootstrap,
    })
  })
  return { damaged, peers, all: [damaged, ...peers], badDisk }
}

export interface Template {
  readonly folder: string
  readonly chain: ChainBuilder
  readonly questions: readonly Question[]
}

/** Messages that real nodes finalize last, so that they are in LevelDB's log and the signing record. */
export const latestTexts = (round: string): string[] =>
  Array.from({ length: 4 }, (_, at) => textOf(`${round} ${at}`, 1_500))

export async function makeTemplate(scope: TestScope, kind: ChainKind, validators: number): Promise<Template> {
  const folder = tempDir(scope)
  const sampled: { height: number; count: number; id: string; data: Uint8Array }[] = []
  const isSmall = kind !== 'forest' && kind !== 'full'
  const options = { validators, ...(isSmall ? { partMessages: kind === 'pruned' ? 4_096 : 1_024 } : {}) }
  let firstHeight = 1
  const chain = await writeChain(folder, options, async (builder) => {
    const powers = builder.keys.map(() => 1)
    for (
      let height = 1;
      height <= { small: 100, merging: 8, forest: 60, full: 32, pruned: 130 }[kind];
      height += 1
    ) {
      const plansEras = kind === 'pruned' && height === 2
      const messages = plansEras
        ? [powerChange(builder, powers, { eraBlocks: 100 })]
        : messagesOf(kind, height)
      for (const [at, { id, message }] of (await builder.addBlock({ messages })).messages.entries())
        if (at === 0 && (height % 5 === 0 || height === 1))
          sampled.push({ height, count: messages.length, id, data: message.data })
    }
    if (kind !== 'pruned') return
    const kept = keptFrom(builder.state.set, builder.state.set.firstEra)
    for await (const _ of builder.store.prune(kept));
    firstHeight = kept.whole
  })
  const { damaged, all } = await nodesIn(scope, folder, chain)
  await Promise.all(all.map((node) => node.start()))
  await waitForMesh(all, all)
  const paths = sampled
    .filter(({ height }) => height >= firstHeight)
    .flatMap(({ id, height, count }) => [
      `/v1/messages/${id}`,
      ...(count < 100 ? [`/v1/blocks/${height}`] : []),
    ])
  paths.push(`/v1/blocks/${chain.state.blockId}`)
  for (const at of [0, 1, 2])
    paths.push(`/v1/namespaces/${textOf(`namespace ${at}`, 12)}/messages?limit=1000`)
  paths.push('/v1/namespaces')
  if (kind !== 'full' && kind !== 'merging') paths.push(...(await sendLatest('template', all)))
  const eraStart = chain.state.set.firstEra
  const provable = sampled.filter(({ height }, at) => height >= eraStart && at % 3 === 0)
  const questions = [
    ...(await questionsOf(damaged, paths)),
    ...provable.map(({ data }) => proofQuestion(damaged.home, data)),
  ]
  await Promise.all(all.map((node) => node.stop()))
  return { folder, chain, questions }
}

/** Finalizes a block for each of `latestTexts`. @returns the paths that read them. */
export async function sendLatest(round: string, nodes: readonly NodeHttp[]): Promise<string[]> {
  const paths: string[] = []
  for (const text of latestTexts(round)) {
    const { id, height } = await finalize(text, nodes[0], nodes)
    paths.push(`/v1/messages/${id}`, `/v1/blocks/${height}`)
  }
  return paths
}

/** Records a healthy node's answers. Any quorum may finalize a block, and a page also tells the latest height. */
export async function questionsOf(node: NodeProcess, paths: readonly string[]): Promise<Question[]> {
  const essence = (body: unknown) => {
    const { messages, namespaces, id, state, height, index } = body as Record<string, unknown>
    return JSON.stringify(
      id === undefined ? (messages ?? namespaces) : { id, messages, state, height, index },
    )
  }
  const questions: Question[] = []
  for (const path of new Set(paths)) {
    const due = essence(await node.json(path))
    assert(due !== undefined, path)
    questions.push({ path, isRight: (body) => essence(body) === due })
  }
  return questions
}

export function proofQuestion(home: string, data: Uint8Array): Question {
  const trust = trustGenesis(readFileSync(homePaths(home).genesis, 'utf8'))
  assert(trust.ok)
  return {
    path: `/v1/trie/${dataKey(data)}/proof`,
    isRight: (proof) => {
      const verdict = verifyProof({ trust: trust.value, proof })
      return verdict.ok && !JSON.stringify(proof).includes('"absent"')
    },
  }
}
