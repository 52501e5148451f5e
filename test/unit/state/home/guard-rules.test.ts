// Checks every combination of the guards' sources against the table in the manual.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import {
  guardOptions,
  lackingGuards,
  mayInheritPermissioning,
} from '../../../../src/state/home/guard-rules.ts'

const page = readFileSync(new URL('../../../../docs/reference/access.md', import.meta.url), 'utf8')
const rows = [...page.split('## Kept guards')[1].matchAll(/^\| `(\w+)` \| (.+) \| (.+) \|$/gm)]
const keys = rows.map(([, key]) => key)

/** Each option is unset, or has one of its values. */
function combinations(choices) {
  return choices.reduce(
    (all, [key, values]) =>
      all.flatMap((each) => [each, ...values.map((value) => ({ ...each, [key]: value }))]),
    [{}],
  )
}

function* cases() {
  const path = ['accountsFile', ['/etc/accounts.yaml']]
  const flags = ['isClosedChain', 'hasAccounts', 'isRestored'].map((name) => [name, [true]])
  for (const chosen of combinations([...keys.map((key) => [key, ['on', 'off']]), path]))
    for (const kept of combinations([...keys.map((key) => [key, ['on']]), path]))
      for (const facts of combinations(flags)) yield { chosen, kept, ...facts }
}

test('a node inherits permissioning unless an option decides it, or opens the node', () => {
  const inherits = (chosen) =>
    mayInheritPermissioning({ chosen, config: guardOptions({ chosen, kept: {} }, false) })
  for (const chosen of [{}, { keepGuards: 'on' }, { requireAccounts: 'off' }]) assert.ok(inherits(chosen))
  for (const key of ['permissioned', 'closed', 'keepGuards']) assert.ok(!inherits({ [key]: 'off' }), key)
})

test('a node has and adopts the guards that the table in the manual says', () => {
  assert.deepEqual(keys, ['closed', 'permissioned', 'requireAccounts', 'keepGuards'])
  for (const each of cases()) {
    const { chosen, kept, isClosedChain = false } = each
    const config = guardOptions(each, isClosedChain)
    const conditions = {
      'the chain id ends in `--closed`': isClosedChain,
      '`closed` is on': config.closed === 'on',
      '`accountsFile` names another path': 'accountsFile' in { ...kept, ...chosen },
      'every node': true,
      'a node with `keepGuards`': config.keepGuards === 'on',
      'a restored validator': each.isRestored === true,
      none: false,
    }
    const holds = (cell) => cell.split(', or ').some((text) => conditions[text] ?? assert.fail(text))
    const lacking = lackingGuards({ ...each, config }, each)
    for (const [, key, implied, adopters] of rows) {
      const value = chosen[key] ?? kept[key] ?? (holds(implied) ? 'on' : 'off')
      const has = key === 'requireAccounts' ? each.hasAccounts : value === 'on'
      const adopts = holds(adopters) && !has && !(key in chosen || key in kept) && chosen.keepGuards !== 'off'
      if (config[key] !== value || lacking.includes(key) !== adopts)
        assert.fail(`${key}: ${JSON.stringify(each)}`)
    }
  }
})
