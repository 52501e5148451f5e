// Measures how long an untrusted peer or client can block a node's main thread: the CPU time of one plausible input of
// maximum size at each public entry point. Prints a Markdown table for docs/internals/reliability.md. Run:
// `node bench/untrusted-input.ts`.
import { createServer } from '../src/node/api/index.ts'
import { Methods } from '../src/node/blob-api/methods.ts'
import {
  decodeFinalBlock,
  defaultLimits,
  encodeBatchBody,
  encodeFinalBlock,
  encodeFrame,
  encodePoolCommitmentBody,
  encodeSetRequest,
  highestLimits,
  maxRegistrySize,
  maxValidators,
  peerIdOf,
  setOfGenesis,
} from '../src/core/codec/index.ts'
import {
  createSigner,
  publicKeyOf,
  sha256,
  sha256Hex,
  signingInput,
} from '../src/core/crypto/native/index.ts'
import { Counters } from '../src/node/network/counters.ts'
import { Admission, type Channel } from '../src/node/network/frames/admission.ts'
import { encodeBundle } from '../src/node/network/frames/bundles.ts'
import { PeerScores } from '../src/node/network/peers/peer-scores.ts'
import { defaultSettings } from '../src/node/network/ports.ts'
import { checkReservedMessage, messageOfEvidence, messageOfSetChange } from '../src/core/sequencing/index.ts'
import type {
  BatchId,
  Evidence,
  Message,
  PeerId,
  PoolCommitment,
  VrfPublicKey,
} from '../src/core/types/index.ts'
import { FakeNode } from '../test/support/api-node.ts'
import { blobNamespace, blobOf } from '../test/support/blob-client.ts'
import { fixedSets } from '../test/support/fixed-sets.ts'
import { verifyOn } from '../test/support/set-changes.ts'
import { aBlockId, aChain } from '../test/unit/node/network/signed-frames.ts'
import './steal-time.ts'

interface Cost {
  readonly entryPoint: string
  readonly input: string
  readonly sizeBytes: number
  readonly ms: number
}

const warmUps = 2
const repeats = 10
const outsider = createSigner(sha256(Buffer.from('outsider')))
const chain = aChain()
const large = aChain({ count: maxValidators })
const costs: Cost[] = []
let made = 0

/** Averages over distinct inputs, because a node caches what it has seen. */
async function measure(
  entryPoint: string,
  input: string,
  prepare: () => { readonly sizeBytes: number; readonly run: () => unknown },
): Promise<void> {
  const used = { sizeBytes: 0, ms: 0 }
  for (let round = -warmUps; round < repeats; round += 1) {
    const prepared = prepare()
    const before = process.threadCpuUsage()
    await prepared.run()
    const { user, system } = process.threadCpuUsage(before)
    if (round >= 0) used.ms += (user + system) / 1_000 / repeats
    used.sizeBytes = prepared.sizeBytes
  }
  costs.push({ entryPoint, input, ...used })
}

function admissionOf({
  genesis,
  verifier,
}: {
  genesis: typeof chain.genesis
  verifier: () => ReturnType<typeof chain.verifier>
}) {
  const now = () => 0
  const rules = { ...defaultSettings, banMs: 1_000, trustedBanMs: 1_000 }
  return new Admission({
    genesis,
    sets: fixedSets(genesis),
    verifier: verifier(),
    peerScores: new PeerScores({ rules, isTrusted: () => false, now, onBanned: () => undefined }),
    counters: new Counters(),
    crypto: { sha256Hex },
    untrustedMessagesPerSecond: defaultSettings.untrustedMessagesPerSecond,
    now,
    after: () => undefined,
    handler: {
      onFrame: () => undefined,
      onAhead: () => undefined,
      heightWindow: () => ({ final: 0 }),
      log: { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined },
    },
  })
}

function frameCost(input: string, make: () => Uint8Array, from = chain, channel: Channel = 'direct') {
  return measure('a frame', input, () => {
    const admission = admissionOf({ genesis: from.genesis, verifier: () => from.verifier() })
    const bytes = make()
    return {
      sizeBytes: bytes.length,
      run: () => {
        if (channel === 'direct') admission.admit({ channel, bytes, from: 'outsider' as PeerId })
        else admission.admitMessage({ channel, bytes, from: 'outsider' as PeerId })
      },
    }
  })
}

