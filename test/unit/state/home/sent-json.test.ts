import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { genesisToJson, makeGenesis, readGenesisFile } from '../../../../src/state/home/genesis.ts'
import { randomKeys } from '../../../../src/state/home/keys.ts'
import { readSentFile, wrongKindOf } from '../../../../src/state/home/sent-json.ts'
import { originalJson } from '../../../../src/util/json.ts'
import { checkValidatorRecord, validatorRecordOf } from '../../../../src/state/home/validator-record.ts'
import { tempDir } from '../../../support/scope.ts'

const scratch = tempDir()

const record = validatorRecordOf(randomKeys(), { name: 'Zoë of the northern office', power: 3 })
const text = `${JSON.stringify(record, null, 2)}\n`
const genesis = makeGenesis({ chainId: 'test', records: [{ source: 'a', text }], time: 1_700_000_000_000 })
const genesisText = genesisToJson(genesis)

/** Breaks lines where they are full, within keys too, as some mail programs do. */
const hardWrapped = (whole: string) => whole.replace(/.{72}/g, '$&\n')

const asSent: Readonly<Record<string, (whole: string) => string>> = {
  'in a Markdown fence': (whole) => `\`\`\`json\n${whole}\`\`\`\n`,
  'between a greeting and a name': (whole) => `Hi all,\nmy record:\n\n${whole}\nBest\nZoë\n`,
  'in a reply': (whole) => whole.replace(/^/gm, '> '),
  'with curly quotation marks': (whole) => whole.replace(/"([^"]*)"/g, '“$1”'),
  'with no-break blanks': (whole) => whole.replaceAll('  ', '\u00a0\u00a0'),
  'with wrapped lines': hardWrapped,
  'wrapped at a blank of a name': (whole) => whole.replace('northern office', 'northern\n  office'),
  'wrapped in a reply': (whole) => hardWrapped(whole).replace(/^/gm, '> '),
}

for (const [how, send] of Object.entries(asSent)) {
  test(`a record and a genesis ${how} are read as they were`, () => {
    const { proofs, ...validator } = record
    assert.deepEqual(checkValidatorRecord(originalJson(send(text)), 'a.json'), validator)
    const path = join(scratch, 'genesis.json')
    writeFileSync(path, send(genesisText))
    assert.equal(readGenesisFile(path).hash, genesis.hash)
  })
}

test('valid JSON and text without any JSON stay as they are', () => {
  for (const same of ['{"name":"“a”\u00a0> b"}', 'nothing', '{"a":1}{"a":2}', '']) {
    assert.equal(originalJson(same), same)
  }
})

test('a file of another kind is named, and the command that prints the right one', () => {
  const path = join(scratch, 'file.json')
  writeFileSync(path, text)
  assert.throws(() => readSentFile(path, 'genesis'), {
    code: 'wrong-file',
    message: `${path}: this is a validator record; expected a genesis file from "diseq genesis"`,
  })
  assert.match(
    wrongKindOf(genesisText, 'validator-record') ?? '',
    /^this is a genesis file; .* "diseq keys"$/,
  )
  assert.match(wrongKindOf('{"type":"diseq/1/receipt"}', 'genesis') ?? '', /^this is a proof/)
  assert.match(
    wrongKindOf(`${'0a'.repeat(32)}\n`, 'validator-record') ?? '',
    /^this is a secret key; .* generate new/,
  )
  assert.match(wrongKindOf(' \n', 'proof') ?? '', /^the file is empty/)
  for (const right of [genesisText, '{', '{"validators":[]}'])
    assert.equal(wrongKindOf(right, 'genesis'), undefined)
})
