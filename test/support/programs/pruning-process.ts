// Prunes blocks of a database on disk, until it is done or killed. Arguments: folder, first whole block, first ids.
import { readGenesisFile } from '../../../src/state/home/genesis.ts'
import { homePaths } from '../../../src/state/home/home-paths.ts'
import { ChainStore, LevelStore } from '../../../src/state/storage/index.ts'

const [home = '', whole, ids] = process.argv.slice(2)
const paths = homePaths(home)
const level = await LevelStore.open(paths.database)
const store = await ChainStore.open({ store: level, genesis: readGenesisFile(paths.genesis) })
console.log('begins')
for await (const _ of store.prune({ whole: Number(whole), ids: Number(ids) }));
await level.close()
console.log('done')
