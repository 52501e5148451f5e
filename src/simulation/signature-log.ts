// The ground truth of a run: which key signed which message. Every signature of a run is made through these schemes,
// so checks/authenticity.ts can judge one without verifying it.
import type { PublicKey } from '../core/types/index.ts'
import type { SimulatedSchemes } from './schemes.ts'

export class SignatureLog {
  /** The given schemes, which log each signature that they make. */
  readonly schemes: SimulatedSchemes
  readonly #bySignature = new Map<string, { readonly key: PublicKey; readonly message: Buffer }>()

  constructor(schemes: SimulatedSchemes) {
    this.schemes = {
      ...schemes,
      secretsOf: (identity, kind) => {
        const { sign, prove } = schemes.secretsOf(identity, kind)
        const key = kind === 'voting' ? identity.votingKey : identity.nodeKey
        const signAndLog = (message: Uint8Array) => {
          const signature = sign(message)
          this.#bySignature.set(textOf(signature), { key, message: Buffer.from(message) })
          return signature
        }
        return { sign: signAndLog, prove }
      },
    }
  }

  /** Whether the key has made this signature, over the concatenation of `prefix` and `body`. */
  has(signature: Uint8Array, signed: { key: PublicKey; prefix: Uint8Array; body: Uint8Array }): boolean {
    const { key, prefix, body } = signed
    const made = this.#bySignature.get(textOf(signature))
    return (
      made?.key === key &&
      made.message.subarray(0, prefix.length).equals(prefix) &&
      made.message.subarray(prefix.length).equals(body)
    )
  }
}

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1')
}
