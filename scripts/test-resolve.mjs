// Resolves the imports between our own modules in tests and in the processes that they start. Node would make system calls
// and parse package.json for each of some thousand imports, which is a quarter of a command's CPU time.
import { registerHooks } from 'node:module'

const built = new URL('../dist/', import.meta.url).href

function formatOf(specifier, parent) {
  if (!/^\.\.?\//.test(specifier)) return undefined
  if (specifier.endsWith('.ts')) return 'module-typescript'
  return specifier.endsWith('.js') && parent?.startsWith(built) ? 'module' : undefined
}

registerHooks({
  resolve: (specifier, context, next) => {
    const format = formatOf(specifier, context.parentURL)
    if (format === undefined) return next(specifier, context)
    return { url: new URL(specifier, context.parentURL).href, format, shortCircuit: true }
  },
})
