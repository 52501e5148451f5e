// What `diseq send` and `diseq open` share for sealed messages: the trust root, and the seller's announcement.
import { nativeCrypto } from '../state/home/senders.ts'
import type { Trust } from '../proofs/index.ts'
import { type Announcement, type SealedReaderOptions, findAnnouncement } from '../client/sealed/index.ts'
import { hashOf } from './command.ts'
import { Failure, UsageError } from './errors.ts'
import { formatText, plural } from './format.ts'
import { readCheckpointTrust } from './genesis-trust.ts'
import { absenceHint } from './read-nodes.ts'
import type { Terminal } from './terminal.ts'

export function loadSealingTrust({
  genesis,
  checkpoint,
}: {
  readonly genesis?: string
  readonly checkpoint?: string
}): Trust & typeof nativeCrypto {
  // If the node supplied the validator set, it could substitute its own keys and decrypt the message.
  if (genesis === undefined)
    throw new UsageError('sealing requires --genesis, because the message is encrypted for its validators')
  return { ...readCheckpointTrust(genesis, checkpoint), ...nativeCrypto }
}

/** Finds the announcement of `--seller`, and reports its terms. @throws Failure if there is none. */
export async function readAnnouncement(
  reader: SealedReaderOptions & { readonly nodes: readonly string[] },
  // A default that followed the checkpoint would let readers with different checkpoints find different announcements.
  { seller, from = 1 }: { readonly seller: string; readonly from?: number | undefined },
  terminal: Terminal,
): Promise<Announcement> {
  const found = await findAnnouncement({ ...reader, seller: hashOf(seller, '--seller'), from })
  if (found === undefined)
    throw new Failure(
      `this seller has no valid announcement in the namespace "${formatText(reader.namespace)}" from block ${from} on${await absenceHint(reader.nodes)}`,
    )
  const { height, opensAt, bidders } = found
  const who = bidders === undefined ? 'anyone may bid' : plural(bidders.size, 'bidder key')
  terminal.note(`Announced in block ${height}: deadline ${new Date(opensAt).toISOString()}, ${who}.`)
  return found
}
