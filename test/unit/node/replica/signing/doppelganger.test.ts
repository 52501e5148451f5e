import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as written } from 'node:timers/promises'
import type { Frame } from '../../../../../src/core/codec/index.ts'
import type { FinalEvent } from '../../../../../src/node/replica/index.ts'
import { CollectedSignatures } from '../../../../../src/node/replica/signing/doppelganger.ts'
import { Signing, usedElsewhere } from '../../../../../src/node/replica/signing/signing.ts'
import { makeEvidence, messageOfEvidence } from '../../../../../src/core/sequencing/index.ts'
import type { SigningRequest } from '../../../../../src/state/storage/index.ts'
import type { Block, BlockId, Certificate, SignedPayload } from '../../../../../src/core/types/index.ts'
import {
  aPoolCommitment,
  aVote,
  blockX,
  blockY,
  MemoryRecordFile,
  openRecord,
  signatureOf,
} from '../../../state/storage/signing/signing-fixture.ts'

const self = 2
const silent = () => undefined
const votingKey = '' as PublicKey
const sets = { indexOf: () => self, provenFrom: 0 }

/** A validator that has signed a commitment and a notarize vote for block X at height 5, and a commitment for 6. */
async function aValidator(file = new MemoryRecordFile()) {
  const record = await openRecord(file)
  await record.signAll([aPoolCommitment(5), aVote('notarize', 5, 0), aPoolCommitment(6)])
  const errors: string[] = []
  const log = {
    debug: silent,
    info: silent,
    warn: silent,
    error: (_: object, text: string) => void errors.push(text),
  }
  return { signing: new Signing({ record, votingKey, sets, log }), record, file, errors }
}

const signed = ({ kind, bytes }: SigningRequest): SignedPayload => ({
  kind,
  bytes,
  signature: signatureOf(kind, bytes),
})

function commitment(height: number, time = 5, validator = self) {
  const { bytes, signature } = signed(aPoolCommitment(height, time))
  return { validator, height, time, entries: [], bytes, signature }
}

function certificate(
  kind: Certificate['kind'],
  height: number,
  blockId = blockX,
  signers = [0, 1, self],
): Certificate {
  const signatures = signers.map((validator) => ({ validator, signature: new Uint8Array(64) }))
  return { kind, height, view: 0, blockId, signatures } as Certificate
}

function block({ leader = 0, height = 5, time = 5, commitments = [commitment(height, time)] } = {}): Block {
  return {
    id: blockX,
    header: { height, view: 0, leader },
    signature: new Uint8Array(64),
    commitments,
  } as unknown as Block
}

function proposal(details: {
  leader?: number
  block?: Block
  justification?: Certificate[]
  blockId?: BlockId
}): Frame {
  const body = {
    height: 5,
    view: 0,
    blockId: blockY,
    leader: 0,
    signature: new Uint8Array(64),
    justification: [],
  }
  return { kind: 'proposal', proposal: { ...body, ...details } }
}

const evidence = makeEvidence({
  validator: self,
  payloads: [signed(aVote('notarize', 3, 0, blockX)), signed(aVote('notarize', 3, 0, blockY))],
})
assert(evidence !== undefined)

const foreign: Record<string, Frame> = {
  'a pool commitment of another time': { kind: 'pool-commitment', commitment: commitment(5, 6) },
  'a pool commitment of a later height': { kind: 'pool-commitment', commitment: commitment(7) },
  'a vote for another block': {
    kind: 'vote',
    vote: {
      kind: 'notarize',
      height: 5,
      view: 0,
      blockId: blockY,
      validator: self,
      signature: new Uint8Array(64),
    },
  },
  'a vote that was not signed here': {
    kind: 'vote',
    vote: { kind: 'nullify', height: 5, view: 0, validator: self, signature: new Uint8Array(64) },
  },
  'a certificate that has its vote among others': {
    kind: 'certificate',
    certificate: certificate('finalization', 5),
  },
  'a proposal': proposal({ leader: self }),
  'the commitments of a proposed block': proposal({ block: block({ time: 6 }) }),
  'what justifies a proposal': proposal({
    justification: [
      certificate('notarization', 5),
      certificate('nullification', 5),
      certificate('notarization', 5),
    ],
  }),
  'a vote of a late view': {
    kind: 'certificate',
    certificate: { ...certificate('notarization', 5), view: 70 },
  },
  "another leader's proposal of a block that it made": proposal({ block: block({ leader: self }) }),
  'a block': { kind: 'block', block: block({ leader: self }) },
  'evidence of a height that the record has forgotten': { kind: 'evidence', evidence },
}