/** As many of the smallest messages as the limits allow, signed by an unknown key. */
function batchOf(limits: typeof defaultLimits): Uint8Array {
  const count = Math.min(limits.maxBatchMessages, Math.floor((limits.maxBatchBytes - 36) / 9))
  const messages = Array.from({ length: count }, () => ({ data: new Uint8Array(0), timestamp: made++ }))
  const bytes = encodeBatchBody(outsider.publicKey, messages, limits)
  const signature = outsider.sign(signingInput({ kind: 'batch', genesisHash: chain.genesis.hash, bytes }))
  const [id, author, messageIds] = [sha256Hex(bytes) as BatchId, outsider.publicKey, []]
  return encodeFrame({ kind: 'batch', batch: { id, author, messages, messageIds, bytes, signature } })
}

/** A pool commitment of validator 0 that it never signed. */
function commitmentOf(entryCount: number, validator = 0): PoolCommitment {
  const first = made++
  const entries = Array.from({ length: entryCount }, (_, at) => {
    const batchId = (first * 2 ** 20 + at).toString(16).padStart(64, '0') as BatchId
    return { batchId, receivedAt: 4 }
  })
  const bytes = encodePoolCommitmentBody({ height: 1, time: 5, entries })
  return { height: 1, time: 5, entries, validator, bytes, signature: new Uint8Array(64).fill(7) }
}

/** Two commitments that nobody signed. */
function evidenceOf(entryCount: number): Evidence {
  const [first, second] = [commitmentOf(entryCount), commitmentOf(entryCount)].map(
    ({ bytes, signature }) => ({
      kind: 'pool-commitment' as const,
      bytes,
      signature,
    }),
  )
  if (first === undefined || second === undefined) throw new Error('two were made')
  return { validator: 0, height: 1, first, second }
}

await measure('a request', 'as many pushed batches of the smallest messages as fit', () => {
  const admission = admissionOf({ genesis: chain.genesis, verifier: () => chain.verifier() })
  const frames = Array.from({ length: 45 }, () => batchOf(defaultLimits))
  return {
    sizeBytes: frames.reduce((sum, { length }) => sum + length, 0),
    run: () =>
      admission.verifyEach({ frames, kinds: ['batch'], from: 'outsider' as PeerId, isAskedFor: false }),
  }
})

const mostEntries = highestLimits.maxCommitmentEntries
await frameCost('a batch of the smallest messages', () => batchOf(defaultLimits))
await frameCost("the same, above the chain's limits", () => batchOf(highestLimits))
await frameCost('a pool commitment that nobody signed', () =>
  encodeFrame({ kind: 'pool-commitment', commitment: commitmentOf(mostEntries) }),
)
await frameCost('evidence that nobody signed', () =>
  encodeFrame({ kind: 'evidence', evidence: evidenceOf(mostEntries) }),
)
await frameCost('a proposal that nobody signed', () => {
  const commitments = [0, 1, 2].map((validator) => commitmentOf(Math.floor(mostEntries), validator))
  const proposal = chain.proposal({ block: chain.block({ commitments }) })
  return encodeFrame({ kind: 'proposal', proposal: { ...proposal, signature: new Uint8Array(64) } })
})
await frameCost(
  'a certificate with one wrong signature, the last of 171',
  () => {
    const signers = Array.from({ length: 171 }, (_, at) => at)
    const certificate = large.certificate({ kind: 'nullify', height: 1, view: made++ }, signers)
    const signatures = certificate.signatures.map((signed, at) =>
      at < 170 ? signed : { ...signed, signature: new Uint8Array(64) },
    )
    return encodeFrame({
      kind: 'certificate',
      certificate: { ...certificate, signatures } as typeof certificate,
    })
  },
  large,
)
await frameCost(
  'a bundle of 256 votes that nobody signed',
  () =>
    encodeBundle(
      Array.from({ length: 256 }, () => {
        const vote = chain.vote({ kind: 'nullify', height: 1, view: made++ })
        return encodeFrame({ kind: 'vote', vote: { ...vote, signature: new Uint8Array(64) } })
      }),
    ),
  chain,
  'commitments',
)

