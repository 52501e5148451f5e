// Provokes Node's abort "Lazy deopt after a fast API call" unless the workaround prevents it. It needs
// --allow-natives-syntax. An optimized function depends on an object shape that dies. Large buffers make a collection due, which
// then starts inside Buffer.compare, when that gives the small array a backing store.
import { disableFastApiCalls } from '../../../src/cli/fast-api-calls.ts'

const provoke = new Function(`
  const other = Buffer.alloc(32, 1)
  function optimized(round) {
    const compare = new Function('shape', 'a', 'b', '/*' + round + '*/ return (shape === null ? 0 : shape.x) + Buffer.compare(a, b)')
    const shape = { ['p' + round]: 1, x: 1 };
    %PrepareFunctionForOptimization(compare)
    for (let count = 0; count < 200; count++) compare(shape, other, other), compare(null, other, other);
    %OptimizeFunctionOnNextCall(compare)
    compare(shape, other, other)
    return compare
  }
  for (let round = 0; round < 20; round++) {
    const compare = optimized(round)
    for (let count = 0; count < 200 && %ActiveTierIsTurbofan(compare); count++) {
      const small = new Uint8Array(32)
      globalThis.large = Buffer.allocUnsafeSlow(2 ** 20)
      compare(null, small, other)
    }
  }`)

disableFastApiCalls()
provoke()
