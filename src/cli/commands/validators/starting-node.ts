// Waits for a node that was started a moment ago: a service manager returns before the node listens.
import { setTimeout as sleep } from 'node:timers/promises'
import { Client, ClientError } from '../../../client/index.ts'
import { isHome } from '../../home-folder.ts'
import { addressOfHome, useTokenOfHome } from '../../home-node.ts'
import type { Terminal } from '../../terminal.ts'

const waitMaxMs = 60_000
const noteAfterMs = 2_000
const pollMs = 200

/** Returns the node's address, which it may have recorded only now, with its token. It waits only for the home's own
 *  node, and leaves every error to the command. */
export async function untilStarted(
  node: string,
  home: string | undefined,
  terminal: Pick<Terminal, 'note'>,
): Promise<string> {
  if (home === undefined || !isHome(home) || addressOfHome(home) !== node) return node
  const startedAt = performance.now()
  for (let isNoted = false; ; await sleep(pollMs)) {
    const waitedMs = performance.now() - startedAt
    if (waitedMs > waitMaxMs || (await isListening(addressOfHome(home)))) break
    if (isNoted || waitedMs < noteAfterMs) continue
    terminal.note(`Waiting for up to ${waitMaxMs / 1000} s for the node of ${home} to start.`)
    isNoted = true
  }
  useTokenOfHome(home)
  return addressOfHome(home)
}

/** A node that is still opening its database answers 503. */
function isListening(address: string): Promise<boolean> {
  return new Client({ nodes: [address], busyTimeoutMs: 0 }).status().then(
    () => true,
    (error: unknown) => !(error instanceof ClientError && ['unreachable', 'busy'].includes(error.code)),
  )
}