const set = setOfGenesis(chain.genesis)
const changeContext = {
  set,
  faultModel: 'byzantine' as const,
  height: 5,
  time: 5_000,
  blockIdAt: () => aBlockId,
}
const checkOptions = {
  genesis: chain.genesis,
  isConvicted: () => false,
  verify: verifyOn(chain.genesis.hash),
  changeContext,
}
const key = () => publicKeyOf(sha256(Buffer.from(`${made++}`)))
const newValidators = Array.from({ length: maxRegistrySize - set.validators.length }, () => {
  const nodeKey = key()
  const vrfKey = key() as string as VrfPublicKey
  return { name: '', votingKey: key(), vrfKey, nodeKey, peerId: peerIdOf(nodeKey), power: 0 }
})
const fullRegistry = [...set.validators, ...newValidators]
const reservedCost = (input: string, make: () => Message) =>
  measure('a reserved namespace', input, () => {
    const message = make()
    return { sizeBytes: message.data.length, run: () => checkReservedMessage({ message, ...checkOptions }) }
  })
await reservedCost('a change request for 1,020 new validators that nobody signed', () => {
  const request = { ...set, number: 1, until: 9_000, validators: fullRegistry }
  return messageOfSetChange({ requestBytes: encodeSetRequest(request), approvals: [], ready: [] }, made++)
})
await reservedCost('a change request for 1,020 new validators with forged approvals', () => {
  const request = { ...set, number: 1, until: 9_000, validators: fullRegistry }
  const approvals = [0, 1, 2].map((validator) => ({ validator, signature: new Uint8Array(64).fill(7) }))
  return messageOfSetChange({ requestBytes: encodeSetRequest(request), approvals, ready: [] }, made++)
})
await reservedCost('evidence that nobody signed', () => messageOfEvidence(evidenceOf(3_200)))

await measure('a reply that this node asked for', 'a final block that nobody signed', () => {
  const commitments = [0, 1, 2].map((validator) => commitmentOf(8_000, validator))
  const block = chain.block({ commitments })
  const batches = Array.from({ length: 4 }, () =>
    chain.batch({ messageCount: 10_000, text: '', sizeBytes: 1 }),
  )
  const bytes = encodeFinalBlock({ ...chain.finalBlock(), block, batches })
  const verifier = chain.verifier()
  return {
    sizeBytes: bytes.length,
    run: () => {
      const decoded = decodeFinalBlock(bytes, verifier.context)
      if (!decoded.ok) throw new Error(decoded.reason)
      verifier.verifyFinalBlock(decoded.value)
    },
  }
})

const node = new FakeNode()
const api = createServer(node, { rateLimit: false })
const httpCost = (input: string, make: () => string, url = '/v1/messages', type = 'application/json') =>
  measure('HTTP', input, () => {
    const payload = make()
    const call = { method: 'POST', url, payload, headers: { 'content-type': type } } as const
    return { sizeBytes: payload.length, run: () => api.app.inject(call) }
  })
await httpCost('10,000 messages in an array', () =>
  JSON.stringify(Array.from({ length: 10_000 }, () => ({ data: 'A'.repeat(900), timestamp: made++ }))),
)
await httpCost('nothing but brackets', () => '['.repeat(9_999_999))
await httpCost('as many objects as are allowed, each with another field', () => {
  const first = made++ * 1e6
  return `[${Array.from({ length: 49_999 }, (_, at) => `{"${first + at}a":1}`).join()}]`
})
await httpCost('one list of numbers', () => `[${'0,'.repeat(4_999_990)}0]`)
await httpCost(
  'bytes as a list of numbers',
  () => `{"data":[${'0,'.repeat(4_999_000)}0],"timestamp":1}`,
  '/schedule',
)
await httpCost(
  'an unknown field of numbers',
  () => `{"data":[],"timestamp":${made++},"x":[${'0,'.repeat(4_999_000)}0]}`,
  '/schedule',
)
await api.close()

const methods = new Methods(node)
await measure('blob API', 'a blob of 8 MiB with its commitment', () => {
  const blob = { ...blobOf(blobNamespace('rollup'), 'A'.repeat(8 * 1024 * 1024 - 1)), commitment: 'AAAA' }
  const call = {
    method: 'blob.Submit',
    params: [[blob], null],
    address: '',
    signal: AbortSignal.timeout(9_999),
  }
  return { sizeBytes: blob.data.length, run: () => methods.answer(call).catch(() => undefined) }
})

console.log('| entry point | input | size | CPU time |\n|---|---|---:|---:|')
for (const { entryPoint, input, sizeBytes, ms } of costs) {
  const size =
    sizeBytes < 1024 * 1024
      ? `${Math.ceil(sizeBytes / 1024)} KiB`
      : `${(sizeBytes / 1024 / 1024).toFixed(1)} MiB`
  console.log(`| ${entryPoint} | ${input} | ${size} | ${ms < 1 ? ms.toFixed(2) : ms.toFixed(0)} ms |`)
}
process.exit(0)
