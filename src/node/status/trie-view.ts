// Implements the API's ports for the latest state trie.
import type { ApiPorts } from '../../api/index.ts'
import { sha256 } from '../../crypto/native/index.ts'
import type { Replica } from '../../replica/index.ts'
import type { ChainStore } from '../../storage/index.ts'
import { inclusionOf, proofToJsonText, type StateTrie, type TriePath } from '../../trie/index.ts'
import type { PendingKeys } from './pending-keys.ts'
import { leafData } from '../proofs/proof-data.ts'

interface TrieOptions {
  readonly replica: Pick<Replica, 'head' | 'onFinal'>
  readonly trie: Pick<StateTrie, 'search'>
  readonly store: ChainStore
  readonly pendingKeys: PendingKeys
}

export function triePorts(options: TrieOptions): Pick<ApiPorts, 'stateRoot' | 'merkleProof' | 'waitForKey'> {
  const { replica, store } = options
  return {
    stateRoot: async () => replica.head.state.trie,
    merkleProof: async (key) => {
      const { path } = await searchLatest(options, key)
      if (path?.leaf === undefined) return undefined
      const data = await leafData(store, path.leaf, sha256)
      const proof = inclusionOf(path, key, () => data)
      return proof === undefined ? undefined : proofToJsonText(proof)
    },
    waitForKey: (key, signal) => waitForKey(options, key, signal),
  }
}

/** Finds the path to a key in the latest state, if present.
 *  @param from skips the tries that were closed before this height. */
async function searchLatest(
  { trie, replica: { head } }: TrieOptions,
  key: Uint8Array,
  from = 1,
): Promise<{ readonly path: TriePath | undefined; readonly height: number }> {
  for (;;) {
    const { height } = head.state
    const found = await trie.search(key, height, { from, pathsMax: 0 })
    // Retry if newer blocks evicted the state meanwhile. After state sync, there is no state until the first block.
    if (found !== undefined || head.state.height === height) return { path: found?.paths[0], height }
  }
}

/** Rechecks after every final block, and gives up once no pending message has the key. */
async function waitForKey(options: TrieOptions, key: Uint8Array, signal: AbortSignal): Promise<boolean> {
  const { replica, pendingKeys } = options
  let blocks = 0
  let onBlock = () => {}
  const end = replica.onFinal(() => {
    blocks += 1
    onBlock()
  })
  signal.addEventListener('abort', () => onBlock(), { once: true })
  try {
    for (let from = 1; ; ) {
      const seen = blocks
      const { path, height } = await searchLatest(options, key, from)
      if (path !== undefined) return true
      from = height + 1
      if (signal.aborted) return false
      if (blocks > seen) continue
      if (!pendingKeys.has(key)) return false
      await new Promise<void>((resolve) => {
        onBlock = resolve
      })
    }
  } finally {
    end()
  }
}
