// Reads now what a node or a signer would read from the program's files later, when it may no longer have the right to.
import { loadSodium } from '../crypto/native/index.ts'
import { explorerPage } from './servers.ts'

export async function preloadServers(): Promise<void> {
  await Promise.all([
    import('./node.ts'),
    import('./settings/network-guards.ts'),
    import('./history/restarts.ts'),
    import('./slow-start.ts'),
    import('./signing/signer-process.ts'),
  ])
  loadSodium()
  explorerPage()
}
