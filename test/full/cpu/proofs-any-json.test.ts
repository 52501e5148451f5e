// The verifier answers for every JSON text, and the way in which a value is written does not matter.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  proofTypes,
  trustGenesis,
  type Verdict,
  verifyFinality,
  verifyFork,
  verifyHeaders,
  verifyNamespace,
  verifyProof,
  verifyReceipt,
  verifyTrie,
} from '../../../src/proofs/index.ts'
import { finalHeaderJson } from '../../../src/proofs/make.ts'
import { fc } from '../../support/fast-check.ts'
import { evidenceJson } from '../../support/vectors/evidence-json.ts'
import { assertProven, chainOf, idsOf, type ProvenChain, there } from '../../support/proven-chain.ts'

const chain = await chainOf([['a', 'b', undefined], ['b']])
const other = await chainOf([['c']])

async function finalHeaderOf({ builder }: ProvenChain): Promise<object> {
  const { block, finalization } = await builder.readFinal(1)
  return finalHeaderJson({ header: block.header, finalization })
}

const { trust, maker } = chain
const proofs: readonly object[] = [
  there(await maker.finality(there((await idsOf(chain, 1))[0]), { withTrie: true })),
  there(await maker.namespace('b', { from: 1, count: 2 })),
  there(await maker.namespace('aa', { from: 1, count: 2 })),
  there(await maker.headers({ from: 1, count: 2 })),
  maker.receipt(await idsOf(chain, 1)),
  { type: proofTypes.fork, first: await finalHeaderOf(chain), second: await finalHeaderOf(other) },
  evidenceJson(chain.builder.evidence(1)),
]
const anyType = fc.constantFrom(...Object.values(proofTypes))

/** All entry points of the verifier. */
const entryPoints: readonly ((proof: unknown) => Verdict<object>)[] = [
  (proof) => verifyProof({ trust, proof }),
  (proof) => verifyFinality({ trust, proof }),
  (proof) => verifyNamespace({ trust, proof }),
  (proof) => verifyTrie({ trust, proof }),
  (proof) => verifyHeaders({ trust, proof }),
  (proof) => verifyFork({ trust, proof }),
  (receipt) => verifyReceipt({ trust, receipt }),
]

test('any JSON is answered', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), (value) => {
      for (const verify of entryPoints) {
        assert(!verify(value).ok)
        assert(!verify(JSON.stringify(value)).ok)
      }
      assert(!trustGenesis(JSON.stringify(value)).ok)
    }),
    { numRuns: 1_000 },
  )
  await fc.assert(fc.property(fc.string(), (text) => assert(!verifyProof({ trust, proof: text }).ok)))
  await fc.assert(fc.property(fc.string(), (text) => assert(!trustGenesis(text).ok)))
})

test('any JSON with the type of a proof, and any of its fields replaced, is answered', async () => {
  const replaced = fc.tuple(fc.constantFrom(...proofs), fc.nat(), fc.jsonValue(), fc.option(anyType))
  await fc.assert(
    fc.property(replaced, ([proof, place, value, type]) => {
      const copy = structuredClone(proof) as Record<string, unknown>
      if (type !== null) copy.type = type
      const places = placesOf(copy)
      const at = places[place % places.length]
      if (at !== undefined) Reflect.set(at.holder, at.name, value)
      const before = JSON.stringify(proof)
      const after = JSON.stringify(copy)
      const verdict = verifyProof({ trust, proof: copy })
      // Another name between the same neighbours is absent too, and then the proof proves just that.
      const isOfOtherName = at?.name === 'namespace' && verdict.ok && verdict.namespace === value
      assert.equal(verdict.ok, before === after || isOfOtherName)
      for (const verify of entryPoints) assert(!verify(copy).ok || verdict.ok)
    }),
    { numRuns: 2_000 },
  )
})

test('any bytes in place of those of a header, certificate, message or evidence are answered', async () => {
  const bytes = fc.uint8Array({ maxLength: 400 })
  const changed = fc.tuple(fc.constantFrom(...proofs), fc.nat(), fc.nat(), fc.nat(), bytes)
  await fc.assert(
    fc.property(changed, ([proof, place, from, length, inserted]) => {
      const copy = structuredClone(proof)
      const places = placesOf(copy).filter(({ holder, name }) => isBase64(Reflect.get(holder, name)))
      const at = places[place % places.length]
      if (at === undefined) return
      const was = Buffer.from(Reflect.get(at.holder, at.name), 'base64')
      const start = from % (was.length + 1)
      // Replaces, removes or adds some of its bytes.
      const end = start + (length % (was.length - start + 1))
      const now = Buffer.concat([was.subarray(0, start), inserted, was.subarray(end)])
      Reflect.set(at.holder, at.name, now.toString('base64'))
      assert.equal(verifyProof({ trust, proof: copy }).ok, now.equals(was))
    }),
    { numRuns: 3_000 },
  )
})

function isBase64(value: unknown): boolean {
  const isHex = typeof value === 'string' && /^[0-9a-f]*$/.test(value)
  return typeof value === 'string' && !isHex && Buffer.from(value, 'base64').toString('base64') === value
}

test('no text is nested too deep, too long or too crooked', () => {
  for (const text of [
    '['.repeat(1_000_000),
    `${'['.repeat(1_000_000)}${']'.repeat(1_000_000)}`,
    '{"a":'.repeat(200_000),
    '"'.repeat(1_000_001),
    '"\\"'.repeat(300_000),
    `"${'\\"'.repeat(500_000)}"`,
    ' '.repeat(1_000_000),
    '1'.repeat(1_000_000),
    ' '.repeat(64 * 1024 * 1024 + 1),
    // The longest JSON texts: one token, and as many tokens as possible.
    `"${'a'.repeat(64 * 1024 * 1024 - 2)}"`,
    `"${'\\n'.repeat(32 * 1024 * 1024 - 1)}"`,
    `[${' 0,'.repeat(21 * 1024 * 1024)} 0]`,
  ]) {
    const verdict = verifyProof({ trust, proof: text })
    assert.equal(verdict.ok ? 'accepted' : verdict.reason, 'malformed')
  }
})

