#!/usr/bin/env node
// The `diseq` command. This file imports nothing, so that an old Node can print the sentence about its version.

const needed = [22, 18] as const
/** Time for parts that end by themselves after the command is done. */
const lingerMs = 1_000
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)

if (major < needed[0] || (major === needed[0] && minor < needed[1])) {
  process.stderr.write(
    `diseq requires Node ${needed.join('.')} or newer, but this is ${process.version}; upgrade Node (in a checkout, "npm start" installs its own).\n`,
  )
  process.exitCode = 2
} else {
  const { runCli } = await import('./program.ts')
  const { processTerminal } = await import('./terminal.ts')
  const { refusalOfArguments } = await import('./arguments.ts')
  const args = process.argv.slice(2)
  const terminal = processTerminal()
  const refusal = refusalOfArguments(args)
  if (refusal !== undefined) terminal.note(`diseq: ${refusal}`)
  const code = refusal === undefined ? await runCli(args, terminal) : 2
  // A command that ended well may still have failed, for example if its terminal hung up.
  if (code !== 0) process.exitCode = code
  // Exits after the last line of output: a part of a node that hangs must not keep a process alive that nobody
  // controls.
  process.stdout.write('', () => setTimeout(() => process.exit(), lingerMs).unref())
}
