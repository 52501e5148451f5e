// The entry point of a helper thread of verify-many.ts. Nothing imports this file.
import { parentPort } from 'node:worker_threads'
import type { PublicKey } from '../../types/index.ts'
import { signatureBytes } from '../portable/encoding.ts'
import { verifySignature } from './ed25519.ts'
import { type Job, states } from './verify-job.ts'

parentPort?.on('message', (job: Job | undefined) => (job === undefined ? parentPort?.close() : help(job)))

function help({ progress, keys, bytes: shared, offsets }: Job): void {
  // Native code expects memory that no other thread can change.
  const bytes = shared.slice()
  for (let index = keys.length - 1; index >= 0; index--) {
    if (Atomics.compareExchange(progress, index, states.open, states.taken) !== states.open) continue
    const claim = bytes.subarray(offsets[index], offsets[index + 1])
    const isValid = verifySignature({
      publicKey: keys[index] as PublicKey,
      signature: claim.subarray(0, signatureBytes),
      message: claim.subarray(signatureBytes),
    })
    Atomics.store(progress, index, isValid ? states.valid : states.invalid)
  }
}
