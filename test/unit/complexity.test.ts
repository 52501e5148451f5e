// The lint limits each function's cognitive complexity, except in the files that biome.json exempts.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { root, toolPath } from '../../scripts/paths.mjs'

const rule = 'noExcessiveCognitiveComplexity'
/** Lower the number when you remove a file from the list. */
const exemptFilesMax = 17

interface Section {
  readonly includes: readonly string[]
  readonly linter: {
    readonly rules: { readonly complexity?: Record<string, unknown> }
  }
}

const config: Section & { readonly overrides: readonly Section[] } = JSON.parse(
  readFileSync(join(root, 'biome.json'), 'utf8'),
)
const exempt = config.overrides
  .filter((each) => settingOf(each) !== undefined)
  .flatMap((each) => each.includes)

test('the limit is 25, and the list of exempt files only shrinks', () => {
  assert.deepEqual(settingOf(config), { level: 'error', options: { maxAllowedComplexity: 25 } })
  assert.equal(exempt.length, exemptFilesMax)
})

test('each exempt file has exactly one function above the limit', () => {
  // `--only` also runs a rule that the configuration turns off, but then with Biome's lower default limit.
  const biome = toolPath('@biomejs', 'biome', 'bin', 'biome')
  const args = ['lint', `--only=complexity/${rule}`, '--max-diagnostics=none', '--reporter=github', ...exempt]
  const { stdout } = spawnSync(process.execPath, [biome, ...args], { cwd: root, encoding: 'utf8' })
  const found = [...stdout.matchAll(/file=(.+?),line=.*complexity of (\d+)/g)]
    .filter(([, , complexity]) => Number(complexity) > 25)
    .map(([, path = '']) => exempt.find((file) => path.replaceAll('\\', '/').endsWith(file)))
  assert.deepEqual(found.sort(), exempt.toSorted())
})

function settingOf({ linter }: Section): unknown {
  return linter.rules.complexity?.[rule]
}
