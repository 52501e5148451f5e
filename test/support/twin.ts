// A second process with a node's peer id, as a copy of its backup would be.
import { cpSync } from 'node:fs'
import { homePaths } from '../../src/state/home/home-paths.ts'
import type { NodeProcess, TestNetwork } from './processes.ts'

/** A node that dials `host`, has the keys of `original`, and is not started yet. */
export async function addTwin(
  network: TestNetwork,
  original: NodeProcess,
  host: NodeProcess,
): Promise<NodeProcess> {
  const twin = await network.addFollower(host)
  cpSync(homePaths(original.home).keys, homePaths(twin.home).keys, { recursive: true })
  return twin
}
