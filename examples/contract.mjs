// Runs what `diseq attest` printed in a new local EVM: one transaction for each line of the files, in their order. A call goes
// to the contract that has its function. docs/guides/ethereum.md has the commands that write the files.
//
// npx node examples/contract.mjs contract.txt call.txt
import { readFileSync } from 'node:fs'
import { keccak_256 } from '@noble/hashes/sha3.js'

const { createVM } = await import('@ethereumjs/vm').catch((error) => {
  if (error.code !== 'ERR_MODULE_NOT_FOUND') throw error
  console.error('This example needs a local EVM: run npm install in the examples folder, or npm install @ethereumjs/vm.')
  process.exit(2)
})

const lines = process.argv.slice(2).flatMap((file) => readFileSync(file, 'utf8').match(/0x\w+/g) ?? [])
if (lines.length === 0) throw new Error('expected the contract file and the call files as arguments')

const contracts = ['DiseqLightClient', 'OrderedInbox'].map((name) =>
  JSON.parse(readFileSync(new URL(import.meta.resolve(`diseq/contracts/${name}.json`)), 'utf8')),
)
const addresses = new Map()
const { evm } = await createVM()

// In ABI encoding each value takes 32 bytes. For dynamic bytes, that value is the offset of their length and content.
const numberAt = (bytes, at) => Number(bytes.readBigUInt64BE(at + 24))
const textAt = (bytes, at) => bytes.toString('utf8', at + 32, at + 32 + numberAt(bytes, at))
const sentences = {
  finalMessage: ({ answer }) => {
    const fields = answer.subarray(32)
    return `final: block ${numberAt(fields, 32)}, index ${numberAt(fields, 64)}, "${textAt(fields, numberAt(fields, 128))}"`
  },
  record: () => 'recorded',
  changeAttesters: ({ event }) => `trusts the attester list from height ${numberAt(event, 0)}`,
  accept: ({ event }) => `accepted: blocks ${numberAt(event, 0)} to ${numberAt(event, 32)}, messages: ${numberAt(event, 64)}`,
}

for (const line of lines) console.log(await run(line))

async function run(line) {
  const data = Buffer.from(line.slice(2), 'hex')
  const made = contracts.find(({ bytecode }) => line.startsWith(bytecode))
  const called = itemOf('function', data)
  const to = addresses.get(called?.contractName)
  if (made === undefined && to === undefined) throw new Error("a call file must come after its contract's file")
  const { createdAddress, execResult } = await evm.runCall({ to, data, gasLimit: 10_000_000n })
  const answer = Buffer.from(execResult.returnValue)
  if (execResult.exceptionError !== undefined)
    return `refused: ${itemOf('error', answer)?.name ?? 'unknown error'}`
  if (made === undefined) return sentences[called.name]({ answer, event: Buffer.from(execResult.logs?.[0]?.[2] ?? []) })
  addresses.set(made.contractName, createdAddress)
  return `${made.contractName} is at ${createdAddress}`
}

/** The function or error with this four-byte selector. */
function itemOf(type, bytes) {
  const selectorOf = ({ name, inputs }) =>
    keccak_256(Buffer.from(`${name}(${inputs.map((input) => input.type).join(',')})`)).subarray(0, 4)
  return contracts
    .flatMap(({ contractName, abi }) => abi.map((item) => ({ ...item, contractName })))
    .find((item) => item.type === type && bytes.subarray(0, 4).equals(selectorOf(item)))
}
