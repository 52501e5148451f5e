import assert from 'node:assert/strict'
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { genesisToJson, setOfGenesis } from '../../../../src/core/codec/index.ts'
import { makeGenesis, readGenesisText, validatorIndexOf } from '../../../../src/state/home/genesis.ts'
import { homePaths, makeHome, readIdentity } from '../../../../src/state/home/home.ts'
import { exposedKeyFiles } from '../../../../src/state/home/privacy.ts'
import { type NodeKeys, randomKeys, readKeys, writeKeys } from '../../../../src/state/home/keys.ts'
import { checkValidatorRecord, validatorRecordOf } from '../../../../src/state/home/validator-record.ts'
import { genesisParameters } from '../../../../src/state/membership/parameters.ts'
import { tempDir } from '../../../support/scope.ts'

const scratch = tempDir()
let folders = 0
const newHome = () => join(scratch, `home${folders++}`)

const time = 1_700_000_000_000
const recordFile = (keys: NodeKeys, name: string) => ({
  source: `${name}.json`,
  text: JSON.stringify(validatorRecordOf(keys, { name, power: 1 })),
})
/** A record with some fields replaced. */
const changed = (keys: NodeKeys, fields: object) =>
  JSON.stringify({ ...validatorRecordOf(keys, { name: 'a', power: 1 }), ...fields })

test('keys that were written are read back, from files that only their owner may read', () => {
  for (const hasOwnVrfSecret of [false, true]) {
    const home = newHome()
    const keys = randomKeys({ hasOwnVrfSecret })
    writeKeys(home, keys)
    assert.deepEqual(readKeys(home), keys)
    const paths = homePaths(home)
    assert.equal(existsSync(paths.vrfSeed), hasOwnVrfSecret)
    assert.equal(statSync(paths.votingSeed).mode & 0o777, 0o600)
    assert.equal(statSync(paths.nodeSeed).mode & 0o777, 0o600)
    assert.equal(statSync(paths.keys).mode & 0o777, 0o700)
    assert.deepEqual(exposedKeyFiles(home), [])
  }
})

test('keys are never overwritten', () => {
  const home = newHome()
  writeKeys(home, randomKeys())
  const before = readFileSync(homePaths(home).votingSeed, 'utf8')
  assert.throws(() => writeKeys(home, randomKeys()), { code: 'exists' })
  assert.equal(readFileSync(homePaths(home).votingSeed, 'utf8'), before)
})

test('a missing or damaged key file is named', () => {
  const home = newHome()
  assert.throws(() => readKeys(home), { code: 'missing' })
  writeKeys(home, randomKeys())
  const { nodeSeed } = homePaths(home)
  writeFileSync(nodeSeed, 'xy'.repeat(32))
  assert.throws(() => readKeys(home), { code: 'wrong-keys', message: new RegExp(`^${nodeSeed}: `) })
})

test('keys and records are read as people save them', () => {
  const home = newHome()
  const keys = randomKeys()
  writeKeys(home, keys)
  const { votingSeed, nodeSeed } = homePaths(home)
  const digits = readFileSync(votingSeed, 'utf8').trim()
  writeFileSync(votingSeed, Buffer.from(`\ufeff0X${digits.toUpperCase()} \r\n`, 'utf16le'))
  writeFileSync(nodeSeed, `\ufeff${readFileSync(nodeSeed, 'utf8')}`)
  assert.deepEqual(readKeys(home), keys)

  const record = validatorRecordOf(keys, { name: 'a', power: 1 })
  const typed = JSON.stringify({ ...record, votingKey: `0x${record.votingKey.toUpperCase()}` })
  assert.equal(checkValidatorRecord(typed, 'a.json').votingKey, record.votingKey)
  const named = JSON.stringify(validatorRecordOf(keys, { name: 'Zoë', power: 1 }))
  assert.equal(checkValidatorRecord(named.normalize('NFD'), 'a.json').name, 'Zoë')
})

test('a record proves its keys', () => {
  const keys = randomKeys({ hasOwnVrfSecret: true })
  const record = validatorRecordOf(keys, { name: 'alice', power: 7 })
  const { proofs, ...validator } = record
  assert.equal(Object.keys(proofs).length, 3)
  assert.deepEqual(checkValidatorRecord(JSON.stringify(record), 'a.json'), validator)
})

