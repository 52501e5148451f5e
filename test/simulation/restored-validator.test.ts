// Validators are restored from old copies, and only a follower has the later blocks (protocol D9, D13). A second block
// for one of those heights would break agreement, which every run checks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Fault, run } from '../../src/simulation/index.ts'
import { crash, passes, type Script, scripted, sent } from './scripted.ts'

const [backupMs, restoreMs] = [900, 9_000]
const rollback = { kind: 'stale-database', atMs: restoreMs, agoMs: restoreMs - backupMs, forMs: 400 } as const

/** The whole home goes back to block 1. */
const snapshot = (node: number): Fault[] => [{ ...rollback, node, withRecord: true, isFoundOut: true }]

/** `diseq restore`, and `diseq signing resume --now` at once. */
const restored = (node: number): Fault[] => [
  { ...rollback, node, withRecord: false },
  { kind: 'lost-record', node, atMs: restoreMs + 1, withDatabase: false, isDecided: true, forMs: 200 },
]

/** The last node is a follower. All nodes prune, and so many blocks follow the backup that the first ones are gone. A
 *  client writes to the first validator `writeMs` after the restore. */
function network(powers: readonly number[], changes: Script, writeMs = 4_000): Script {
  const follower = powers.length
  const later = Array.from({ length: 105 }, (_, at) => sent(1_000 + 70 * at, follower))
  return {
    powers,
    observers: 1,
    genesisRules: { protocol: 4, eraBlocks: 6 },
    eraNodes: [...powers.keys(), follower],
    submissions: [sent(200, 0), ...later, sent(restoreMs + writeMs, 0)],
    healMs: 30_000,
    ...changes,
  }
}

const cases: Record<string, Script> = {
  'the only validator': network([1], { faults: restored(0) }),
  'the only validator, whose follower connects ten seconds after the start': network(
    [1],
    { faults: [...restored(0), crash(1, restoreMs - 100, 10_500)] },
    18_000,
  ),
  'a validator that is a quorum by itself, beside another that is as far behind': network([7, 1], {
    faults: [0, 1].flatMap(restored),
  }),
  'both validators of a network that tolerates no faults': network([1, 1], {
    faults: [0, 1].flatMap(restored),
  }),
  'all four validators': network([1, 1, 1, 1], { faults: [0, 1, 2, 3].flatMap(restored) }),
  'the only validator, whose power has changed since the backup': network([1], {
    plannedChanges: [{ atMs: 1_200, powers: [2] }],
    faults: restored(0),
  }),
  'the only validator, with a remote signer': network([1], { signers: [0], faults: restored(0) }),
  'the only validator, from a snapshot and without a recovery': network([1], {
    faults: snapshot(0),
    operators: { mayDecide: true },
  }),
}

for (const [name, script] of Object.entries(cases))
  test(`a pruning follower brings restored validators up to date: ${name}`, async () => {
    const { marks } = await passes(script)
    assert.ok(marks['a pruned block was asked for'] && marks['a node joined at an era'])
  })

for (const [name, faults] of Object.entries({ backup: restored(0), snapshot: snapshot(0) }))
  test(`an archive validator signs nothing while its follower has pruned the blocks since the ${name}`, async () => {
    const script = scripted(network([1], { faults, eraNodes: [1], settleMs: 90_000 }))
    const { violation } = await run(script)
    assert.equal(violation?.check, 'liveness', violation?.text)
    assert.match(violation.text, /heights 1 \d{3}\)/)
  })

for (const [name, script] of Object.entries<Script>({
  backup: { faults: restored(0) },
  'backup, with a remote signer': { faults: restored(0), signers: [0] },
  snapshot: { faults: snapshot(0) },
}))
  test(`a validator that has seen the proof of a later block signs nothing after a restart without that peer: ${name}`, async () => {
    const faults = [
      ...(script.faults ?? []),
      crash(1, restoreMs + 5_000, 60_000),
      crash(0, restoreMs + 6_000, 400, { losesPower: true }),
    ]
    const changes = { ...script, faults, eraNodes: [1], healMs: 80_000, settleMs: 10_000 }
    const { violation } = await run(scripted(network([1], changes, 8_000)))
    assert.equal(violation?.check, 'liveness', violation?.text)
    assert.match(violation.text, /heights 1 \d{3}\)/)
  })
