// What the specification assumes: its README names a check for each assumption, and the quorum arithmetic is checked
// here, for every group of validators of small networks.
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { test } from 'node:test'
import { isQuorum, isStrong, powerOf, type Thresholds, thresholdsOf } from '../../src/core/quorum/index.ts'
import { parseSpec, readSpec } from '../../src/simulation/checks/specification.ts'
import type { FaultModel } from '../../src/core/types/index.ts'
import { mutants } from '../mutants/index.ts'

const root = new URL('../../', import.meta.url)

test('the README gives each assumption a check, and a mutant which shows that the check can fail', () => {
  const readme = readFileSync(new URL('spec/README.md', root), 'utf8')
  const section = readme.split(/^## /m).find((text) => text.startsWith('How the assumptions')) ?? ''
  const quoted = (cell: string) => [...cell.matchAll(/`([^`]+)`/g)].map(([, text = '']) => text)
  const rows = section
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .slice(2)
    .map((line) => line.split('|').slice(1, -1).map(quoted))
  const assumed = globSync('spec/*.spec', { cwd: root })
    .flatMap((file) => parseSpec(readSpec(basename(file, '.spec'))).claims)
    .flatMap(({ kind, name }) => (kind === 'assume' ? name : []))
  assert.deepEqual(rows.flatMap(([names = []]) => names).sort(), [...new Set(assumed)].sort())
  for (const [, , files = [], named = []] of rows) {
    assert.ok(files.length > 0 && named.length > 0, `a row names ${files} and ${named}`)
    for (const file of files) assert.ok(existsSync(new URL(file, root)), file)
    for (const name of named)
      assert.ok(
        mutants.some((mutant) => mutant.name === name),
        name,
      )
  }
})

/** Groups of validators are bit sets. */
interface Network {
  readonly everyone: number
  readonly quorums: readonly number[]
  readonly strong: readonly number[]
  /** The groups that the fault model allows to be Byzantine. */
  readonly byzantine: readonly number[]
  readonly toleratesNone: boolean
}

function* networks(model: FaultModel): Generator<Network & { readonly powers: readonly number[] }> {
  const equal = [1, 2, 3, 4, 5, 6, 7].map((count) => Array<number>(count).fill(1))
  for (const powers of [
    ...equal,
    [2, 1],
    [3, 1, 1],
    [2, 2, 1],
    [4, 1, 1, 1],
    [3, 2, 2, 1],
    [5, 4, 3, 2, 1],
  ]) {
    const thresholds = thresholdsOf(powers, model)
    const total = powers.reduce((sum, power) => sum + power)
    const share = model === 'byzantine' ? 3 : 2
    const groups = (holds: (of: Thresholds, power: number) => boolean) =>
      [...Array(2 ** powers.length).keys()].filter((group) =>
        holds(
          thresholds,
          powerOf(
            powers,
            powers.keys().filter((at) => group & (1 << at)),
          ),
        ),
      )
    yield {
      powers,
      everyone: 2 ** powers.length - 1,
      quorums: groups(isQuorum),
      strong: groups(isStrong),
      byzantine: groups((_, power) => (model === 'crash' ? power === 0 : share * power < total)),
      toleratesNone: total <= share,
    }
  }
}

function shareAnHonestOne(groups: readonly number[], { byzantine }: Network): boolean {
  return groups.every((a) => groups.every((b) => byzantine.every((faulty) => (a & b & ~faulty) !== 0)))
}

test('two quorums share an honest validator, and a quorum is everyone where f = 0', () => {
  for (const network of [...networks('byzantine'), ...networks('crash')]) {
    const { powers, quorums, everyone, toleratesNone } = network
    assert.ok(shareAnHonestOne(quorums, network), `${powers}`)
    assert.ok(quorums.includes(everyone) && (!toleratesNone || quorums.length === 1), `${powers}`)
  }
})

test('a synchronous quorum has an honest validator, two strong ones share one, and a strong one is a quorum', () => {
  for (const network of networks('synchronous')) {
    const { powers, quorums, strong, everyone } = network
    assert.ok(
      quorums.every((quorum) => shareAnHonestOne([quorum], network)),
      `${powers}`,
    )
    assert.ok(strong.includes(everyone) && shareAnHonestOne(strong, network), `${powers}`)
    assert.ok(
      strong.every((group) => quorums.includes(group)),
      `${powers}`,
    )
  }
})
