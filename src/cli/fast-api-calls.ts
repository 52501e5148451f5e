// Works around an abort of Node 26: "Lazy deopt after a fast API call". V8 keeps the bytes of an array of up to 64 bytes in its
// heap, and allocates a buffer for them when native code first needs one. If optimized code has made a fast API call, and that
// allocation starts a garbage collection which invalidates the caller, V8 aborts the process.
//
// That affects `compare`, `equals`, `indexOf`, `copy` and `write` of `Buffer`, `isUtf8` and `timingSafeEqual`, also in libraries.
// Avoiding each of them would be fragile, whereas an ordinary call costs only 5 to 20 ns more than a fast one.
import { setFlagsFromString } from 'node:v8'

/** Call before any code is optimized. The setting also applies to worker threads. */
export function disableFastApiCalls(): void {
  // V8 prints an error for an unknown flag. Node 26 has V8 14.
  if (process.versions.v8.startsWith('14.')) setFlagsFromString('--no-turbo-fast-api-calls')
}
