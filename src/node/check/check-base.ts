// Checks the start of a database that was pruned or created by state sync, and copies its verified oldest data into
// the rebuilt database. The replay continues from there.
import type { KeptFrom } from '../../core/types/index.ts'
import { EraJoin, SourceEnded, withDisk } from '../replica/index.ts'
import { eraLeadBlocks } from '../../core/sequencing/index.ts'
import { ChainReader, type KeyValueStore, readFirstHeight } from '../../state/storage/index.ts'
import type { Network } from './check-chain.ts'

/** Fills an empty store with the start of a stored chain.
 *  @returns the oldest retained heights of both; undefined if the chain starts at genesis, `halted` if its start is
 *  damaged. */
export async function rebuildBase({
  network,
  stored,
  scratch,
  partMessages,
  onProblem,
}: {
  readonly network: Network
  readonly stored: KeyValueStore
  readonly scratch: KeyValueStore
  readonly partMessages: number
  readonly onProblem: (problem: string) => void
}): Promise<KeptFrom | 'halted' | undefined> {
  const whole = readFirstHeight(stored)
  if (whole === 1) return undefined
  const start = whole + eraLeadBlocks
  const quiet = () => undefined
  const join = new EraJoin({
    genesis: network.genesis,
    transport: withDisk(new ChainReader(stored, network.genesis), { onFault: onProblem }),
    verifier: network.verifier,
    bestHeight: () => start - 1,
    // The one round over the one source never waits.
    clock: { schedule: () => quiet },
    log: { debug: quiet, info: quiet, warn: quiet, error: rethrow },
    roundsMax: 1,
    partMessages,
  })
  try {
    await join.run(scratch)
    return join.kept
  } catch (error) {
    if (!(error instanceof SourceEnded)) throw error
    onProblem(`the start of the chain, before block ${start}: ${error.message}`)
    return 'halted'
  }
}

/** A bug must not pass for damage. */
function rethrow(fields: object, text: string): never {
  throw 'error' in fields ? fields.error : new Error(text)
}
