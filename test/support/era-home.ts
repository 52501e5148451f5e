// A home whose only validator has made a chain with eras, long before anybody starts its node.
import assert from 'node:assert/strict'
import { homePaths } from '../../src/state/home/home-paths.ts'
import { writeKeys } from '../../src/state/home/keys.ts'
import { LevelStore } from '../../src/state/storage/index.ts'
import { defaultCheckpointRule } from '../../src/core/trie/index.ts'
import type { Message } from '../../src/core/types/index.ts'
import { ChainBuilder } from './chain-builder.ts'
import { powerChange } from './power-change.ts'

export interface EraHome {
  readonly chain: ChainBuilder
  /** First height of the first era; undefined without eras. */
  readonly firstEra: number | undefined
}

/** Makes blocks up to a height, and keys. The rest of the home is still to be made.
 *  @param eraBlocks 0 for none. @param messagesOf those of a block from the second on. */
export async function makeEraHome(
  home: string,
  {
    eraBlocks,
    height,
    planAt = 2,
    messagesOf = () => [],
    onBlock = () => undefined,
  }: {
    readonly eraBlocks: number
    readonly height: number
    /** Height from 2 at which the validator asks for eras. */
    readonly planAt?: number
    readonly messagesOf?: (height: number) => readonly Message[]
    /** Called after each block from the third on. */
    readonly onBlock?: (chain: ChainBuilder) => Promise<void> | undefined
  },
): Promise<EraHome> {
  const store = await LevelStore.open(homePaths(home).database)
  const write = store.write.bind(store)
  // Nobody needs this chain after a crash.
  store.write = (operations) => write(operations, { sync: false })
  const chain = await ChainBuilder.create({ store, validatorCount: 1, checkpointRule: defaultCheckpointRule })
  while (chain.state.height < planAt - 1)
    await chain.addBlock({ messages: messagesOf(chain.state.height + 1) })
  if (eraBlocks > 0) await chain.addBlock({ messages: [powerChange(chain, [1], { protocol: 2, eraBlocks })] })
  while (chain.state.height < height) {
    await chain.addBlock({ messages: messagesOf(chain.state.height + 1) })
    await onBlock(chain)
  }
  const { firstEra } = chain.state.set
  await store.close()
  const [keys] = chain.keys
  assert(keys)
  writeKeys(home, keys)
  return { chain, firstEra: eraBlocks === 0 ? undefined : firstEra }
}
