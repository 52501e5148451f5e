// A benchmark that measures real time imports this file, which prints the machine's steal time when the process ends.
import { machineTime, stealShareOf } from '../src/cli/load/index.ts'

const start = machineTime()
process.on('exit', (code) => {
  const share = stealShareOf(start, machineTime())
  if (code === 0 && share !== undefined) console.error(`Steal time: ${(100 * share).toFixed(1)}%.`)
})