test('a record that was changed, or names a key of somebody else, is refused', () => {
  const keys = randomKeys()
  const other = validatorRecordOf(randomKeys(), { name: 'b', power: 1 })
  const refused = (fields: object, message: RegExp) =>
    assert.throws(() => checkValidatorRecord(changed(keys, fields), 'a.json'), {
      code: 'wrong-record',
      message,
    })
  refused({ power: 2 }, /^a\.json: proofs\.votingKey is invalid/)
  refused({ name: 'c' }, /proofs\.votingKey is invalid/)
  refused({ votingKey: other.votingKey }, /proofs\.votingKey is invalid/)
  refused({ nodeKey: other.nodeKey }, /peerId: does not match nodeKey/)
  refused({ nodeKey: other.nodeKey, peerId: other.peerId }, /proofs\./)
  refused({ vrfKey: other.vrfKey }, /proofs\./)
  refused({ votingKey: '00'.repeat(32) }, /votingKey: not a valid key/)
  refused({ vrfKey: `01${'00'.repeat(31)}` }, /vrfKey: not a valid key/)
})

test('each of the three proofs is needed', () => {
  const keys = randomKeys()
  const { proofs } = validatorRecordOf(keys, { name: 'a', power: 1 })
  const other = validatorRecordOf(randomKeys(), { name: 'a', power: 1 }).proofs
  for (const key of ['votingKey', 'nodeKey', 'vrfKey'] as const) {
    const text = changed(keys, { proofs: { ...proofs, [key]: other[key] } })
    assert.throws(() => checkValidatorRecord(text, 'a'), new RegExp(`proofs\\.${key} is invalid`))
  }
})

test('a record of another form is refused by the name of the field', () => {
  const keys = randomKeys()
  const refused = (text: string, message: RegExp) =>
    assert.throws(() => checkValidatorRecord(text, 'a.json'), { message })
  refused('{', /^a\.json: invalid JSON/)
  refused('[]', /expected an object/)
  refused(changed(keys, { extra: 1 }), /unknown field extra/)
  refused(changed(keys, { proofs: {} }), /proofs: votingKey is missing/)
  refused(changed(keys, { power: 0 }), /power: expected an integer from 1/)
  refused(changed(keys, { power: 4_294_967_296 }), /power: expected an integer from 1/)
  refused(changed(keys, { name: 'x'.repeat(65) }), /name: expected a string of at most 64 bytes/)
  refused(changed(keys, { votingKey: 'AX'.repeat(32) }), /votingKey: expected 64 hex digits/)
})

test('the last power and name that fit are taken', () => {
  const keys = randomKeys()
  const record = validatorRecordOf(keys, { name: 'x'.repeat(64), power: 4_294_967_295 })
  assert.equal(checkValidatorRecord(JSON.stringify(record), 'a').power, 4_294_967_295)
  assert.throws(() => validatorRecordOf(keys, { name: 'x'.repeat(65), power: 1 }), { code: 'wrong-record' })
})

test('a key that votes and is the node as well is refused', () => {
  const keys = randomKeys()
  const text = JSON.stringify(
    validatorRecordOf({ ...keys, nodeSeed: keys.votingSeed }, { name: 'a', power: 1 }),
  )
  assert.throws(() => checkValidatorRecord(text, 'a'), /the same key/)
})

test('a genesis has the validators of the records in their order', () => {
  const all = [randomKeys(), randomKeys(), randomKeys()]
  const records = all.map((keys, index) => recordFile(keys, `v${index}`))
  const genesis = makeGenesis({ chainId: 'test', records, time })
  assert.deepEqual(
    genesis.validators.map(({ name }) => name),
    ['v0', 'v1', 'v2'],
  )
  for (const [index, keys] of all.entries()) assert.equal(validatorIndexOf(genesis, keys), index)
  assert.equal(validatorIndexOf(genesis, randomKeys()), undefined)
})

test('a validator that is there twice, or shares one key with another, is refused with both files', () => {
  const keys = randomKeys()
  const twice = [recordFile(keys, 'a'), recordFile(keys, 'b')]
  assert.throws(() => makeGenesis({ chainId: 'test', records: twice, time }), {
    code: 'wrong-record',
    message: 'b.json: has the same votingKey as a.json; each validator must have its own',
  })
  const sameNode = [recordFile(keys, 'a'), recordFile({ ...randomKeys(), nodeSeed: keys.nodeSeed }, 'b')]
  assert.throws(() => makeGenesis({ chainId: 'test', records: sameNode, time }), /same nodeKey as a\.json/)
  const sameVrf = [recordFile(keys, 'a'), recordFile({ ...randomKeys(), vrfSeed: keys.vrfSeed }, 'b')]
  assert.throws(() => makeGenesis({ chainId: 'test', records: sameVrf, time }), /same vrfKey as a\.json/)
})

