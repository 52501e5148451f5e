// Preloaded into a node to put it on a host with 200 MiB of memory and 1 GiB of free disk. On SIGUSR2, it leaks until 85%
// of its heap is in use.
const promises = require('node:fs/promises')
const { getHeapStatistics } = require('node:v8')

process.constrainedMemory = () => 200 * 2 ** 20
promises.statfs = async () => ({ bavail: 2 ** 18, bsize: 4096 })
require('node:module').syncBuiltinESMExports()

const leaked = []
process.on('SIGUSR2', () => {
  globalThis.gc()
  const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics()
  for (let size = used; size < 0.85 * limit; size += 2 ** 20) leaked.push(new Array(2 ** 17).fill(0.5))
})