describe('a validator whose key another process uses', () => {
  for (const [road, frame] of Object.entries(foreign)) {
    it(`stops signing when it comes with ${road}`, async () => {
      const { signing, errors } = await aValidator()
      signing.notice(frame)
      signing.notice(frame)
      await written()
      assert.equal(signing.halted, 'used-elsewhere')
      assert.deepEqual(errors, [usedElsewhere])
      assert.deepEqual(
        await signing.signAll([{ kind: 'vote', body: { kind: 'nullify', height: 6, view: 0 } }]),
        [],
      )
      assert.equal(signing.refusedCount, 0)
    })
  }

  const finals: Record<string, Partial<FinalEvent>> = {
    finalization: {
      final: { block: block({ commitments: [] }), finalization: certificate('finalization', 9) } as never,
    },
    commitments: {
      final: {
        block: block({ height: 9 }),
        finalization: certificate('finalization', 9, blockX, [0, 1]),
      } as never,
    },
    evidence: {
      final: {
        block: block({ commitments: [] }),
        finalization: certificate('finalization', 4, blockX, [0, 1]),
      } as never,
      messages: [{ id: '' as never, message: messageOfEvidence(evidence) }],
    },
  }
  for (const [part, event] of Object.entries(finals)) {
    it(`stops signing when block sync brings it in the ${part} of a block`, async () => {
      const { signing } = await aValidator()
      signing.onFinal({ messages: [], ...event } as FinalEvent)
      await written()
      assert.equal(signing.halted, 'used-elsewhere')
    })
  }

  it('does not send what was being signed when it stopped', async () => {
    const { signing } = await aValidator()
    const signing6 = signing.signAll([{ kind: 'vote', body: { kind: 'nullify', height: 6, view: 0 } }])
    signing.notice(foreign['a proposal'] as Frame)
    assert.deepEqual(await signing6, [])
  })

  it('goes on after a restart without signing, until its operator resumes it and others report their heights', async () => {
    const { signing, file, record } = await aValidator()
    signing.notice(foreign['a proposal'] as Frame)
    await assert.rejects(record.signAll([aPoolCommitment(7)]), { code: 'halted' })
    const reopened = await openRecord(file)
    assert.equal(reopened.halted, 'used-elsewhere')
    await reopened.startRecovery()
    await assert.rejects(reopened.signAll([aPoolCommitment(7)]), { code: 'gap' })
    await reopened.finishRecovery({ name: reopened.gap?.name ?? '', from: 9 })
    await (await openRecord(file)).signAll([aPoolCommitment(9)])
  })
})

