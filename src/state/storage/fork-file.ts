// Persists the forks that a node has detected. A fork consists of two conflicting finalizations at one height, and the
// block that the operator chose to follow. Forks are kept in a separate file, because switching to the other branch
// means replacing the database.
import { decodeCertificate, encodeCertificate } from '../../core/codec/index.ts'
import type { BlockId, Finalization, Height } from '../../core/types/index.ts'
import { StorageError } from './errors.ts'
import { readIfThere, replaceFile } from './whole-file.ts'

/** Two blocks of one height that are both final (protocol X1). */
export interface Fork {
  readonly height: Height
  readonly finalizations: readonly [Finalization, Finalization]
  /** The block to follow; undefined until an operator chooses one. */
  readonly followed?: BlockId
}

interface StoredFork {
  /** Base64. */
  readonly finalizations: readonly [string, string]
  readonly followed: string | null
}

export class ForkFile {
  readonly #path: string

  constructor(path: string) {
    this.#path = path
  }

  /** The saved forks, oldest first; empty if there is no file. @throws StorageError `read-failed`, in which case the
   *  node must not continue. Rebuilding the database, as for `corrupted`, would not help. */
  async load(): Promise<readonly Fork[]> {
    const text = (await readIfThere(this.#path))?.toString()
    if (text === undefined) return []
    try {
      return (JSON.parse(text) as StoredFork[]).map(forkOf)
    } catch (error) {
      const message = `${this.#path} is corrupted; it records the block at which the chain forked. Restore or remove it, and compare this node's latest blocks with those of other operators`
      throw new StorageError('read-failed', message, { cause: error })
    }
  }

  /** Replaces the saved forks. Durable when it resolves. @throws the system error, leaving the old content in place. */
  async save(forks: readonly Fork[]): Promise<void> {
    const stored = forks.map(({ finalizations, followed }) => ({
      finalizations: finalizations.map((each) => Buffer.from(encodeCertificate(each)).toString('base64')),
      followed: followed ?? null,
    }))
    await replaceFile(this.#path, Buffer.from(`${JSON.stringify(stored, null, 2)}\n`))
  }
}

function forkOf({ finalizations: [first, second], followed }: StoredFork): Fork {
  const both = [finalizationOf(first), finalizationOf(second)] as const
  const { height } = both[0]
  const ids: readonly unknown[] = both.map(({ blockId }) => blockId)
  if (both[1].height !== height || ids[0] === ids[1]) throw new Error('these two blocks are not a fork')
  if (followed === null) return { height, finalizations: both }
  if (!ids.includes(followed)) throw new Error('the followed block is neither of the two')
  return { height, finalizations: both, followed: followed as BlockId }
}

function finalizationOf(text: string): Finalization {
  const decoded = decodeCertificate(new Uint8Array(Buffer.from(text, 'base64')))
  if (!decoded.ok || decoded.value.kind !== 'finalization') throw new Error('no finalization')
  return decoded.value
}
