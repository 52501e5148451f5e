import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setOfGenesis } from '../../../../src/core/codec/index.ts'
import { approve, collectSignatures, signReadiness } from '../../../../src/state/membership/collect.ts'
import { refusalOf } from '../../../../src/state/membership/current-set.ts'
import {
  isDamagedFile,
  readRequestFile,
  readSignatureFile,
  requestFileOf,
  requestToJson,
  type SignatureFile,
  signatureToJson,
} from '../../../../src/state/membership/files.ts'
import { checkSetChange } from '../../../../src/core/sequencing/index.ts'
import { blockIdAt, genesisOf, requestFrom, verifyOn, votingSeedOf } from '../../../support/set-changes.ts'

const genesis = genesisOf([1, 1, 1, 1])
const set = setOfGenesis(genesis)
const file = requestFileOf(genesis.hash, requestFrom(set, { 0: 0, 4: 1 }))
const approvals = [1, 2, 3].map((index) => approve(file, index, votingSeedOf(index)))
const word = { validator: 4, time: 5_000, height: 4, blockId: blockIdAt(4) }
const ready = signReadiness(file, word, votingSeedOf(4))

/** As a mail program shows and wraps it. */
const mailed = (text: string) => `Hi,\n\n${text.replace(/.{72}/g, '$&\n').replace(/^/gm, '> ')}\n\nBest\n`

function collect(files: readonly SignatureFile[]) {
  const found = files.map((signature, at) => ({ source: `${at}.json`, file: signature }))
  return collectSignatures({ request: file, found, set, faultModel: 'byzantine' })
}

test('requests and signatures come back from their files, also through a mail', () => {
  for (const send of [(text: string) => text, mailed]) {
    assert.deepEqual(readRequestFile(send(requestToJson(file)), 'change.json'), file)
    for (const signature of [...approvals, ready])
      assert.deepEqual(readSignatureFile(send(signatureToJson(signature)), 'a.json'), signature)
  }
})

test('a reply that quotes the request, or another signature, counts as its own signature', () => {
  const [own = '', other = ''] = approvals.map(signatureToJson)
  const request = requestToJson(file)
  for (const reply of [
    `${own}\n\nAnna wrote:\n${mailed(request)}`,
    `${mailed(request)}\n${own}`,
    `${own}\n-----Original Message-----\n${request}`,
    `${mailed(other)}\n${own}\n${mailed(request)}`,
  ]) {
    assert.deepEqual(readSignatureFile(reply, 'a.json'), approvals[0])
    assert.equal(isDamagedFile(reply), false)
    assert.deepEqual(readRequestFile(reply, 'a.json'), file)
  }
  assert.equal(isDamagedFile(`${mailed(request)}\n${own.slice(0, -20)}`), true)
})

test('a request that is cut off, or stands beside another, is called so', () => {
  const request = requestToJson(file)
  for (const cut of [request.slice(0, 200), mailed(request.slice(0, -3))])
    assert.throws(() => readRequestFile(cut, 'a.json'), /a.json: the change request is cut off/)
  const other = requestToJson(requestFileOf(genesis.hash, requestFrom(set, { 0: 0 })))
  assert.throws(() => readRequestFile(`${request}\n${mailed(other)}`, 'a.json'), /several change requests/)
})

test('another file is named, and one beside the signatures is left out', () => {
  assert.throws(() => readRequestFile(signatureToJson(ready), 'a.json'), {
    code: 'wrong-file',
    message: /a change request from/,
  })
  assert.throws(() => readRequestFile('{"votingKey": "", "proofs": {}}', 'a.json'), /a validator record/)
  for (const text of [requestToJson(file), '{}', 'nothing', ''])
    assert.equal(readSignatureFile(text, 'a'), undefined)
  const damaged = signatureToJson(ready).replace(/"time": \d+/, '"time": "x"')
  assert.throws(() => readSignatureFile(damaged, 'a.json'), /^HomeError: a.json: time/)
})

test('a signature file that is cut, emptied or mistyped counts as damaged, and other files do not', () => {
  const text = signatureToJson(ready)
  for (const damaged of [
    '',
    text.slice(0, -20),
    text.replace(',', ''),
    text.replace('set-ready', 'set-redy'),
  ])
    assert.equal(isDamagedFile(damaged), true, damaged)
  for (const whole of [text, requestToJson(file), '{"votingKey": ""}'])
    assert.equal(isDamagedFile(whole), false)
})

test('signatures of a quorum and of every incoming validator make a change that blocks take', () => {
  const { change, power, needed, unsigned, unready } = collect([ready, ...approvals].reverse())
  assert.deepEqual([power, needed, unsigned, unready], [3, 3, [0], []])
  const changeContext = {
    set,
    faultModel: 'byzantine' as const,
    height: 5,
    time: 5_000,
    attached: [1, 2, 3],
    blockIdAt,
  }
  assert.equal(checkSetChange({ change, changeContext, verify: verifyOn(genesis.hash) }), undefined)
})

test('missing signatures are counted, and repeated ones once', () => {
  const [first] = approvals
  assert.ok(first !== undefined)
  const { power, unsigned, unready } = collect([first, first])
  assert.deepEqual([power, unsigned, unready], [1, [0, 2, 3], [4]])
})

test('of two words of an incoming validator the later one counts', () => {
  const later = signReadiness(file, { ...word, time: 6_000 }, votingSeedOf(4))
  for (const words of [
    [ready, later],
    [later, ready],
  ])
    assert.equal(collect(words).change.ready[0]?.time, 6_000)
})

test('a signature of another request or by another key names its file', () => {
  const other = requestFileOf(genesis.hash, requestFrom(set, { 0: 0 }))
  assert.throws(() => collect([approve(other, 1, votingSeedOf(1))]), /0.json: signs a different request/)
  assert.throws(() => collect([approve(file, 1, votingSeedOf(2))]), /not a valid signature of validator 1/)
  assert.throws(() => collect([approve(file, 9, votingSeedOf(2))]), /not a valid signature of validator 9/)
})

test('a request of another chain and one that is superseded are refused', () => {
  const now = { set, genesis }
  assert.equal(refusalOf(file, now), undefined)
  assert.match(refusalOf(file, { ...now, genesis: genesisOf([2, 1]) }) ?? '', /chain with genesis/)
  assert.match(refusalOf(file, { ...now, set: { ...set, number: 1 } }) ?? '', /superseded by change/)
})
