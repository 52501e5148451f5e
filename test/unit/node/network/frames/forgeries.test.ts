// Tables of forgeries: every signature of everything that carries signatures, every way to get it wrong, and every way
// into a node. Signatures are keyed hashes here, because the tables need a few hundred thousand.
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { describe, test } from 'node:test'
import {
  encodeFrame,
  type FinalBlock,
  type Frame,
  rulesOf,
  type SetRules,
} from '../../../../../src/core/codec/index.ts'
import {
  type SigningKind,
  sha256,
  sha256Hex,
  signingInput,
} from '../../../../../src/core/crypto/native/index.ts'
import { encodeBundle } from '../../../../../src/node/network/frames/bundles.ts'
import { SignatureChecks } from '../../../../../src/node/network/frames/signatures.ts'
import { channelOf } from '../../../../../src/node/network/frames/topics.ts'
import {
  type FrameVerifier,
  goodSignatures,
  type VerifierCrypto,
} from '../../../../../src/node/network/frames/verify.ts'
import type {
  Certificate,
  FaultModel,
  Finalization,
  Hash,
  PeerId,
  PublicKey,
  VoteKind,
} from '../../../../../src/core/types/index.ts'
import { fixedSets } from '../../../../support/fixed-sets.ts'
import { aBlockId, aChain, aHash, Chain, flipped, type VoteBody } from '../signed-frames.ts'
import { anAdmission, chain as ofFour, peer } from './admission-fixture.ts'

const keyedHash = (key: PublicKey, message: Uint8Array) =>
  hash('sha512', Buffer.concat([Buffer.from(key), message]), 'buffer')
const crypto: VerifierCrypto = {
  sha256,
  sha256Hex,
  verifySignature: ({ publicKey, message, signature }) => keyedHash(publicKey, message).equals(signature),
}

interface Signed {
  readonly publicKey: PublicKey
  readonly kind: SigningKind
  readonly genesisHash: Hash
  readonly bytes: Uint8Array
}
const signatureOf = (signed: Signed) => keyedHash(signed.publicKey, signingInput(signed))

/** A chain whose keys sign with `sign`, so that a block's id and hashes fit a forged signature inside it. */
function signingWith(real: Chain, sign: (signed: Signed) => Uint8Array): Chain {
  const signers = (keys: Chain['voters']) =>
    keys.map(({ publicKey }) => ({
      publicKey,
      sign: (input: Uint8Array) => {
        const end = input.indexOf(0)
        const kind = Buffer.from(input.subarray('diseq/1/'.length, end)).toString() as SigningKind
        return sign({ publicKey, kind, genesisHash: real.genesis.hash, bytes: input.subarray(end + 33) })
      },
    }))
  return new Chain(real.genesis, signers(real.voters), signers(real.nodes), [])
}

/** What was really signed, in place of what a signature should be for. */
const substitutes: Record<string, (signed: Signed) => Signed> = {
  'on another chain': (signed) => ({ ...signed, genesisHash: aHash }),
  'by another validator': (signed) => {
    const other = ofFour.voters.find(({ publicKey }) => publicKey !== signed.publicKey) ?? assert.fail()
    return { ...signed, publicKey: other.publicKey }
  },
  "by the validator's node key": (signed) => {
    const own = ofFour.genesis.validators.find(({ votingKey }) => votingKey === signed.publicKey)
    return { ...signed, publicKey: own?.nodeKey ?? (aHash as string as PublicKey) }
  },
  'for another purpose': (signed) => ({
    ...signed,
    kind: signed.kind === 'notarize' ? 'finalize' : 'notarize',
  }),
  'of another kind': (signed) => ({ ...signed, bytes: flipped(signed.bytes, 0) }),
  'of another height': (signed) => ({ ...signed, bytes: flipped(signed.bytes, 8) }),
  'of another view': (signed) => ({ ...signed, bytes: flipped(signed.bytes, 12) }),
  'of a view 256 later': (signed) => ({ ...signed, bytes: flipped(signed.bytes, 11) }),
  'with another middle byte': (signed) => ({
    ...signed,
    bytes: flipped(signed.bytes, signed.bytes.length >> 1),
  }),
  'with another last byte': (signed) => ({
    ...signed,
    bytes: flipped(signed.bytes, signed.bytes.length - 1),
  }),
}
const damages: Record<string, (signature: Uint8Array) => Uint8Array> = {
  'with a bad first byte': (signature) => flipped(signature, 0),
  'with a bad last byte': (signature) => flipped(signature, 63),
  'of zeros': () => new Uint8Array(64),
}

