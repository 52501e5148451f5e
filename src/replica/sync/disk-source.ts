// Lets a node join an era from blocks on its own disk, as if a peer had them: to check a database that begins there, and to
// repair it. Everything is verified as if it came from a stranger.
import { decodeHeaderWithIds, type RepliesTo } from '../../codec/index.ts'
import { type ChainReader, StorageError } from '../../storage/index.ts'
import type { PeerId } from '../../types/index.ts'
import type { EraJoinOptions } from './era-join.ts'

type EraTransport = EraJoinOptions['transport']

/** Stands for the disk among the peers. */
const disk = 'disk' as PeerId

/** @param others peers to ask besides. @param onFault called with what is wrong on the disk. */
export function withDisk(
  reader: ChainReader,
  { others, onFault }: { readonly others?: EraTransport; readonly onFault: (fault: string) => void },
): EraTransport {
  // A database under repair is damaged, and is closed once its blocks are taken. Neither ends the node: peers have the rest.
  const read = async <T>(reading: () => T | Promise<T>): Promise<T> => {
    try {
      return await reading()
    } catch (error) {
      if (others === undefined || !(error instanceof StorageError)) throw error
      if (error.code !== 'closed') onFault(error.message)
      throw new Error('the disk does not have it', { cause: error })
    }
  }
  const onDisk: RepliesTo<'sets' | 'ids' | 'blocks'> = {
    sets: async (after) => ({
      firstBlock: reader.firstHeight,
      links: await read(() => reader.readSetLinks(after)),
    }),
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
    peers: () => [{ peerId: disk, validator: null }, ...(others?.peers() ?? [])],
    ask: (peer, name, request) =>
      peer !== disk && others !== undefined ? others.ask(peer, name, request) : onDisk[name](request),
    reportPeer: (peer, reason) => {
      if (peer === disk) onFault(reason)
      else others?.reportPeer(peer, reason)
    },
  }
}
