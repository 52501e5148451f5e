// `diseq fork`: shows the fork (two final blocks at one height) that a stopped node has seen, and selects a branch.
import type { Command } from 'commander'
import { followBlock, readFork } from '../../state/home/fork.ts'
import type { Finalization, Genesis } from '../../core/types/index.ts'
import { type CommonOptions, type Context, homeOption, newCommand } from '../command.ts'
import { formatText, table } from '../format.ts'

interface Options extends CommonOptions {
  readonly home: string
  readonly follow?: string
}

export function addForkCommand(program: Command, context: Context): void {
  newCommand(
    program,
    'fork',
    'show a fork (two final blocks at one height) that a node has seen, and choose a branch',
  )
    .addOption(homeOption())
    .option('--follow <id>', 'follow this block, as agreed by all operators')
    .action((options: Options) => settle(options, context))
}

async function settle({ home, follow, json }: Options, { terminal }: Context): Promise<void> {
  const aside = follow === undefined ? undefined : await followBlock(home, follow)
  const known = await readFork(home)
  if (json) {
    const fork = known && {
      height: known.fork.height,
      blocks: known.fork.finalizations.map(({ blockId, view, signatures }) => ({
        id: blockId,
        view,
        signers: signatures.map(({ validator }) => validator),
      })),
      own: known.own ?? null,
      finalizedTo: known.finalizedTo,
      followed: known.fork.followed ?? null,
    }
    terminal.print(JSON.stringify({ home, fork: fork ?? null, ...(aside === undefined ? {} : { aside }) }))
    return
  }
  if (known === undefined) {
    terminal.print(`${home}: this node has not seen a fork.`)
    return
  }
  const { fork, own, genesis } = known
  const { height, finalizations, followed } = fork
  if (follow !== undefined) {
    terminal.print(`${home}: now following block ${followed} at height ${height}.`)
    if (aside !== undefined) {
      terminal.note(
        `It was on the other branch, so it will resync the chain. Its old database, including pending messages, is in ${aside}.`,
      )
      if (known.finalizedTo > height)
        terminal.note(
          `Its validator voted to finalize up to height ${known.finalizedTo} on that branch, so it will not sign until this branch reaches that height. If this branch is shorter and needs this validator, do not start any node: restore that directory, and follow the other block on all nodes.`,
        )
    }
    return
  }
  const both = signersOfBoth(finalizations)
  terminal.print(
    table([
      ['fork at height', String(height)],
      ...finalizations.map((each): [string, string] => [
        each.blockId === own ? 'local block' : 'other block',
        `${each.blockId}, signed in view ${each.view} by ${namesOf(signersOf(each), genesis)}`,
      ]),
      ['voted to finalize', known.finalizedTo === 0 ? 'nothing' : `up to height ${known.finalizedTo}`],
      ['signed both', both.length === 0 ? 'nobody' : namesOf(both, genesis)],
      ['follows', followed ?? 'neither, until you run "diseq fork --follow ID" on this home'],
    ]),
  )
}

function signersOf({ signatures }: Finalization): number[] {
  return signatures.map(({ validator }) => validator)
}

function signersOfBoth([first, second]: readonly [Finalization, Finalization]): number[] {
  const signers = new Set(signersOf(second))
  return signersOf(first).filter((validator) => signers.has(validator))
}

function namesOf(validators: readonly number[], { validators: all }: Genesis): string {
  return validators.map((index) => formatText(all[index]?.name || `validator ${index}`)).join(', ')
}
