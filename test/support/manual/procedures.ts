// The life of one network: it begins with the last release, and its operators go through every procedure of the manual in
// turn, with the commands of the pages. After each the network has to be well (clients.ts).
import assert from 'node:assert/strict'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { isLong } from '../extent.ts'
import { isCommitMissing, lastRelease, unpackRelease } from '../programs/earlier-release.ts'
import { defer } from '../scope.ts'
import { Clients, statusOf } from './clients.ts'
import { Manual, retold } from './manual.ts'
import { type Step, stepsOf } from './steps.ts'

interface Setting {
  readonly validators: 1 | 3 | 4
  /** Dan's node is off from the first block on. */
  readonly isOneDown?: boolean
  readonly isBusy: boolean
}

interface Life extends Setting {
  readonly manual: Manual
  readonly clients: Clients
  /** Operators of genesis whose nodes run. */
  readonly operators: readonly string[]
  /** The last of them, who has Dan's bad luck with disks. */
  readonly unlucky: string
}

const backup = 'docs/run/backup.md'
const restore = 'docs/run/restore.md'
const recovery = 'docs/run/signing-recovery.md'
/** Lines that count or number the validators. */
const counts = /\d validators|validator \d|^Quorum|^\d /
const release = isCommitMissing(lastRelease) ? undefined : unpackRelease(lastRelease)

const procedures: Record<string, (life: Life) => Promise<void>> = {
  'nodes are upgraded one by one': async ({ manual, operators }) => {
    for (const anna of operators) await manual.follow('docs/run/upgrade.md', '', { words: { anna } })
  },

  'a node joins the only validator, to keep its chain': ({ manual }) => manual.follow('docs/run/join.md', ''),

  'a database is checked, put aside and repaired': async ({ manual, clients, unlucky }) => {
    const machine = manual.machine(unlucky)
    await manual.follow('docs/run/repair.md', 'A damaged database', { words: { dan: unlucky } })
    await clients.untilStatus(machine, () => !existsSync(join(machine.home, 'database.damaged')))
  },

  'a database is lost': async (life) => {
    await breakDisk(life)
    await life.manual.follow(restore, 'A lost database', { words: { dan: life.unlucky } })
  },

  'a disk is lost, and the validator comes back from its backup': async (life) => {
    const { manual, unlucky } = life
    await manual.follow(backup, 'A backup by hand', { words: { dan: unlucky } })
    await breakDisk(life)
    rmSync(manual.machine(unlucky).home, { recursive: true })
    await manual.follow(restore, 'From a directory', { words: { dan: unlucky } })
    await signAgain(life, unlucky)
  },

  'a signing record is lost': async (life) => {
    const { manual } = life
    const machine = manual.machine('anna')
    await machine.interrupt('SIGKILL')
    rmSync(join(machine.home, 'signing-record'))
    await manual.follow(recovery, 'A lost signing record', { words: { dan: 'anna' } })
    await signAgain(life, 'anna')
  },

  'a validator moves': ({ manual }) => move(manual, 'anna', 'new-machine'),

  'two validators move at once': async ({ manual }) => {
    await Promise.all([move(manual, 'ben', 'second-machine'), move(manual, 'cleo', 'third-machine')])
  },

  'a damaged database goes to another disk, and repairs itself there': async ({
    manual,
    clients,
    unlucky,
  }) => {
    const machine = manual.machine(unlucky)
    const database = join(machine.folder, 'mnt/large/diseq/database')
    // A node reads this file only at its start.
    writeFileSync(join(machine.home, 'database/CURRENT'), 'MANIFEST-999999\n')
    await manual.follow(backup, 'The database on another disk', { words: { dan: unlucky } })
    await clients.untilStatus(machine, () => machine.printed.includes('the database is corrupted'))
    await clients.untilStatus(machine, () => !existsSync(`${database}.damaged`))
  },

  'a signer takes the keys, and a second node stands by': ({ manual }) => manual.follow('docs/run/signer.md'),

  'the second node is rolled back to a snapshot': async ({ manual, clients }) => {
    const machine = manual.machine('spare')
    await machine.interrupt('SIGKILL')
    await clients.forgive(machine)
    await manual.follow(recovery, 'A snapshot with a remote signer', { words: { dan: 'spare' } })
  },

  'the second node takes over': ({ manual }) => manual.machine('anna').interrupt('SIGKILL'),

  'the first node comes back, and no accepted message is lost': async ({ manual, clients }) => {
    const machine = manual.machine('anna')
    await machine.type('systemctl start diseq', { shown: [], place: 'a start' })
    await clients.untilStatus(machine, ({ signing }) => signing?.code === 'stands-by')
    await clients.assertNothingLost(machine)
    await manual.leave('spare')
  },

  'newer rules begin': async (life) => {
    await life.manual.follow('docs/run/upgrade.md', 'Protocol upgrades')
    await signByAll(life)
    await life.clients.untilStatus(life.manual.machine('anna'), ({ rules }) => rules === 3)
  },

  'eras begin, and a validator forgets old ones': async (life) => {
    const { manual, clients } = life
    await manual.follow('docs/run/pruning.md', 'Enabling eras', { words: { 100000: '64' } })
    await manual.sign(life.operators.slice(1))
    await manual.follow('docs/run/pruning.md', 'Pruning')
    const machine = manual.machine('anna')
    const { finalHeight } = await statusOf(machine)
    while (((await statusOf(machine)).firstHeight ?? 1) === 1)
      assert((await clients.makeBlock(machine)) < finalHeight + 1_000, 'the node forgets nothing')
    assert.equal((await fetch(`${machine.url}/v1/blocks/1`)).status, 410)
  },

  'a node joins through the one that has forgotten': ({ manual }) => manual.follow('docs/run/join.md', ''),

  'a validator is added': async ({ manual, clients, validators }) => {
    await manual.follow('docs/run/validators.md', 'Add a validator', { otherLines: counts })
    await clients.untilStatus(manual.machine('dora'), ({ validator }) => validator === validators)
  },

  'a validator is removed': async ({ manual, clients, unlucky, isOneDown }) => {
    const dan = isOneDown ? 'dan' : unlucky
    clients.avoid(manual.machine(dan))
    await manual.follow('docs/run/validators.md', 'Remove a validator', {
      words: { dan },
      otherLines: counts,
    })
    await manual.leave(dan)
  },

  'the incoming validator gets a signer and a second node, which takes over': async ({
    manual,
    validators,
  }) => {
    // Hers is the address after those of genesis.
    const words = { anna: 'dora', spare: 'second-spare', 1: String(validators + 1) }
    await manual.follow('docs/run/signer.md', undefined, { words })
    await manual.machine('dora').interrupt('SIGKILL')
  },
}