test('a genesis that breaks a rule is refused with the field', () => {
  const records = [recordFile(randomKeys(), 'a')]
  assert.throws(() => makeGenesis({ chainId: 'Test', records, time }), {
    code: 'wrong-genesis',
    message: /chainId/,
  })
  assert.throws(() => makeGenesis({ chainId: 'test', records: [], time }), /validators/)
  assert.throws(() => readGenesisText('{}', 'g.json'), { code: 'wrong-genesis', message: /^g\.json: / })
})

test('only the synchronous model has a delay, of a second unless another is given', () => {
  const options = { chainId: 'test', records: [recordFile(randomKeys(), 'a')], time }
  assert.equal('deltaMs' in makeGenesis({ ...options, faultModel: 'crash' }), false)
  assert.throws(() => makeGenesis({ ...options, faultModel: 'crash', deltaMs: 1_000 }), {
    code: 'wrong-genesis',
    message: /applies only to the synchronous fault model, not crash/,
  })
  const synchronous = (deltaMs?: number) =>
    makeGenesis({ ...options, faultModel: 'synchronous', ...(deltaMs && { deltaMs }) })
  assert.equal(synchronous().deltaMs, 1_000)
  assert.equal(synchronous(250).deltaMs, 250)
  assert.throws(() => synchronous(249), /deltaMs: expected an integer from 250 to 60000/)
})

test('a home has its keys, its genesis and a config, and tells whether it is a validator', () => {
  const [home, follower] = [newHome(), newHome()]
  const keys = randomKeys()
  const genesis = makeGenesis({ chainId: 'test', records: [recordFile(keys, 'a')], time })
  writeKeys(home, keys)
  assert.equal(makeHome({ home, genesis, config: {} }).validatorIndex, 0)
  assert.deepEqual(readIdentity(home), { genesis, keys, validatorIndex: 0 })
  makeHome({ home: follower, genesis, config: { bootstrap: [] } })
  assert.equal(readIdentity(follower).validatorIndex, undefined)
})

test('a home is not made over another', () => {
  const home = newHome()
  const genesis = makeGenesis({ chainId: 'test', records: [recordFile(randomKeys(), 'a')], time })
  makeHome({ home, genesis, config: {} })
  assert.throws(() => makeHome({ home, genesis, config: {} }), { code: 'exists' })
})

test('a home whose keys are only some of a validator is refused', () => {
  const keys = randomKeys()
  const genesis = makeGenesis({ chainId: 'test', records: [recordFile(keys, 'a')], time })
  const wrong = { ...randomKeys(), votingSeed: keys.votingSeed }
  assert.throws(() => validatorIndexOf(genesis, wrong), {
    code: 'wrong-keys',
    message: /the vrfKey of validator 0 in the genesis file does not match/,
  })
})

test('a new genesis has protocol 3, and can set eras and limits', () => {
  const options = { chainId: 'test', records: [recordFile(randomKeys(), 'a')], time }
  const withSet = (...wanted: [string, number][]) =>
    makeGenesis({ ...options, ...genesisParameters(wanted.map(([name, value]) => ({ name, value }))) })
  const rulesOf = (genesis) => {
    const { protocol, firstEra, limits } = setOfGenesis(readGenesisText(genesisToJson(genesis), 'g.json'))
    return [protocol, firstEra, limits.maxBlockBytes]
  }
  const all = [
    withSet(),
    withSet(['protocol', 1]),
    withSet(['erablocks', 8_192]),
    withSet(['maxBlockBytes', 1e6]),
  ]
  assert.deepEqual(all.map(rulesOf), [
    [3, 0, 2 ** 21],
    [1, 0, 2 ** 21],
    [3, 8_193, 2 ** 21],
    [3, 0, 1e6],
  ])
  assert.equal(new Set(all.map(({ hash }) => hash)).size, 4)
  assert.equal(withSet(['protocol', 4]).protocol, 4)
  assert.doesNotMatch(genesisToJson(all[1]), /protocol/)
  for (const protocol of [0, 2, 5]) assert.throws(() => withSet(['protocol', protocol]), /protocol: /)
  assert.throws(() => withSet(['protocol', 1], ['eraBlocks', 8_192]), /eraBlocks: /)
  assert.throws(() => withSet(['eraBlocks', 8_191]), /eraBlocks: .*8192/)
  assert.throws(() => withSet(['maxBlockBytes', 1_000]), /maxBlockBytes: /)
  assert.throws(() => makeGenesis({ ...options, faultModel: 'synchronous', eraBlocks: 8_192 }), /has no eras/)
  const newer = genesisToJson({ ...all[0], protocol: 5 })
  assert.throws(() => readGenesisText(newer, 'g.json'), /protocol 5.*release/)
})
