// Presents the local disk as a peer, so that state sync can check or repair a database whose blocks start at an era (an
// epoch) rather than at genesis. Everything read is verified as if it came from an untrusted peer.
import { decodeHeaderWithIds, type RepliesTo } from '../../../core/codec/index.ts'
import { type ChainReader, StorageError } from '../../../state/storage/index.ts'
import { RequestFailed } from '../../../util/errors.ts'
import type { EraJoinOptions } from './era-join.ts'
import { localDisk } from './peer-source.ts'

type EraTransport = EraJoinOptions['transport']

/** Returns a transport whose first peer is the database behind `reader`.
 *  @param others real peers to ask as well.
 *  @param onFault called with each fault found on disk. */
export function withDisk(
  reader: ChainReader,
  { others, onFault }: { readonly others?: EraTransport; readonly onFault: (fault: string) => void },
): EraTransport {
  // During a repair, a read can fail because the old database is damaged, or because it was closed once its blocks were
  // copied. Neither error is fatal: peers have the rest.
  const read = async <T>(reading: () => T | Promise<T>): Promise<T> => {
    try {
      return await reading()
    } catch (error) {
      if (others === undefined || !(error instanceof StorageError)) throw error
      if (error.code !== 'closed') onFault(error.message)
      throw new RequestFailed('the disk does not have it', { cause: error })
    }
  }
  const onDisk: RepliesTo<'sets' | 'headers' | 'ids' | 'blocks'> = {
    sets: async (after) => ({
      firstBlock: reader.firstHeight,
      links: await read(() => reader.readSetLinks(after)),
    }),
    headers: ({ from, count }) => read(() => reader.readHeadersDown(from, count)),
    async *ids({ from, count }) {
      for (let height = from; height > from - count; height -= 1) {
        const bytes = await read(() => reader.readHeaderWithIds(height))
        const decoded = bytes && decodeHeaderWithIds(bytes)
        if (decoded?.ok === false) onFault(`ids of block ${height}: ${decoded.reason}`)
        if (decoded?.ok !== true) return
        yield decoded.value
      }
    },
    async *blocks({ from, count }) {
      for (let height = from; height < from + count; height += 1) {
        const final = await read(() => reader.readFinal(height))
        if (final === undefined) return
        yield final
      }
    },
  }
  return {
    peers: () => [{ peerId: localDisk, validator: null }, ...(others?.peers() ?? [])],
    ask: (peer, name, request, watch) =>
      peer !== localDisk && others !== undefined
        ? others.ask(peer, name, request, watch)
        : onDisk[name](request),
    roundTripMs: (peer) => (peer === localDisk ? undefined : others?.roundTripMs?.(peer)),
    reportPeer: (peer, reason) => {
      if (peer === localDisk) onFault(reason)
      else others?.reportPeer(peer, reason)
    },
  }
}
