// Rules that the plan of a hostile run keeps for every seed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { areLinked, type Deployment, nodesIn, plainDeployment, sentriesOf } from '../../hostile/deployment.ts'
import {
  type Fault,
  faultKindsOf,
  type Manifest,
  makeManifest,
  nodesOf,
  roundsInTime,
} from '../../hostile/manifest.ts'

const seeds = Array.from({ length: 200 }, (_, seed) => seed)
const manifests = seeds.map((seed) => makeManifest({ seed, minutes: 4 }))

const drawFaults = ({ rounds }: Manifest): readonly Fault[] => rounds.flatMap(({ faults }) => faults)

test('one seed gives one plan, and another seed another one', () => {
  const text = (seed: number) => JSON.stringify(makeManifest({ seed, minutes: 4 }).rounds)
  assert.equal(text(7), text(7))
  assert.equal(new Set(seeds.map(text)).size, seeds.length)
})

test('a plan says all of it in JSON', () => {
  for (const manifest of manifests) assert.deepEqual(JSON.parse(JSON.stringify(manifest)), manifest)
})

test('an hour has every kind of fault, many times', () => {
  for (const seed of seeds.slice(0, 10)) {
    const manifest = makeManifest({ seed, minutes: 60 })
    const kinds = drawFaults(manifest).map(({ kind }) => kind)
    assert.deepEqual(new Set(kinds), new Set(faultKindsOf(manifest.deployment)))
    for (const kind of kinds) {
      const count = kinds.filter((other) => other === kind).length
      assert.ok(count >= 10, `seed ${seed}: ${kind} ${count} times`)
    }
  }
})

test('a longer plan is the shorter one and more', () => {
  const [short, long] = [2, 60].map((minutes) => makeManifest({ seed: 3, minutes }).rounds)
  assert.ok(short !== undefined && long !== undefined && long.length > 10 * short.length)
  assert.deepEqual(long[0], short[0])
})

test('a round has at most one fault of a node itself', () => {
  for (const { seed, rounds } of manifests) {
    for (const [at, { faults }] of rounds.entries()) {
      const nodes = faults.flatMap(nodesOf)
      assert.equal(new Set(nodes).size, nodes.length, `seed ${seed}, round ${at}`)
    }
  }
})

test('the witness runs the code under test, not the last release', () => {
  for (const { seed, deployment, witness } of manifests)
    assert.ok(!deployment.released.includes(witness.node), `seed ${seed}`)
})

test('the witness is spared after a third of the real time, however slow the rounds are', () => {
  const manifest = makeManifest({ seed: 0, minutes: 4, deployment: plainDeployment })
  const run = (roundMs: number) => {
    const done: number[] = []
    for (const [at] of roundsInTime(manifest, () => done.length * roundMs)) done.push(at)
    return done
  }
  const first = manifest.witness.sparedFromRound
  assert.deepEqual(run(0), [...manifest.rounds.keys()])
  assert.deepEqual(run(70_000), [0, 1, first, first + 1])
})

test('the process of the witness lives on in the last two thirds, and its database is never damaged', () => {
  const ending = ['kill', 'restart', 'rolling-restart', 'full-disk', 'corrupt-database']
  let earlyEnds = 0
  for (const manifest of manifests) {
    const { witness, rounds } = manifest
    const ends = (fault: Fault) => ending.includes(fault.kind) && nodesOf(fault).includes(witness.node)
    const spared = rounds.slice(witness.sparedFromRound)
    assert.ok(spared.length > rounds.length / 3 && witness.sparedFromRound > 0, `seed ${manifest.seed}`)
    assert.ok(!spared.some(({ faults }) => faults.some(ends)), `seed ${manifest.seed}`)
    const damaged = drawFaults(manifest).filter(
      ({ kind }) => kind === 'corrupt-database' || kind === 'full-disk',
    )
    assert.ok(damaged.every((fault) => !nodesOf(fault).includes(witness.node)))
    if (drawFaults(manifest).some(ends)) earlyEnds += 1
  }
  assert.ok(earlyEnds > 0, 'nobody ever ended a witness, before the last two thirds either')
})

test('disks are filled and clocks set only of the nodes that have one for it', () => {
  for (const manifest of manifests) {
    for (const fault of drawFaults(manifest)) {
      if (fault.kind === 'full-disk') assert.deepEqual(fault.nodes, [manifest.smallDisk.node])
      if (fault.kind === 'clock') assert.deepEqual(fault.nodes, [manifest.ownClock.node])
    }
  }
})

test('partitions split all nodes into two groups, and links are between nodes that connect', () => {
  for (const manifest of manifests) {
    const { deployment } = manifest
    for (const fault of drawFaults(manifest)) {
      if (fault.kind === 'partition') {
        assert.equal(fault.groups.length, 2)
        assert.deepEqual(fault.groups.flat().sort(), nodesIn(deployment))
        assert.ok(fault.groups.every(({ length }) => length > 0))
      }
      if ('links' in fault) {
        assert.ok(fault.links.length > 0)
        assert.ok(fault.links.every(({ from, to }) => areLinked(deployment, from, to)))
      }
    }
  }
})

test('every option of a deployment is drawn, and a closed one by name most often', () => {
  const share = (has: (deployment: Deployment) => boolean) =>
    manifests.filter(({ deployment }) => has(deployment)).length / manifests.length
  assert.ok(share(({ isClosed, isByName }) => isClosed && isByName) > 0.5)
  for (const [option, plain] of Object.entries(plainDeployment)) {
    if (option === 'validators' || option === 'cuts') continue
    const unusual = share((deployment) => String(deployment[option as keyof Deployment]) !== String(plain))
    assert.ok(unusual > 0.1 && unusual < 0.9, `${option}: ${unusual}`)
  }
  const cuts = manifests.flatMap(drawFaults).flatMap((fault) => ('cut' in fault ? [fault.cut] : []))
  assert.deepEqual(new Set(cuts), new Set(['silent', 'reset', 'black-hole']))
})

test('the last release runs as a public validator, a hidden one and a sentry', () => {
  const roles = manifests.flatMap(({ deployment }) =>
    deployment.released.map((node) => {
      assert.notEqual(node, deployment.remoteSigner)
      if (node >= deployment.validators) return 'sentry'
      return sentriesOf(deployment, node) === undefined ? 'public' : 'hidden'
    }),
  )
  assert.deepEqual(new Set(roles), new Set(['public', 'hidden', 'sentry']))
})
