// `diseq start`: runs a node until it is stopped.
import { existsSync, rmSync } from 'node:fs'
import type { Command } from 'commander'
import type { Logger } from 'pino'
import { endRestore, isHalfRestored } from '../../state/home/backup/unfinished-restore.ts'
import { loadSettings, reloadSettings, type Settings } from '../../state/home/config.ts'
import { homePaths } from '../../state/home/home.ts'
import { createLogger } from '../../node/process/log.ts'
import type { RunningNode } from '../../node/process/node.ts'
import { writeRunningSettings } from '../../state/home/running-settings.ts'
import { replaceFileSync } from '../../state/storage/whole-file.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { addConfigFlags, flagsGiven } from '../config-flags.ts'
import { canReadProgram } from '../drop-root.ts'
import { exitCodes, Failure, lineOf } from '../errors.ts'
import { shellWord } from '../format.ts'
import { answerHeapRequests } from '../heap-requests.ts'
import { applyHeapSettings } from '../heap-settings.ts'
import { requireHome } from '../home-folder.ts'
import { commandFor } from '../own-command.ts'
import type { Terminal } from '../terminal.ts'

interface Options extends CommonOptions {
  readonly home: string
}

export function addStartCommand(program: Command, context: Context): void {
  const command = newCommand(program, 'start', 'run a node').addOption(homeOption())
  addConfigFlags(command)
  command.action((options: Options) => runNode(options, context))
}

async function runNode(options: Options, context: Context): Promise<void> {
  const { home } = options
  const { terminal } = context
  requireHome(
    home,
    `; create one with "diseq init --home ${shellWord(home)} --genesis FILE", or if this node has run before, mount its disk or restore its keys from a backup`,
  )
  // A restore that was killed after its last rename has left its marker.
  if (existsSync(homePaths(home).restoring) && !isHalfRestored(home)) await endRestore(home)
  // A thread loads its own code, which it cannot if the home's owner may not read the program.
  const flags = { ...flagsGiven(options), ...(!canReadProgram() && { trieThread: 'never' }) }
  let settings = loadSettings({ home, flags, env: terminal.env })
  const log = createLogger(settings.config)

  // Install the handlers first: startup may take minutes, and a signal during it must also stop the node.
  const { signal, forced } = terminal.untilStopped({ isService: true })
  const stopping = new AbortController()
  void signal.then((cause) => {
    log.info({ signal: cause }, 'stopping')
    stopping.abort()
  })
  void forced.then(() => {
    log.warn('forced shutdown on a second signal; the node will recover on the next start')
    process.exit(exitCodes.failed)
  })
  applyHeapSettings()
  const { startNode } = await import('../../node/process/node.ts')
  const { GuardsAdopted } = await import('../../node/process/settings/network-guards.ts')
  const { Restarts } = await import('../../node/process/history/restarts.ts')
  const { SlowStart } = await import('../../node/process/slow-start.ts')
  const slowStart = new SlowStart(settings.config, log)
  const restarts = new Restarts({ home, log, signal: stopping.signal, onProgress: slowStart.onProgress })
  let isFirstStart = !existsSync(homePaths(home).database)
  const run = async () => {
    slowStart.begin()
    const node = await startNode({ home, settings, log, signal: stopping.signal, slowStart })
    if (isFirstStart)
      log.info(
        {},
        `see its state and what it waits for with: ${commandFor('status --home', home, terminal.env)}`,
      )
    isFirstStart = false
    try {
      return await serve(node, options, { log, terminal, settings })
    } finally {
      await node.stop()
    }
  }
  try {
    for (;;) {
      const ended = await run().then(
        (error) => ({ error, isStarted: true }),
        (error: unknown) => ({ error, isStarted: false }),
      )
      const { error, isStarted } = ended
      if (error === undefined) return
      if (error instanceof GuardsAdopted) {
        settings = reloadSettings(home, settings.layers)
        if (!stopping.signal.aborted) continue
      }
      slowStart.begin()
      if (await restarts.after(ended)) continue
      if (isStarted) throw new Failure(`${home}: the node stopped unexpectedly: ${lineOf(error)}`)
      throw error
    }
  } catch (error) {
    // An AbortError means that the node was stopped during startup.
    if (!(error instanceof Error && error.name === 'AbortError')) throw error
  } finally {
    terminal.endSoon?.()
    await slowStart.end()
  }
}

/** Resolves when the node has stopped, with the error if it stopped on its own. */
async function serve(
  node: RunningNode,
  { home, json }: Options,
  {
    log,
    terminal,
    settings,
  }: { readonly log: Logger; readonly terminal: Terminal; readonly settings: Settings },
): Promise<Error | undefined> {
  const { processId, address, runningSettings } = homePaths(home)
  writeRunningSettings(home, settings)
  replaceFileSync(address, `${node.httpAddress}\n`)
  replaceFileSync(processId, `${process.pid}\n`)
  const forget = answerHeapRequests(home, log)
  terminal.print(
    json
      ? JSON.stringify({ home, httpAddress: node.httpAddress, p2pAddresses: node.p2pAddresses })
      : `Running: HTTP at ${node.httpAddress}, peers at ${node.p2pAddresses.join(', ')}`,
  )
  const error = await node.stopped
  forget()
  for (const path of [processId, address, runningSettings]) rmSync(path, { force: true })
  return error
}