const all = [0, 1, 2, 3]
const voteKinds = ['notarize', 'nullify', 'finalize'] as const
const bodyOf = (kind: VoteKind, view = 0, height = 1): VoteBody =>
  kind === 'nullify' ? { kind, height, view } : { kind, height, view, blockId: aBlockId }
const nullifications = (chain: Chain, from: number, count: number) =>
  Array.from({ length: count }, (_, at) => chain.certificate(bodyOf('nullify', from + at)))

function repeated(chain: Chain) {
  const block = chain.block()
  const notarization = chain.certificate({ kind: 'notarize', height: 1, view: 0, blockId: block.id }, all)
  const justification = [notarization, ...nullifications(chain, 1, 2)]
  return chain.proposal({ block, view: 3, leader: 3, justification })
}

const frames: Record<string, (chain: Chain) => Frame> = {
  ...Object.fromEntries(
    voteKinds.flatMap((kind) =>
      [0, 70].flatMap((view) => [
        [
          `a vote to ${kind} view ${view}`,
          (chain: Chain) => ({ kind: 'vote', vote: chain.vote(bodyOf(kind, view), 1) }),
        ],
        [
          `a certificate to ${kind} view ${view}`,
          (chain: Chain) => ({
            kind: 'certificate',
            certificate: chain.certificate(bodyOf(kind, view), all),
          }),
        ],
      ]),
    ),
  ),
  'a vote of the next height': (chain) => ({ kind: 'vote', vote: chain.vote(bodyOf('notarize', 0, 2)) }),
  'a pool commitment': (chain) => ({ kind: 'pool-commitment', commitment: chain.commitment() }),
  'a new block with its nullifications': (chain) => {
    const block = chain.block({
      view: 2,
      leader: 2,
      commitments: all.map((validator) => chain.commitment({ validator })),
    })
    return {
      kind: 'proposal',
      proposal: chain.proposal({ block, justification: nullifications(chain, 0, 2) }),
    }
  },
  // The first signature of a large frame is verified before the frame is decoded.
  'a large pool commitment': (chain) => ({
    kind: 'pool-commitment',
    commitment: chain.commitment({ entryCount: 110 }),
  }),
  'a large proposal': (chain) => {
    const commitments = [chain.commitment({ entryCount: 110 })]
    const block = chain.block({ view: 1, commitments })
    return {
      kind: 'proposal',
      proposal: chain.proposal({ block, justification: nullifications(chain, 0, 1) }),
    }
  },
  'large evidence': (chain) => {
    const [first, second] = [5, 6].map((time) => ({
      ...chain.commitment({ time, entryCount: 110 }),
      kind: 'pool-commitment',
    }))
    return { kind: 'evidence', evidence: { validator: 0, height: 1, first, second } }
  },
  'a proposal in view 0': (chain) => ({ kind: 'proposal', proposal: chain.proposal() }),
  'a repeated block': (chain) => ({ kind: 'proposal', proposal: repeated(chain) }),
  'a block that is repeated by its id': (chain) => {
    const { block: _, ...proposal } = repeated(chain)
    return { kind: 'proposal', proposal }
  },
  'a block': (chain) => ({ kind: 'block', block: chain.block() }),
  evidence: (chain) => ({ kind: 'evidence', evidence: chain.evidence() }),
  'a batch': (chain) => ({ kind: 'batch', batch: chain.batch() }),
}

const aFinalBlock = (chain: Chain): FinalBlock => {
  const block = chain.block()
  const finalization = chain.certificate(
    { kind: 'finalize', height: 1, view: 1, blockId: block.id },
    all,
  ) as Finalization
  return { block, finalization, batches: ['a', 'b', 'c'].map((text) => chain.batch({ text })) }
}

interface Forgery<T> {
  readonly name: string
  readonly value: T
  /** What the forged signature is valid for. */
  readonly substitute?: Signed
}