test('a text has at most 64 Mi characters', () => {
  const text = JSON.stringify(proofs[0])
  const longest = text + ' '.repeat(64 * 1024 * 1024 - text.length)
  assertProven(verifyProof({ trust, proof: longest }))
  const verdict = verifyProof({ trust, proof: `${longest} ` })
  assert.equal(verdict.ok ? 'accepted' : verdict.reason, 'malformed')
})

const integerField = /"(index|position|time)":(\d+)/

test('any JSON text of the same value is the same proof', () => {
  for (const proof of proofs) {
    const text = JSON.stringify(proof)
    const entries = Object.entries(proof)
    const sameTexts = [
      JSON.stringify(proof, null, 2),
      `\r\n\t ${text}\n`,
      `\ufeff${text}`,
      Buffer.from(`\ufeff${text}`),
      JSON.stringify(Object.fromEntries(entries.reverse())),
      text.replace('diseq', '\\u0064iseq'),
      text.replaceAll('/', '\\/'),
      // Like encoders that escape everything but letters and digits.
      text.replace(/(?<=[a-zA-Z0-9])[/+=&](?=[^"]*")/g, (sign) => `\\u00${sign.charCodeAt(0).toString(16)}`),
      text.replace('"type"', '"\\u0074ype"'),
      text.replace(integerField, '"$1":$2.0'),
      text.replace(integerField, '"$1":$2.000000000000000000000'),
      text.replace(integerField, (_, name, digits) => `"${name}":${digits === '0' ? '' : digits}0e-1`),
      text.replace(integerField, '"$1":$2E+0'),
      text.replace('"index":0', '"index":-0'),
    ]
    for (const same of sameTexts) assertProven(verifyProof({ trust, proof: same }))
  }
})

test('the id that a caller wants may be in capitals or end with its line', () => {
  const proof = there(proofs[0])
  const verdict = verifyFinality({ trust, proof })
  assert(verdict.ok)
  for (const id of [verdict.id, verdict.id.toUpperCase(), `${verdict.id}\r\n`])
    assert(verifyFinality({ trust, proof, id }).ok)
  assert(!verifyFinality({ trust, proof, id: '' }).ok)
})

test('a text of another value, or with a field twice, is refused', () => {
  for (const proof of proofs) {
    const text = JSON.stringify(proof)
    const crooked = [
      text.replace('{', '{"type":"x",'),
      text.replace('{', `{"type":${JSON.stringify((proof as { type: string }).type)},`),
      text.replace('{', `{"\\u0074ype":${JSON.stringify((proof as { type: string }).type)},`),
      text.replace('{', '{"more":1,'),
      text.replace('{', '{"__proto__":null,'),
      text.replace(integerField, '"$1":$2.5'),
      text.replace(integerField, '"$1":$2.00000000000000000000000001'),
      text.replace('"index":0', '"index":1e-400'),
      text.replace(integerField, `"$1":$2.${'0'.repeat(100)}`),
      text.replace(integerField, '"$1":"$2"'),
      text.replace(integerField, '"$1":-1'),
      text.replace(integerField, '"$1":[$2]'),
      text.replace(integerField, '"$1":1e400'),
      text.replace(/"path":\[/, '"path":[null,'),
      text.replace(/"(header|message|finalization)":"([^"]+)"/, '"$1":"$2 "'),
      text.replace(/"(header|message|finalization)":"([^"]+)"/, '"$1":"$2===="'),
      text.replace(/([0-9a-f]{64})/, (hex) => hex.toUpperCase()),
      text.slice(0, -1),
      `${text}${text}`,
      `[${text}]`,
    ]
    for (const each of crooked.filter((changed) => changed !== text)) {
      assert(!verifyProof({ trust, proof: each }).ok, each.slice(0, 200))
    }
  }
})

test('a genesis is the same in any JSON text of its value, and in no other', () => {
  const text = chain.genesisText
  const power = /("power": )(\d+)/
  const same = [
    text,
    `\ufeff${text}`,
    JSON.stringify(JSON.parse(text), null, 7),
    text.replace(power, '$1$2.0'),
    text.replace(/("time": )(\d+)/, '$1$2e0'),
    text.replace('"test"', '"t\\u0065st"'),
    new TextEncoder().encode(text),
    // As bundlers import it.
    JSON.parse(text) as object,
  ]
  for (const each of same) {
    const read = trustGenesis(each)
    assert(read.ok && read.value.genesis.hash === trust.genesis.hash, String(each).slice(0, 100))
  }
  const crooked = [
    text.replace('{', '{"chainId":"other",'),
    text.replace(power, '$19,$1$2'),
    text.replace(power, '$1$2.5'),
    text.replace(power, '$1"$2"'),
    text.replace('{', '{"more":1,'),
    text.replace('{', '{"__proto__":{},'),
    text.replace(/[0-9a-f]{64}/, (hex) => hex.toUpperCase()),
    `${text}x`,
  ]
  for (const changed of crooked) {
    assert.notEqual(changed, text)
    assert(!trustGenesis(changed).ok, changed.slice(0, 100))
  }
})

/** Every field and entry below a value. */
function placesOf(value: unknown): { holder: object; name: string }[] {
  if (typeof value !== 'object' || value === null) return []
  const holder = value
  return Object.entries(holder).flatMap(([name, below]) => [{ holder, name }, ...placesOf(below)])
}
