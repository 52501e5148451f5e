// Aborts `npm install -g` on a Node that is too old for the CLI; npm itself only warns. A program may need only the
// browser client, so other installs proceed.
import { readFileSync } from 'node:fs'

const { engines } = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'))
const needed = engines.node.replace('>=', '')
const isOld = process.versions.node.localeCompare(needed, 'en', { numeric: true }) < 0

if (isOld && process.env.npm_config_global === 'true') {
  console.error(`diseq requires Node ${needed} or newer, but this is ${process.version}; upgrade Node first.`)
  process.exitCode = 2
}
