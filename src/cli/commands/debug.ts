// `diseq debug dump`: writes a node's diagnostic data, without keys, to a directory.
import { existsSync } from 'node:fs'
import type { Command } from 'commander'
import { type CommonOptions, type Context, homeOption, newCommand, nodeAddress } from '../command.ts'
import { prepareOutput } from '../drop-root.ts'
import { UsageError } from '../errors.ts'
import { requireHome } from '../home-folder.ts'
import { makeDump } from './debug/debug-dump.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly output?: string
  readonly node?: string
  readonly heap?: true
  readonly force?: true
}

export function addDebugCommand(program: Command, context: Context): void {
  const debug = program.command('debug').description('diagnose a node')
  newCommand(debug, 'dump', "write a node's state, configuration and logs to a directory, without keys")
    .addOption(homeOption())
    .option('--output <dir>', 'directory to create (default: diseq-dump-<time>)')
    .option('--node <url>', 'URL of the running node (default: from its home)', nodeAddress)
    .option('--heap', 'also write a heap snapshot of the running node, which does contain its keys')
    .option('--force', 'with --heap: write the snapshot even if the node may run out of memory')
    .action((options: Options) => dump(options, context))
}

async function dump(
  { home, output, node, heap, force, json }: Options,
  { terminal }: Context,
): Promise<void> {
  requireHome(home)
  const folder = output ?? `diseq-dump-${new Date().toISOString().replace(/[:.]/g, '-')}`
  if (existsSync(folder)) throw new UsageError(`${folder}: already exists; use another --output`)
  await prepareOutput(folder)
  const { files, missing, heapFile } = await makeDump({
    home,
    folder,
    node,
    isHeapWanted: heap === true,
    isForced: force === true,
    env: terminal.env,
    onProgress: (what) => terminal.progress(what),
  })
  if (json) {
    terminal.print(JSON.stringify({ folder, files, missing, heapFile: heapFile ?? null }))
    return
  }
  terminal.print(`Wrote ${files.length} files to ${folder}.`)
  for (const line of missing) terminal.note(`skipped: ${line}`)
  if (heapFile !== undefined) terminal.note(`${heapFile} contains the node's keys; do not share it.`)
}