/** The genuine value, and the values in which one of its signatures is wrong in one way. */
function forgeriesOf<T>(make: (chain: Chain) => T, { real = ofFour, isLarge = false } = {}) {
  const keyOf = (signed: Signed) => Buffer.from(signatureOf(signed)).toString('hex')
  const made = new Map<string, Signed>()
  const genuine = make(
    signingWith(real, (signed) => {
      made.set(keyOf(signed), signed)
      return signatureOf(signed)
    }),
  )
  const text = JSON.stringify(genuine, (_, value) =>
    value?.type === 'Buffer' ? Buffer.from(value.data).toString('hex') : value,
  )
  const forged = [...made].flatMap(([key, target], at): Forgery<T>[] => {
    if (!text.includes(key)) return []
    const replaced = (how: string, signature: Uint8Array) => ({
      name: `signature ${at}, a ${target.kind}, ${how}`,
      value: make(signingWith(real, (signed) => (keyOf(signed) === key ? signature : signatureOf(signed)))),
    })
    if (isLarge) return [replaced('damaged', flipped(signatureOf(target)))]
    return [
      ...Object.entries(damages).map(([how, damage]) => replaced(how, damage(signatureOf(target)))),
      ...Object.entries(substitutes).map(([how, substitute]) => ({
        ...replaced(how, signatureOf(substitute(target))),
        substitute: substitute(target),
      })),
    ]
  })
  assert.ok(forged.length > 0)
  return { genuine, forged }
}

/** Asserts that `accepts` takes only the genuine value: with an empty cache, a second time, and with a cache that has
 *  the genuine signatures and the substitute. */
function assertOnlyGenuine<T>(
  { genuine, forged }: ReturnType<typeof forgeriesOf<T>>,
  accepts: (verifier: FrameVerifier, value: T) => boolean,
  real = ofFour,
): void {
  const sets = fixedSets(real.genesis)
  for (const { name, value, substitute } of forged) {
    const good = goodSignatures()
    const verifier = real.verifier({ crypto, good, sets })
    for (const attempt of ['first', 'second'])
      assert.equal(accepts(verifier, value), false, `${attempt} time: ${name}`)
    assert.ok(accepts(verifier, genuine), `the genuine one after ${name}`)
    if (substitute?.genesisHash === real.genesis.hash) {
      const checks = new SignatureChecks({ genesisHash: real.genesis.hash, crypto, good })
      assert.equal(checks.faultOf({ ...substitute, signature: signatureOf(substitute) }), undefined)
    }
    assert.equal(accepts(verifier, value), false, `cached: ${name}`)
  }
}

const validator = ofFour.genesis.validators[1]?.peerId ?? assert.fail()

/** Every way by which a peer's frame reaches a node. Returns what the node got. */
function channelsFor(
  frame: Frame,
): Record<string, (node: ReturnType<typeof anAdmission>, from: PeerId) => unknown[]> {
  const bytes = encodeFrame(frame)
  const inRequest = (isAskedFor: boolean) => (node: ReturnType<typeof anAdmission>, from: PeerId) =>
    node.admission.verifyEach({ frames: [bytes], kinds: [frame.kind], from, isAskedFor })
  const requests = { reply: inRequest(true), push: inRequest(false) }
  if (frame.kind === 'block') return requests
  const channel = channelOf[frame.kind]
  const accepted = (verdict: string) => (verdict === 'accept' ? [frame] : [])
  return {
    ...requests,
    direct: ({ admission }, from) => accepted(admission.admit({ channel: 'direct', bytes, from })),
    gossip: ({ admission }, from) => accepted(admission.admitMessage({ channel, bytes, from })),
    bundle: ({ admission }, from) =>
      accepted(admission.admitMessage({ channel, bytes: encodeBundle([bytes, bytes]), from })),
  }
}

