// An adversary with the keys of all former validators, against nodes and verifiers whose anchor is a block after which
// those keys are no quorum. The gate runs fixed seeds, in which the adversary kills its mutants.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { ClientError } from '../../../src/client/index.ts'
import { decodeHeader, eraBlocksBounds } from '../../../src/core/codec/index.ts'
import { sha256Hex } from '../../../src/core/crypto/native/index.ts'
import { LightClient, type LightClientOptions } from '../../../src/client/consumer/index.ts'
import { type CheckpointJson, trustCheckpoint, verifyProof } from '../../../src/proofs/index.ts'
import { run } from '../../../src/simulation/index.ts'
import { applyPatch, type Patch } from '../../mutants/patch.ts'
import { longRangeAttack } from '../../simulation/scripted.ts'
import { isLong } from '../../support/extent.ts'
import {
  carrying,
  drawExtension,
  drawMaterial,
  type Forgeries,
  fetchOf,
  forgeriesOf,
  forkOf,
  type Material,
  namespace,
  proofsOf,
  upTo,
} from '../../support/forged-proofs.ts'
import { assertProven, there } from '../../support/proven-chain.ts'
import { lacksPython, pythonVerifier } from '../../support/python.ts'
import { testSeed } from '../../support/seed.ts'

/** The soak run adds new seeds to those of the gate. */
function seeds(...fixed: number[]): number[] {
  return [...fixed, ...Array.from({ length: isLong ? 5 * fixed.length : 0 }, (_, at) => testSeed + at)]
}

test('former validators fool no node whose anchor is after their time', async () => {
  for (const seed of seeds(15, 17, 4, 3, 14, 6, 10)) {
    const { violation } = await run(longRangeAttack(seed))
    assert.equal(violation, undefined, `seed ${seed}: ${violation?.text}`)
  }
})

test('the attack does not wait for the first era of a chain that has enabled long ones', async () => {
  const plannedChanges = [{ atMs: 100, powers: [1, 1], protocol: 2, eraBlocks: eraBlocksBounds[0] }]
  const lines: string[] = []
  const scenario = { ...longRangeAttack(4), plannedChanges, longRangeVictims: 1 }
  const { violation } = await run(scenario, { trace: (line) => lines.push(line) })
  assert.equal(violation, undefined, violation?.text)
  const tip = /former quorums end at block \d+ of (\d+)/.exec(lines.join('\n'))?.[1]
  assert.ok(Number(tip) < 1_000, `the attacked chain has ${tip} blocks`)
})

async function* worlds(): AsyncGenerator<Forgeries> {
  for (const seed of seeds(1, 2)) yield await forgeriesOf(seed)
}

function trustAt({ trust }: Forgeries, checkpoint: unknown) {
  const verdict = trustCheckpoint({ trust, checkpoint })
  assertProven(verdict)
  return verdict.trust
}

/** Heights of the forged headers in a proof, apart from those of the links that it carries. */
function forgedIn({ isReal }: Forgeries, proof: object): number[] {
  const { header, headers = [], first, second, links = [] } = proof as Record<string, never>
  return [header, ...headers, ...[first, second, ...links].map((part) => part?.header)].flatMap((text) => {
    const bytes = Buffer.from(text ?? '', 'base64')
    const decoded = decodeHeader(bytes)
    return decoded.ok && !isReal(decoded.value.height, sha256Hex(bytes)) ? decoded.value.height : []
  })
}

/** Proofs of every kind that contain a forged header, each with a checkpoint. */
function forgedProofs(world: Forgeries, count: number): { anchor: CheckpointJson; proof: object }[] {
  const { random, honest } = world
  return Array.from({ length: count }, () => {
    const [anchor, material] = [world.drawAnchor(), drawMaterial(world)]
    const from = random.pick([anchor.height, anchor.height + 1, anchor.from, world.drawHeight()])
    const blocks = random.pick([1, 1, 2, 5])
    return Object.values({ ...proofsOf(material, from, blocks), fork: forkOf(honest, material, from) })
      .filter((proof) => proof !== undefined && forgedIn(world, proof).length > 0)
      .map((proof) => (random.chance(0.5) ? proof : carrying(proof, drawMaterial(world), from + blocks - 1)))
      .map((proof) => ({ anchor, proof }))
  }).flat()
}

test('the verifier accepts no forged proof under a checkpoint', async () => {
  for await (const world of worlds())
    for (const { anchor, proof } of forgedProofs(world, 100)) {
      const what = `${proof.type} of blocks ${forgedIn(world, proof)}, checkpoint ${anchor.height}`
      assert.ok(!verifyProof({ trust: trustAt(world, anchor), proof }).ok, `seed ${world.seed}: ${what}`)
    }
})

/** Follows the nodes until they have nothing new. */
async function follow(light: LightClient, { random, isReal }: Forgeries, what: string): Promise<void> {
  for (let idleCount = 0; idleCount < 3;) {
    const next = random.chance(0.5) ? light.nextHeaders() : light.nextBlocks(namespace)
    const blocks = await next.catch((error) =>
      error instanceof ClientError ? [] : assert.fail(`${what}: ${error}`),
    )
    for (const { id, header } of blocks)
      assert.ok(isReal(header.height, id), `${what}: forged block ${header.height}`)
    idleCount = blocks.length === 0 ? idleCount + 1 : 0
    await light.crossCheck().catch((error) => assert.fail(`${what}: ${error}`))
  }
}

type Start = (
  world: Forgeries,
  from: { light: LightClient; anchor: CheckpointJson },
) => Partial<LightClientOptions> | undefined