/** Numbers of validators, for procedures that not all networks go through. */
const onlyWith: Record<string, readonly number[]> = {
  'a node joins the only validator, to keep its chain': [1],
  'a node joins through the one that has forgotten': [3, 4],
  'two validators move at once': [3, 4],
  // These need her vote, so the takeover shows.
  'the incoming validator gets a signer and a second node, which takes over': [3],
}

/** Procedures whose commands have run earlier in the list. Only the soak run repeats them. */
const repeats = [
  'two validators move at once',
  'the incoming validator gets a signer and a second node, which takes over',
]

/** Ends at the first procedure that fails, because each builds on those before. */
export async function followProcedures(test: TestContext, setting: Setting): Promise<void> {
  const life = await begin(test, setting)
  const { clients, isBusy, validators } = life
  if (isBusy) defer(test, clients.keepBusy())
  for (const [name, follow] of Object.entries(procedures)) {
    if (onlyWith[name]?.includes(validators) === false || (!isLong && repeats.includes(name))) continue
    let isWell = false
    await test.test(name, async () => {
      try {
        await follow(life)
        await clients.assertWell()
        isWell = true
      } catch (error) {
        assert.fail(`${error}\n${await clients.report()}`)
      }
    })
    if (!isWell) return
  }
}

async function begin(test: TestContext, setting: Setting): Promise<Life> {
  const founders = ['anna', 'ben', 'cleo', 'dan'].slice(0, setting.validators)
  const manual = await Manual.open(test, {
    people: [...founders, 'dora', 'spare', 'second-spare', 'new-machine', 'second-machine', 'third-machine'],
    preload: new URL('short-eras.mjs', import.meta.url),
  })
  if (release === undefined) test.diagnostic('the history lacks the last release: begins with this one')
  else for (const name of founders) manual.machine(name).installRelease(release)
  // The oldest protocol, so that there is one to upgrade to.
  const words = { '--chain': '--set protocol=1 --chain' }
  for (const step of stepsOf('docs/run/join.md', 'Launch an open network'))
    await manual.take(retold(withLastRelease(step), { words }))
  if (setting.isOneDown) await manual.leave('dan')
  const operators = setting.isOneDown ? founders.slice(0, -1) : founders
  return { ...setting, manual, clients: new Clients(manual), operators, unlucky: operators.at(-1) ?? '' }
}

/** Kills the node whose database is about to go. Blocks that the only validator has not sent on would go with it. */
async function breakDisk({ manual, clients, validators, unlucky }: Life): Promise<void> {
  const machine = manual.machine(unlucky)
  const kill = () => machine.interrupt('SIGKILL')
  await (validators === 1 ? clients.whenSettled(kill) : kill())
  await clients.forgive(machine)
}

/** The steps after `diseq signing resume`. */
async function signAgain({ manual, clients, validators, isOneDown }: Life, dan: string): Promise<void> {
  if (validators === 1 || isOneDown) {
    const { finalHeight: last } = await statusOf(manual.machine(validators === 1 ? 'dora' : 'ben'))
    await clients.untilStatus(manual.machine(dan), ({ finalHeight }) => finalHeight >= last)
    await manual.follow(recovery, 'When nobody can tell what it signed', { words: { dan } })
  }
  await manual.follow(recovery, 'Wait until it signs', { words: { dan } })
}

async function move(manual: Manual, anna: string, to: string): Promise<void> {
  await manual.follow('docs/run/migration.md', '', { words: { anna, 'new-machine': to } })
  manual.changeMachine(anna, to)
}

/** The founders keep the release that they have. */
function withLastRelease(step: Step): Step {
  return step.kind === 'commands' ? { ...step, text: step.text.replace(/^npm install.*/m, '') } : step
}

/** Everybody has to sign a protocol upgrade, but for those whom `submit` is told to leave out. */
async function signByAll({ manual, operators, isOneDown }: Life): Promise<void> {
  await manual.sign(operators.slice(1))
  if (!isOneDown) return
  const text =
    'diseq validators submit 4f1c9a7be02d58c3a611d9e4b7f02c6a85d13e7790bc4a2f6e08d5c1b3a97f24 --without dan'
  await manual.take({ kind: 'commands', place: 'a submission', who: ['anna'], text, output: [] })
}