describe('one wrong signature invalidates', () => {
  for (const [name, make] of Object.entries(frames))
    test(name, async () => {
      const table = forgeriesOf(make)
      assertOnlyGenuine(table, (verifier, frame) => verifier.verify(encodeFrame(frame)).ok)
      // The verifier is the same on all channels, so one forgery of each signature is enough.
      const forged = table.forged.filter((each) => each.name.endsWith('with a bad first byte'))
      for (const { name: flaw, value } of forged)
        for (const [channel, send] of Object.entries(channelsFor(value)))
          for (const from of [peer, validator]) {
            const node = anAdmission({ crypto })
            const what = `${flaw}, by ${channel} from ${from}`
            // More often than versions of a statement pass, so that forgeries cannot use those up.
            for (let count = 0; count < 5; count++) assert.deepEqual(send(node, from), [], what)
            await Promise.resolve()
            assert.deepEqual([node.frames, node.ahead], [[], []], what)
            if (value.kind !== 'batch') assert.ok(node.peerScores.invalidCountOf(from) >= 5, what)
            // A bundle of two forgeries is penalized twice, which adds up to a ban.
            node.clock.ms += 1_000
            assert.equal(
              channelsFor(table.genuine)[channel]?.(node, from).length,
              1,
              `the genuine one after ${what}`,
            )
          }
    })

  test('a final block, with or without a given validator set', () => {
    const table = forgeriesOf(aFinalBlock)
    const { newest } = fixedSets(ofFour.genesis)
    assertOnlyGenuine(table, (verifier, final) => verifier.verifyFinalBlock(final).ok)
    assertOnlyGenuine(table, (verifier, final) => verifier.verifyFinalBlock(final, newest).ok)
  })

  test('a final block whose signatures were listed for another thread', () => {
    assertOnlyGenuine(forgeriesOf(aFinalBlock), (verifier, final) => {
      verifier.remember(verifier.unverifiedOf(final).filter(({ signed }) => crypto.verifySignature(signed)))
      return verifier.verifyFinalBlock(final).ok
    })
  })

  test("a link's finalization", () => {
    const { newest } = fixedSets(ofFour.genesis)
    const table = forgeriesOf((chain) => aFinalBlock(chain).finalization)
    assertOnlyGenuine(table, (verifier, certificate) => verifier.verifyCertificateBy(certificate, newest).ok)
  })

  test('a frame of many signatures, wherever it is among them', () => {
    const accepts = (verifier: FrameVerifier, frame: Frame) => verifier.verify(encodeFrame(frame)).ok
    const real = aChain({ count: 70 })
    const everyone = [...real.voters.keys()]
    for (const make of [
      (chain: Chain): Frame => ({
        kind: 'certificate',
        certificate: chain.certificate(bodyOf('finalize'), everyone),
      }),
      (chain: Chain): Frame => {
        const commitments = everyone.map((each) => chain.commitment({ validator: each }))
        return { kind: 'proposal', proposal: chain.proposal({ block: chain.block({ commitments }) }) }
      },
    ])
      assertOnlyGenuine(forgeriesOf(make, { real, isLarge: true }), accepts, real)
    const alone = aChain({ count: 1 })
    const late = (chain: Chain): Frame => {
      const justification = Array.from({ length: 64 }, (_, at) =>
        chain.certificate(bodyOf('nullify', 6 + at), [0]),
      )
      const block = chain.block({ view: 70, commitments: [chain.commitment()] })
      return { kind: 'proposal', proposal: chain.proposal({ block, justification }) }
    }
    assertOnlyGenuine(forgeriesOf(late, { real: alone, isLarge: true }), accepts, alone)
  })
})

