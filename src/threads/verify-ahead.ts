// Pre-verifies blocks from block sync on a worker thread while the main thread applies earlier ones. Valid results are
// cached where they are needed later: signatures in the network's verifier, VRF proofs here. Anything else is verified
// when the block is applied, as it would be without the worker, so this is purely an optimization.
import type { FinalBlock } from '../codec/index.ts'
import type { FrameVerifier, KnownSets } from '../network/frames/verify.ts'
import { nativeSchemes, type Schemes } from '../replica/index.ts'
import type { Block, Genesis } from '../types/index.ts'
import { BoundedMap } from '../util/bounded-map.ts'
import type { Claims, Findings, VrfClaim } from './verifying-thread.ts'

/** More than the number of blocks that block sync buffers. */
const rememberedProofs = 256

type VrfProof = Parameters<Schemes['verifyVrf']>[0]

export class VerifyAhead {
  readonly #genesis: Genesis
  readonly #sets: Pick<KnownSets, 'newest'>
  readonly #verifier: FrameVerifier
  readonly #find: (claims: Claims) => Promise<Findings | undefined>
  /** Output of each valid proof, by `keyOf`. */
  readonly #outputs = new BoundedMap<string, Uint8Array>(rememberedProofs)
  /** The native schemes, backed by the cache of pre-verified results. */
  readonly schemes: Schemes = {
    ...nativeSchemes,
    verifyVrf: (proof) => this.#outputs.get(keyOf(proof)) ?? nativeSchemes.verifyVrf(proof),
  }

  /** @param options.find returns the valid claims, or undefined; must not reject. */
  constructor(options: {
    genesis: Genesis
    sets: Pick<KnownSets, 'newest'>
    verifier: FrameVerifier
    find: (claims: Claims) => Promise<Findings | undefined>
  }) {
    this.#genesis = options.genesis
    this.#sets = options.sets
    this.#verifier = options.verifier
    this.#find = options.find
  }

  /** Resolves when the block has been pre-verified.
   *  @param previous the previous block, as claimed by the sender. */
  async verify(final: FinalBlock, previous: Block | undefined): Promise<void> {
    const wanted = this.#verifier.unverifiedOf(final)
    const vrf = previous === undefined ? undefined : this.#vrfClaimOf(final.block, previous)
    const signatures = wanted.map(({ signed }) => signed)
    const findings = await this.#find(vrf === undefined ? { signatures } : { signatures, vrf })
    if (findings === undefined) return
    this.#verifier.remember(wanted.filter((_, at) => findings.holds[at] === true))
    if (vrf === undefined || findings.vrf === undefined) return
    const { alpha, output } = findings.vrf
    this.#outputs.set(keyOf({ publicKey: vrf.publicKey, alpha, proof: vrf.proof }), output)
  }

  #vrfClaimOf({ header }: Block, previous: Block): VrfClaim | undefined {
    const publicKey = this.#sets.newest.set.validators[header.leader]?.vrfKey
    if (publicKey === undefined) return undefined
    const { height, vrfProof } = header
    const { hash } = this.#genesis
    return { publicKey, genesisHash: hash, height, previousProof: previous.header.vrfProof, proof: vrfProof }
  }
}

/** The key is unambiguous: alpha and proof have fixed lengths, and the public key's text is the remainder. */
function keyOf({ publicKey, alpha, proof }: VrfProof): string {
  return `${publicKey}/${Buffer.from(alpha).toString('latin1')}/${Buffer.from(proof).toString('latin1')}`
}
