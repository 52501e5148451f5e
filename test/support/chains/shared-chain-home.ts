// The home of a sole validator of protocol 4, with a long chain that a node's code writes in this process. That is many
// times faster than to let the node make the blocks.
import { homePaths, makeHome } from '../../../src/state/home/home.ts'
import { writeKeys } from '../../../src/state/home/keys.ts'
import { LevelStore } from '../../../src/state/storage/index.ts'
import { defaultCheckpointRule } from '../../../src/core/trie/index.ts'
import { aMessage, ChainBuilder } from '../chain-builder.ts'
import { freePorts } from '../free-ports.ts'
import { MemoryStore } from '../memory-store.ts'
import { there } from '../proven-chain.ts'

/** Each block has one message of 100 bytes, in one of 20 busy namespaces, or `entryCount` times in `quiet`. Resolves with
 *  the node's HTTP port. */
export function writeSharedChain(home: string, blockCount: number, entryCount: number): Promise<number> {
  const every = Math.floor(blockCount / entryCount)
  return writeChain(home, blockCount, (height) => [
    height % every === every >> 1 ? 'quiet' : `tenant-${height % 20}`,
  ])
}

/** As `writeSharedChain`. @param namesAt the namespace of each message in a block. */
export async function writeChain(
  home: string,
  blockCount: number,
  namesAt: (height: number) => readonly string[],
): Promise<number> {
  const level = await LevelStore.open(homePaths(home).database)
  // A write to LevelDB for each block would take most of the time.
  const store = Object.assign(new MemoryStore(), { pages: level.pages })
  const options = { store, validatorCount: 1, rules: { protocol: 4 }, checkpointRule: defaultCheckpointRule }
  const builder = await ChainBuilder.create(options)
  for (let height = 1; height <= blockCount; height++) {
    const textOf = (index: number) => `${height}${index === 0 ? '' : `/${index}`}`.padEnd(100)
    const messages = namesAt(height).map((namespace, index) => aMessage(textOf(index), { namespace }))
    await builder.addBlock({ messages })
  }
  const entries = await Array.fromAsync(store.iterate({ gte: Uint8Array.of(), lt: Uint8Array.of(255, 255) }))
  const puts = entries.map(([key, value]) => ({ type: 'put', key, value }) as const)
  for (let at = 0; at < puts.length; at += 10_000)
    await level.write(puts.slice(at, at + 10_000), { sync: true })
  await level.close()
  writeKeys(home, there(builder.keys[0]))
  const port = await freePorts(2)
  const config = { http: { host: '127.0.0.1', port }, p2p: [`/ip4/127.0.0.1/tcp/${port + 1}`], bootstrap: [] }
  makeHome({ home, genesis: builder.genesis, config })
  return port
}