describe('a certificate counts exactly if its signers are a quorum of its own height', () => {
  const real = aChain({ count: 6 })
  const chain = signingWith(real, signatureOf)
  /** Heights 1 and 2. Validator 0 leaves, and validator 5 joins. */
  const powers = [
    [1, 3, 2, 2, 1, 0],
    [0, 1, 1, 4, 2, 2],
  ]
  const quorums: Record<FaultModel, number[]> = { byzantine: [7, 7], crash: [5, 6], synchronous: [5, 6] }

  const places: Record<
    string,
    (verifier: FrameVerifier, certificate: Certificate, sets: SetRules[]) => boolean
  > = {
    alone: (verifier, certificate) => verifier.verify(encodeFrame({ kind: 'certificate', certificate })).ok,
    'in a link': (verifier, certificate, sets) =>
      verifier.verifyCertificateBy(certificate, sets[certificate.height - 1] ?? assert.fail()).ok,
    'in a proposal or a final block': (verifier, certificate) => {
      const block = blockAt(certificate.height)
      if (certificate.kind === 'finalization')
        return verifier.verifyFinalBlock({ block, finalization: certificate, batches: [] }).ok
      const proposal = chain.proposal({ block, view: 1, justification: [certificate] })
      return verifier.verify(encodeFrame({ kind: 'proposal', proposal })).ok
    },
  }
  const blockAt = (height: number) => chain.block({ height, leader: 1, commitments: [] })

  for (const [faultModel, quorumAt] of Object.entries(quorums) as [FaultModel, number[]][])
    test(`in the ${faultModel} model`, () => {
      const { set } = fixedSets(real.genesis).newest
      const sets = powers.map((each): SetRules => {
        const validators = set.validators.map((member, at) => ({ ...member, power: each[at] ?? 0 }))
        return { ...rulesOf({ ...set, validators, faultModel }), set: { ...set, validators } }
      })
      const known = { at: (height: number) => sets[height - 1], newest: sets[1] ?? assert.fail() }
      const verifier = real.verifier({ crypto, sets: known })
      for (const [at, ofHeight] of powers.entries())
        for (let group = 0; group < 2 ** 6; group++) {
          const signers = [...ofHeight.keys()].filter((each) => group & (1 << each))
          const power = signers.reduce((sum, each) => sum + (ofHeight[each] ?? 0), 0)
          const isValid = power >= (quorumAt[at] ?? 0) && signers.every((each) => ofHeight[each] !== 0)
          for (const kind of voteKinds) {
            const body = {
              ...bodyOf(kind, 0, at + 1),
              ...(kind !== 'nullify' && { blockId: blockAt(at + 1).id }),
            }
            for (const [place, accepts] of Object.entries(places))
              assert.equal(
                accepts(verifier, chain.certificate(body, signers), sets),
                isValid,
                `${kind} by ${signers} at height ${at + 1}, ${place}`,
              )
          }
        }
    })
})

test('a statement counts only at heights at which its signer has power, and is not blamed at unknown ones', () => {
  const chain = signingWith(ofFour, signatureOf)
  const { newest: whole } = fixedSets(ofFour.genesis)
  const without = { ...whole, powers: [1, 1, 1, 0] }
  const statementsAt = (height: number): Frame[] => {
    const block = (leader: number, validator: number) =>
      chain.block({ height, leader, commitments: [chain.commitment({ height, validator })] })
    return [
      ...voteKinds.flatMap((kind): Frame[] => [
        { kind: 'vote', vote: chain.vote(bodyOf(kind, 0, height), 3) },
        { kind: 'certificate', certificate: chain.certificate(bodyOf(kind, 0, height), [0, 1, 3]) },
        { kind: 'certificate', certificate: chain.certificate(bodyOf(kind, 0, height), all) },
      ]),
      ...[1, 110].map(
        (entryCount): Frame => ({
          kind: 'pool-commitment',
          commitment: chain.commitment({ height, validator: 3, entryCount }),
        }),
      ),
      { kind: 'proposal', proposal: chain.proposal({ block: block(0, 0), view: 1, leader: 3 }) },
      ...[block(3, 0), block(0, 3)].flatMap((each): Frame[] => [
        { kind: 'block', block: each },
        { kind: 'proposal', proposal: chain.proposal({ block: each, view: 1, leader: 1 }) },
      ]),
    ]
  }
  for (const [sets, expected] of [
    [
      [whole, without],
      ['valid', 'invalid', 'unknown'],
    ],
    [
      [without, whole],
      ['invalid', 'valid', 'valid'],
    ],
  ] as const) {
    const verifier = ofFour.verifier({ crypto, sets: { at: (height) => sets[height - 1], newest: sets[1] } })
    for (const [at, verdict] of expected.entries())
      for (const [index, frame] of statementsAt(at + 1).entries()) {
        const result = verifier.verify(encodeFrame(frame))
        const actual = result.ok ? 'valid' : result.rejected === 'unknown-set' ? 'unknown' : 'invalid'
        assert.equal(actual, verdict, `${frame.kind} ${index} at height ${at + 1}`)
      }
  }
})
