// Where DISEQ is installed below /root, a home's owner cannot read it. So root loads what a command would read later.
import { registerHooks } from 'node:module'

export async function loadLateModules(command: string): Promise<void> {
  await Promise.all([
    import('./commands/follow/position-lock.ts'),
    import('./unready-notes.ts'),
    import('../node/check/check.ts'),
    import('../node/check/inspect.ts'),
    import('../node/process/accounts/stored-access.ts'),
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
    import('../node/process/servers.ts'),
    import('../node/process/node.ts'),
    import('../node/process/settings/network-guards.ts'),
    import('../node/process/history/restarts.ts'),
    import('../node/process/slow-start.ts'),
    import('../node/process/signing/signer-process.ts'),
  ])
  preloadFiles()
}
