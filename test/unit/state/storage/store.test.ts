import { join } from 'node:path'
import { LevelStore } from '../../../../src/state/storage/index.ts'
import { storeContract } from '../../../contract/store.ts'
import { MemoryStore } from '../../../support/memory-store.ts'
import { tempDir } from '../../../support/scope.ts'

const directory = tempDir()

let count = 0
storeContract({ name: 'MemoryStore', open: async () => new MemoryStore() })
storeContract({
  name: 'LevelStore',
  open: () => {
    count += 1
    return LevelStore.open(join(directory, String(count)))
  },
})
