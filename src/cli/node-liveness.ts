// Finds out whether a home's node is running, even if it has stalled. A node that was killed leaves its node.pid behind.
import { once } from 'node:events'
import { connect } from 'node:net'
import { homePaths } from '../state/home/home-paths.ts'
import { isThere, readTextFile } from '../state/home/text.ts'
import { errorCode } from '../util/errors.ts'
import { addressOfHome } from './home-node.ts'

const connectTimeoutMs = 3_000

/** The process id of a node in a container means nothing here, and its port may not be published, so either sign counts. */
export async function isNodeRunning(home: string): Promise<boolean> {
  const { processId } = homePaths(home)
  if (!isThere(processId)) return false
  return hasProcess(processId) || acceptsConnections(new URL(addressOfHome(home)))
}

function hasProcess(processIdFile: string): boolean {
  try {
    return process.kill(Number(readTextFile(processIdFile)), 0)
  } catch (error) {
    return errorCode(error) === 'EPERM'
  }
}

async function acceptsConnections({ hostname, port }: URL): Promise<boolean> {
  const socket = connect({ host: hostname.replace(/^\[|\]$/g, ''), port: Number(port || 80) })
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(connectTimeoutMs) })
    return true
  } catch {
    return false
  } finally {
    socket.destroy()
  }
}
