// Measures the namespace index on a synthetic chain in LevelDB: building it, and reading a quiet namespace over HTTP among
// a busy one and a flood of names. Run: `node bench/namespaces.ts [BLOCKS]`.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createServer } from '../src/node/api/index.ts'
import { namespacePorts, type Sources } from '../src/node/process/api/namespace-view.ts'
import { ChainStore, LevelStore, NamespaceIndex } from '../src/state/storage/index.ts'
import { allSegments } from '../src/state/storage/namespaces/records.ts'
import { FakeNode } from '../test/support/api-node.ts'
import { aBatch, aMessage, genesis, next } from '../test/unit/state/storage/chain-fixture.ts'
import './steal-time.ts'

const blockCount = Number(process.argv[2] ?? 100_000)
const quietEvery = Math.floor(blockCount / 100)
const repeats = 21
/** The fixture's blocks are dated in 1970, which the API would take for a duration. */
const startMs = Date.UTC(2026, 0)

async function writeChain(level: LevelStore): Promise<void> {
  // A sync for each block would take most of the time.
  const write = level.write.bind(level)
  level.write = (operations) => write(operations, { sync: false })
  const chain = await ChainStore.open({ store: level, genesis })
  for (let height = 1; height <= blockCount; height += 1) {
    const names = ['busy', `flood ${Math.imul(height, 0x9e3779b1) >>> 0}`]
    if (height % quietEvery === 0) names.push('quiet')
    const messages = names.map((namespace) => aMessage(String(height).padEnd(200), { namespace }))
    await chain.saveFinal(next(chain, [aBatch(messages)]))
  }
}

async function buildIndex(level: LevelStore): Promise<void> {
  const index = new NamespaceIndex(level, await ChainStore.open({ store: level, genesis }))
  const startedAt = performance.now()
  while (await index.step());
  await index.flush()
  const seconds = (performance.now() - startedAt) / 1_000
  let bytes = 0
  for await (const [key, value] of level.iterate(allSegments)) bytes += key.length + value.length
  console.log(
    `Built in ${seconds.toFixed(1)} s without pauses; ${(bytes / 1e6).toFixed(1)} MB before compression.\n`,
  )
}

async function read(level: LevelStore): Promise<void> {
  const store = await ChainStore.open({ store: level, genesis })
  const tipHeight = () => store.tip.height
  const dated: Sources['store'] = {
    firstHeight: store.firstHeight,
    checkedMessagesAt: store.checkedMessagesAt.bind(store),
    async readHeader(height) {
      const found = await store.readHeader(height)
      return found && { ...found, header: { ...found.header, time: startMs + found.header.time } }
    },
  }
  const ports = namespacePorts({ store: dated, index: new NamespaceIndex(level, store), tipHeight })
  const server = createServer(Object.assign(new FakeNode(), ports, { tipHeight }))
  const address = await server.app.listen({ host: '127.0.0.1', port: 0 })
  await fetch(`${address}/health/live`)
  const requests: readonly (readonly [what: string, path: string, count: number])[] = [
    ['the 100 messages of the quiet namespace', '/quiet/messages', 100],
    [
      '100 messages of the busy one, from a time',
      `/busy/messages?since=${startMs + 1_000 + Math.floor(blockCount / 2)}`,
      100,
    ],
    ['its newest 1,000', '/busy/messages?order=desc&limit=1000', 1_000],
    ['1,000 namespaces with their counts', '?limit=1000', 1_000],
  ]
  console.log('| request | first after a start | median |\n| --- | --- | --- |')
  for (const [what, path, count] of requests) {
    const times: number[] = []
    while (times.length < repeats) {
      const startedAt = performance.now()
      const page = (await (await fetch(`${address}/v1/namespaces${path}`)).json()) as Record<
        string,
        unknown[]
      >
      times.push(performance.now() - startedAt)
      assert.equal((page.messages ?? page.namespaces)?.length, count)
    }
    const medianMs = times.toSorted((a, b) => a - b)[repeats >> 1]
    console.log(`| ${what} | ${times[0]?.toFixed(0)} ms | ${medianMs?.toFixed(0)} ms |`)
  }
  await server.close()
}

const folder = mkdtempSync(join(tmpdir(), 'diseq-namespaces-'))
try {
  for (const phase of [writeChain, buildIndex, read]) {
    const level = await LevelStore.open(join(folder, 'database'))
    await phase(level).finally(() => level.close())
  }
} finally {
  rmSync(folder, { recursive: true })
}
