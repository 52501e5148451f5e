// `diseq devnet --temporary`: `diseq/testing` for tests in other languages.
import { environmentNameOf } from '../../../state/home/config.ts'
import { startNetwork } from '../../../client/testing/index.ts'
import { errorMessage } from '../../../util/errors.ts'
import { flagsGiven, sharedKeys } from '../../config-flags.ts'
import { Failure } from '../../errors.ts'
import { type NetworkFlags, networkOptionsOf } from '../../network-options.ts'
import { untilCallerExits } from '../../starters.ts'
import type { Terminal } from '../../terminal.ts'

/** Prints one line and nothing else, so that a caller need not keep reading. */
export async function runTemporary(flags: NetworkFlags, terminal: Terminal): Promise<void> {
  const stopped = Promise.race([terminal.untilStopped().signal, untilCallerExits()])
  const variables = Object.fromEntries(
    sharedKeys.map((key) => [key, terminal.env[environmentNameOf(key)] || undefined]),
  )
  const config = { ...variables, ...flagsGiven(flags) }
  const network = await startNetwork({ ...networkOptionsOf(flags), config }).catch((error: unknown) => {
    throw new Failure(errorMessage(error))
  })
  // Nothing else keeps this process alive.
  const alive = setInterval(() => undefined, 60_000)
  try {
    const { nodes, blobApis, genesisFile, directory, homes, processIds } = network
    terminal.print(
      JSON.stringify({
        event: 'ready',
        height: 0,
        nodes,
        blobApis,
        genesisFile,
        directory,
        homes,
        processIds,
      }),
    )
    await stopped
  } finally {
    clearInterval(alive)
    await network.stop()
  }
}
