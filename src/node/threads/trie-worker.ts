// The trie worker: handles the calls from trie-thread.ts in order. It reads the page log and writes nothing. It
// imports only the modules that it needs.
import { type MessagePort, parentPort, type Transferable, workerData } from 'node:worker_threads'
import { sha256 } from '../../core/crypto/native/hash.ts'
import { ReadFailure, StorageError } from '../../state/storage/errors.ts'
import { PageFileReader } from '../../state/storage/pages/page-reader.ts'
import { LocalStateTrie, type PagePiece, type StoredTrieWrites, TrieError } from '../../core/trie/index.ts'
import {
  type Answer,
  type Call,
  type CallName,
  type Failure,
  type Opened,
  type TrieCalls,
  type TrieThreadData,
  trieThreadRole,
  unpack,
} from './trie-calls.ts'

function serve(port: MessagePort, data: TrieThreadData): void {
  const reader = new PageFileReader(data.directory)
  const trie = new LocalStateTrie({ ...data, source: reader, hash: sha256 })
  let pieces: Iterator<PagePiece> = [].values()
  /** The first page that the latest checkpoint needs. Earlier files are closed at the next append, by which time that
   *  checkpoint has been written. */
  let releasable = 0
  const nextPiece = () => {
    const { done, value } = pieces.next()
    return done === true ? undefined : value
  }
  const begin = (writes: StoredTrieWrites | undefined) => {
    if (writes === undefined) return undefined
    pieces = writes.pages[Symbol.iterator]()
    releasable = writes.checkpoint?.firstPageId ?? releasable
    return { top: trie.top, checkpoint: writes.checkpoint, piece: nextPiece() }
  }
  // No call waits for I/O, so each finishes before the next arrives.
  const calls: { [K in CallName]: (...args: Parameters<TrieCalls[K]>) => Promise<ReturnType<TrieCalls[K]>> } =
    {
      execute: (base, packed, rules) => trie.execute(base, unpack(packed), rules),
      append: async (executed) => {
        // By now the last append's pages are in the files, and the released files are gone.
        reader.release(releasable)
        return begin(await trie.append(executed))
      },
      nextPiece: async () => nextPiece(),
      search: (key, height, scope) => trie.search(key, height, scope),
      scrub: (from) => trie.scrub(from),
      rebuild: (height, packed) => trie.rebuild(height, unpack(packed)),
      rewrite: async () => begin(await trie.rewrite()),
    }
  const answer = (reply: Answer, transferred: readonly Transferable[] = []) =>
    port.postMessage(reply, [...transferred])
  const perform = <K extends CallName>({ id, name, args }: Call<K>) =>
    calls[name](...args).then(
      (value) => answer({ id, value }, buffersOf(value)),
      (error: unknown) => answer({ id, failure: failureOf(error) }),
    )
  port.on('message', (call: Call) => void perform(call))
  const opened: Opened = { height: trie.height, top: trie.top }
  port.postMessage(opened)
}

/** Buffers to transfer rather than copy, because this thread does not use them again. */
function buffersOf(value: ReturnType<TrieCalls[CallName]>): ArrayBuffer[] {
  if (typeof value !== 'object') return []
  const piece = 'firstId' in value ? value : 'piece' in value ? value.piece : undefined
  return piece === undefined ? [] : [piece.bytes.buffer as ArrayBuffer]
}

function failureOf(error: unknown): Failure {
  if (error instanceof TrieError) return { kind: 'trie', failure: error.failure }
  if (error instanceof ReadFailure) {
    const { message, code, errno } = error.cause as NodeJS.ErrnoException
    return { kind: 'read', path: error.path, cause: { message, code, errno } }
  }
  if (error instanceof StorageError) return { kind: 'storage', code: error.code, message: error.message }
  if (!(error instanceof Error)) return { kind: 'other', message: String(error), stack: undefined }
  return { kind: 'other', message: error.message, stack: error.stack }
}

const given: unknown = workerData
if (parentPort !== null && isTrieThread(given))
  try {
    serve(parentPort, given)
  } catch (error) {
    parentPort.postMessage({ failure: failureOf(error) })
  }

function isTrieThread(data: unknown): data is TrieThreadData {
  return typeof data === 'object' && data !== null && 'role' in data && data.role === trieThreadRole
}
