// Compares the stored tries with those that `diseq check` computed from the blocks.
import { sha256 } from '../../core/crypto/native/index.ts'
import { ChainReader, type KeyValueStore, unlessDamaged } from '../../state/storage/index.ts'
import { auditTrie, extentOf, LocalStateTrie, TrieError, type TriePageSource } from '../../core/trie/index.ts'
import type { Genesis } from '../../core/types/index.ts'
import type { OnStep } from '../../util/progress.ts'

/** A damaged checkpoint is reported by the database audit, and treated as missing here. */
export async function checkTrie({
  stored,
  genesis,
  rebuilt,
  onProblem,
  onStep,
}: {
  stored: KeyValueStore
  genesis: Genesis
  /** State after all blocks that could be replayed. */
  rebuilt: LocalStateTrie
  onProblem: (problem: string) => void
  onStep: OnStep
}): Promise<void> {
  const reader = new ChainReader(stored, genesis)
  const checkpoint = unlessDamaged(() => reader.readTrieCheckpoint())
  if (checkpoint === undefined) return
  let isDamaged = false
  const source = {
    get: (id: number) =>
      unlessDamaged(
        () => reader.triePages.get(id),
        () => {
          isDamaged = true
          onProblem(`trie page (number ${id}): corrupted`)
          return undefined
        },
      ),
    from: () => [],
  }
  const problems = await compare(source, checkpoint, rebuilt, onStep)
  // Suppress follow-on errors from a damaged page.
  if (!isDamaged) for (const problem of problems) onProblem(problem)
}

async function compare(
  source: TriePageSource,
  checkpoint: Uint8Array,
  rebuilt: LocalStateTrie,
  onStep: OnStep,
): Promise<string[]> {
  const problems: string[] = []
  const onProblem = (problem: string) => problems.push(problem)
  try {
    const { height, firstId, nextId } = extentOf(checkpoint)
    const state = new LocalStateTrie({ source, hash: sha256, checkpoint, pastMax: 0 })
    if (state.height < height) return [`trie of block ${height}: leaves are missing`]
    // The replay ended below this height, so there is nothing to compare with.
    if (height > rebuilt.height) return []
    const expected = rebuilt.tries()
    for (const stored of state.tries()) {
      await onStep(stored.first, height)
      const { value: due } = expected.next()
      // The replay is in a later era.
      if (due !== undefined && due.first > stored.first) break
      if (due?.first !== stored.first) return [`trie from block ${stored.first}: the blocks start none there`]
      const ids = auditTrie({ stored, rebuilt: due, height: stored.closed?.last ?? height, onProblem })
      if (problems.length > 0) break
      for (const id of ids)
        if (id < firstId || id >= nextId) onProblem(`trie page (number ${id}): not part of the checkpoint`)
    }
  } catch (error) {
    if (!(error instanceof TrieError)) throw error
    onProblem(error.code === 'bad-checkpoint' ? 'meta (trie-checkpoint): unreadable' : error.message)
  }
  return problems
}
