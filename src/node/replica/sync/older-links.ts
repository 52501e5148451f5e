// The last download of a state sync: links from genesis to the first whole block, which the node will only serve
// (protocol E9).
import { type OlderLink, unlessUnreadable } from '../../../state/storage/index.ts'
import type { PeerId, ValidatorSet } from '../../../core/types/index.ts'
import { followLinks, WrongAnswer } from '../peers/asking.ts'
import type { Log } from '../ports.ts'
import type { ChainTrust } from '../trust/chain-trust.ts'
import type { OlderLinks } from '../trust/older-links.ts'
import type { Line } from './attempts.ts'
import type { OwnChain } from './own-chain.ts'
import { type PeerSource, SourceEnded, unlessEnded } from './peer-source.ts'

interface OlderLinksOptions {
  readonly trust: ChainTrust
  readonly own?: Pick<OwnChain, 'readSetLinks'> | undefined
  readonly source: Pick<PeerSource, 'ask'>
  readonly log: Log
}

/** Rounds through all peers before the node gives up links that it has, or accepts some that it knows to be wrong. */
const patientRounds = 10

/** Prefers the node's own links, and then any that contradict nothing that it knows. Honest peers may all have forged
 *  ones. These still let verifiers reach the real sets, so they do not keep the node from joining.
 *  @param last the set of the first whole block. @throws SourceEnded */
export async function fetchOlderLinks(
  options: OlderLinksOptions,
  last: ValidatorSet,
): Promise<readonly OlderLink[]> {
  const { trust, own, source, log } = options
  const extend = (start: OlderLinks, rounds?: number) => {
    const ask = async (peer: PeerId, line: Line) => {
      const chain = start.copy()
      await followLinks(chain, async (after) => (await line.ask(peer, 'sets', after)).links)
      return chain.complete
    }
    return unlessEnded(source.ask('the links from genesis', ask, rounds))
  }
  const stored = trust.olderLinks(last, 'full')
  await followLinks(
    stored,
    async (after) => (await unlessUnreadable(async () => own?.readSetLinks(after))) ?? [],
  ).catch((error: unknown) => {
    if (!(error instanceof WrongAnswer)) throw error
  })
  const agreeing =
    stored.complete ??
    (await extend(stored, patientRounds)) ??
    (await extend(trust.olderLinks(last, 'full'), 1))
  if (agreeing !== undefined) return agreeing
  const others = await extend(trust.olderLinks(last, 'least'))
  if (others === undefined)
    throw new SourceEnded(
      `no peer has links from genesis through the validators that this node trusts; connect to a peer that keeps all blocks, or confirm the checkpoint with a trusted operator, then replace it if it is wrong or old, or else remove this home's "database" directory`,
    )
  log.warn(
    {},
    "the peers' links to earlier validator sets contradict this node's blocks or checkpoint, so former validators may have forged them; the node serves these links, but does not rely on them",
  )
  return others
}
