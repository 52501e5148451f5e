// Bugs that `--bug` injects into every node: any mutant, or a leak that only real processes show.
import { mutants } from '../mutants/index.ts'
import type { Patch } from '../mutants/patch.ts'

/** Runs `statement` each time that a node publishes a batch of its clients' messages. */
function withEachBatch(statement: string): Patch {
  const from = "else transport.publish({ kind: 'batch', batch }, withinMs)"
  return { file: 'node/replica/pool/own-batches.ts', from, to: `${from}; ${statement}` }
}

/** Runs `statement` after each final block. */
function withEachBlock(statement: string): Patch {
  const from = 'missing.onFinal(event.height)'
  return { file: 'node/replica/replica.ts', from, to: `${from}; ${statement}` }
}

export const leaks = [
  {
    name: 'memory-leak',
    // 1,000 bytes, with the string's header and its slot in the array.
    patch: withEachBlock("(globalThis.leaked ??= []).push(Buffer.alloc(976, 65).toString('latin1'))"),
  },
  {
    name: 'open-files-leak',
    patch: withEachBatch("process.getBuiltinModule('node:fs').openSync('/dev/null')"),
  },
]

/** @throws RangeError for an unknown bug. */
export function patchOf(bug: string): Patch | readonly Patch[] {
  const found = [...leaks, ...mutants].find(({ name }) => name === bug)
  if (found === undefined) throw new RangeError(`--bug: no mutant or leak is called ${bug}`)
  return found.patch
}