const starts: Record<string, Start> = {
  'has followed the chain': () => undefined,
  'resumes from its tip': (_, { light }) => ({ checkpoint: JSON.parse(JSON.stringify(light.tip)) }),
  'resumes from a tip of release 0.2.0': (_, { light }) => ({
    checkpoint: { ...light.tip, nextValidatorsHash: undefined },
  }),
  'resumes from its checkpoint': (world, { light }) => ({ trust: trustAt(world, light.checkpoint) }),
  'starts from a checkpoint': (world, { anchor }) => ({ trust: trustAt(world, anchor) }),
}

test('a light client follows no forged history', async (t) => {
  for (const [name, start] of Object.entries(starts))
    await t.test(`if it ${name}`, async () => {
      for await (const world of worlds())
        for (let trial = 0; trial < 3; trial++) {
          const { random, honest, trust } = world
          const anchor = world.drawAnchor()
          const what = `seed ${world.seed}, anchor ${anchor.height}`
          let [first, second]: (() => Material)[] = Array(2).fill(() => upTo(honest, anchor.height))
          const fetch = fetchOf({ 'http://a.invalid': () => first(), 'http://b.invalid': () => second() })
          const options = {
            trust,
            fetch,
            nodes: ['http://a.invalid', 'http://b.invalid'],
            pageBlocks: random.pick([3, 200]),
          }
          let light = new LightClient(options)
          await follow(light, world, what)
          const resumed = start(world, { light, anchor })
          if (resumed !== undefined) light = new LightClient({ ...options, ...resumed })
          for (let offers = 0; offers < 3; offers++) {
            const material = offers === 0 ? drawExtension(world, anchor.height) : drawMaterial(world)
            first = second = () => (random.chance(0.8) ? material : drawMaterial(world))
            await follow(light, world, what)
          }
          second = () => honest
          await follow(light, world, what)
          assert.equal(light.tip.height, honest.blocks.length, `${what}: it does not catch up`)
        }
    })
})

/** Runs the Python verifier's command line many times in one process. An argument in a list is a file's content. */
function python(commands: readonly (string | readonly unknown[])[][]): { ok: boolean; output: string }[] {
  const driver = `
import contextlib, io, json, sys, tempfile
source, commands = json.load(sys.stdin)
module = {'__name__': 'diseq_verify'}
exec(source, module)
for command in commands:
    with tempfile.TemporaryDirectory() as folder:
        for at, lines in enumerate(command):
            if isinstance(lines, list):
                command[at] = '%s/%d' % (folder, at)
                with open(command[at], 'w') as file:
                    file.write('\\n'.join(map(json.dumps, lines)))
        output = io.TextIOWrapper(io.BytesIO(), write_through=True)
        with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            code = module['main'](command)
    print(json.dumps({'ok': code == 0, 'output': output.buffer.getvalue().decode()}))`
  // The loader of mutants patches only modules.
  const patches: Patch[] = JSON.parse(process.env.TEST_PATCHES ?? '[]')
  const source = patches
    .filter(({ file }) => file.endsWith('.py'))
    .reduce(applyPatch, readFileSync(pythonVerifier, 'utf8'))
  const input = JSON.stringify([source, commands])
  const lines = execFileSync('python3', ['-B', '-c', driver], { input, encoding: 'utf8' })
  return lines
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line))
}

test('the Python verifier accepts no forged proof under a checkpoint', { skip: lacksPython() }, async () => {
  for await (const world of worlds()) {
    const genesis = [JSON.parse(world.genesisText)]
    const anchor = world.checkpointAt(world.honest.blocks.length - 1)
    const real = { anchor, proof: there(proofsOf(world.honest, anchor.height + 1, 1).headers) }
    const cases = [...forgedProofs(world, 20), real]
    const verdicts = python(cases.map(({ anchor, proof }) => [genesis, '--checkpoint', [anchor], [proof]]))
    assert.ok(verdicts.at(-1)?.ok, verdicts.at(-1)?.output)
    for (const [at, { anchor }] of cases.slice(0, -1).entries())
      assert.ok(
        !there(verdicts[at]).ok,
        `seed ${world.seed}, checkpoint ${anchor.height}: ${verdicts[at]?.output}`,
      )
  }
})

test('an audit with a checkpoint accepts no forged export', { skip: lacksPython() }, async () => {
  for await (const world of worlds()) {
    const { random, honest, all } = world
    const cases = [...all, ...all, ...all.map(() => drawMaterial(world))].map((material) => {
      const [anchor, size] = [world.drawAnchor(), random.pick([7, 1_000])]
      // The block after the last of the former validators is where they can still extend the real chain.
      const { blocks } = random.chance(0.5) ? material : upTo(material, anchor.height + 1)
      const first = random.pick([1, anchor.height])
      const lines = []
      for (let from = first; from <= blocks.length; from += size) {
        const proof = there(proofsOf({ ...material, blocks }, from, size).namespace)
        const links = material === honest || random.chance(0.7) ? material : drawMaterial(world)
        lines.push(
          carrying(
            proof,
            links,
            random.chance(0.5) && material !== honest ? from : Math.min(from + size - 1, blocks.length),
          ),
        )
      }
      return { anchor, first, lines, isHonest: material === honest }
    })
    const common = ['audit', '--namespace', namespace, '--genesis', [JSON.parse(world.genesisText)]]
    const verdicts = python(
      cases.map((each) => [...common, '--checkpoint', [each.anchor], '--from', `${each.first}`, each.lines]),
    )
    for (const [at, { anchor, lines, isHonest }] of cases.entries()) {
      const { ok, output } = there(verdicts[at])
      const forged = lines.flatMap((line) => forgedIn(world, line))
      const what = `seed ${world.seed}, checkpoint ${anchor.height}, forged blocks [${forged}]: ${output.slice(-200)}`
      if (isHonest || forged.length > 0) assert.equal(ok, isHonest, what)
    }
  }
})
