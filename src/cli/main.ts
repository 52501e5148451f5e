#!/usr/bin/env node
// Entry point of the `diseq` command. It has no static imports, so that an unsupported Node version can still print
// the version error.

// Without a listener, SIGUSR1 opens Node's debugger, and with it this process's keys and tokens, to every local user.
process.on('SIGUSR1', () => undefined)

const neededMajor = 26
/** Grace period for background work to finish after the command is done. */
const lingerMs = 1_000

if (Number.parseInt(process.versions.node, 10) < neededMajor) {
  process.stderr.write(
    `diseq requires Node ${neededMajor} or newer, but this is ${process.version}; upgrade Node first.\n`,
  )
  process.exitCode = 2
} else {
  const { disableFastApiCalls } = await import('./fast-api-calls.ts')
  disableFastApiCalls()
  const { runCli } = await import('./program.ts')
  const { processTerminal } = await import('./terminal.ts')
  const { refusalOfArguments } = await import('./arguments.ts')
  const args = process.argv.slice(2)
  const terminal = processTerminal()
  const refusal = refusalOfArguments(args) ?? (await refusalOfServiceSettings())
  if (refusal !== undefined) terminal.note(`diseq: ${refusal}`)
  const code = refusal === undefined ? await runCli(args, terminal) : 2
  // Do not reset the exit code to 0: it may already be set, for example after a terminal hangup.
  if (code !== 0) process.exitCode = code
  // Force an exit once the output is flushed, so that a hung component cannot leave an orphaned process.
  process.stdout.write('', () => setTimeout(() => process.exit(), lingerMs).unref())
}

/** A process of the systemd service reads its settings file itself, because systemd skips what it cannot parse. */
async function refusalOfServiceSettings(): Promise<string | undefined> {
  if (process.env.CREDENTIALS_DIRECTORY === undefined) return undefined
  const { loadServiceVariables } = await import('./systemd/environment-file.ts')
  try {
    loadServiceVariables(process.env)
    return undefined
  } catch (error) {
    return (error as Error).message
  }
}
