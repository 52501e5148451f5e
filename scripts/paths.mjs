// Paths of a checkout, and the Node that runs its files.
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = dirname(dirname(fileURLToPath(import.meta.url)))
export const builtMain = join(root, 'dist', 'cli', 'main.js')

/** The pinned Node of the devDependency `node`. If it has no binary for this platform, the running one. */
export function currentNode() {
  const pinned = join(root, 'node_modules', 'node', 'bin', process.platform === 'win32' ? 'node.exe' : 'node')
  return existsSync(pinned) ? pinned : process.execPath
}

/** A package's own script, to run with `currentNode()`. The shims in .bin differ between platforms. */
export function toolPath(...parts) {
  return join(root, 'node_modules', ...parts)
}

/** How to run npm with these arguments: the npm that started this script, or else the one on the `PATH`. */
export function npmCommand(args) {
  const script = process.env.npm_execpath
  return script?.endsWith('.js')
    ? { command: process.execPath, args: [script, ...args], shell: false }
    : { command: 'npm', args, shell: process.platform === 'win32' }
}
