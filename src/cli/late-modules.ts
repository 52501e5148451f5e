// Where DISEQ is installed below /root, a home's owner cannot read it. So root loads what a command would read later.
import { registerHooks } from 'node:module'

export async function loadLateModules(command: string): Promise<void> {
  await Promise.all([
    import('./commands/follow/position-lock.ts'),
    import('./unready-notes.ts'),
    import('../check/check.ts'),
    import('../check/inspect.ts'),
    import('../node/accounts/stored-access.ts'),
  ])
  if (['start', 'signer'].includes(command)) await loadServers()
  // Node.js looks for the file of an import even if it has loaded that module already.
  registerHooks({
    resolve: (specifier, context, next) =>
      /^\.\.?\/.*\.[jt]s$/.test(specifier) && context.parentURL !== undefined
        ? { url: new URL(specifier, context.parentURL).href, shortCircuit: true }
        : next(specifier, context),
  })
}

async function loadServers(): Promise<void> {
  const [{ preloadFiles }] = await Promise.all([
    import('../node/servers.ts'),
    import('../node/node.ts'),
    import('../node/settings/network-guards.ts'),
    import('../node/history/restarts.ts'),
    import('../node/slow-start.ts'),
    import('../node/signing/signer-process.ts'),
  ])
  preloadFiles()
}