describe('a validator whose key nobody else uses goes on signing', () => {
  const own: Record<string, Frame> = {
    'its own frames come back': { kind: 'pool-commitment', commitment: commitment(5) },
    'a certificate has its vote': { kind: 'certificate', certificate: certificate('notarization', 5) },
    'a frame of a height comes that its record has forgotten': {
      kind: 'pool-commitment',
      commitment: commitment(3, 9),
    },
    'a vote of such a height comes': { kind: 'certificate', certificate: certificate('finalization', 3) },
    'others sign what it did not': { kind: 'pool-commitment', commitment: commitment(9, 5, 1) },
    'a certificate is of others': {
      kind: 'certificate',
      certificate: certificate('finalization', 9, blockY, [0, 1, 3]),
    },
    'a vote is of another': {
      kind: 'vote',
      vote: { ...certificate('nullification', 9), kind: 'nullify', validator: 1 },
    },
    'a proposal and its block are of another': proposal({ block: block() }),
    'evidence is against another': { kind: 'evidence', evidence: { ...evidence, validator: 1 } },
  }
  for (const [why, frame] of Object.entries(own)) {
    it(`when ${why}`, async () => {
      const { file, signing } = await aValidator()
      signing.notice(frame)
      const restarted = new Signing({ record: await openRecord(file), votingKey, sets, log: console })
      restarted.notice(frame)
      await written()
      assert.deepEqual([signing.halted, restarted.halted], [undefined, undefined])
    })
  }

  it('when a certificate of any kind has its vote', async () => {
    const { record, signing } = await aValidator()
    await record.signAll([aVote('finalize', 5, 0), aVote('nullify', 6, 0)])
    for (const each of [certificate('finalization', 5), certificate('nullification', 6)])
      signing.notice({ kind: 'certificate', certificate: each })
    await written()
    assert.equal(signing.halted, undefined)
  })

  it('when the record had a gap, and what it signed before comes back', async () => {
    const { file, record, signing } = await aValidator()
    await record.startRecovery()
    signing.notice({ kind: 'pool-commitment', commitment: commitment(7) })
    await record.finishRecovery({ name: record.gap?.name ?? '', from: 10 })
    signing.notice({ kind: 'pool-commitment', commitment: commitment(9) })
    signing.notice({ kind: 'evidence', evidence })
    await written()
    assert.equal((await openRecord(file)).halted, undefined)
    signing.notice({ kind: 'pool-commitment', commitment: commitment(10) })
    await written()
    assert.equal(signing.halted, 'used-elsewhere')
  })

  it('when it fetched a long chain in a gap, and others then reported its last signatures', async () => {
    const { record, signing } = await aValidator()
    await record.startRecovery()
    const notify = (height: number) =>
      signing.notice({ kind: 'pool-commitment', commitment: commitment(height) })
    for (let height = 1; height <= 5_000; height += 1) notify(height)
    notify(7)
    await signing.finishRecovery({ name: record.gap?.name ?? '', from: 4_999, isSure: false })
    for (const height of [4_999, 5_000])
      await assert.rejects(record.signAll([aPoolCommitment(height, 6)]), { code: 'second-commitment' })
  })

  it('when the signatures of three heights and many views came back in a gap, but none from an earlier gap', async () => {
    const { record, signing } = await aValidator()
    const nullified = (height: number, view: number) => {
      const { signature } = signed(aVote('nullify', height, view))
      signing.notice({ kind: 'vote', vote: { kind: 'nullify', height, view, validator: self, signature } })
    }
    for (const height of [12, 40]) {
      await record.startRecovery()
      nullified(height, 999)
    }
    await record.startRecovery()
    for (const height of [10, 12, 9, 11, 10]) for (let view = 0; view < 200; view++) nullified(height, view)
    await signing.finishRecovery({ name: record.gap?.name ?? '', from: 10, isSure: false })
    assert.equal(record.entries().length, 600)
  })

  it('when the power went with the last line of its record, which had not been sent', async () => {
    const { file, record } = await aValidator()
    await record.signAll([aPoolCommitment(7)])
    const torn = new MemoryRecordFile(file.content?.slice(0, -5))
    const signing = new Signing({ record: await openRecord(torn), votingKey, sets, log: console })
    for (const height of [5, 6]) signing.notice({ kind: 'pool-commitment', commitment: commitment(height) })
    await written()
    assert.equal(signing.halted, undefined)
  })
})

it('a gap collects the signatures of its three highest heights, up to a limit', () => {
  const [collected, gap] = [new CollectedSignatures(), { name: 'gap', isDecided: false }]
  const held = () => collected.of(gap.name, [], self).held
  const at = (height: number) => signed(aPoolCommitment(height))
  collected.collect(gap, [6, 7, 9, 6, 8].map(at))
  assert.deepEqual(held(), [7, 9, 8].map(at))
  collected.collect(
    gap,
    Array.from({ length: 5_000 }, (_, view) => signed(aVote('nullify', 9, view))),
  )
  assert.equal(held().length, 4_096)
})
