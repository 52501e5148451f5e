// Relays a namespace to an `OrderedInbox` on Ethereum with viem: first any validator set changes, then all new blocks. It exits
// when the inbox is up to date, so run it from a timer. Without --inbox it first deploys both contracts.
//
// PRIVATE_KEY=0x… node relayer.mjs --rpc http://127.0.0.1:8545 --namespace rollup --genesis genesis.json
// PRIVATE_KEY=0x… node relayer.mjs --rpc http://127.0.0.1:8545 --namespace rollup --inbox 0x…
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import lightClient from 'diseq/contracts/DiseqLightClient.json' with { type: 'json' }
import orderedInbox from 'diseq/contracts/OrderedInbox.json' with { type: 'json' }
import { attestedBatch, attesterChanges, attesterList } from 'diseq/ethereum'
import { trustGenesis } from 'diseq/verify'
import { concat, createWalletClient, http, publicActions, toHex } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'

const { values } = parseArgs({
  options: {
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
    rpc: { type: 'string', default: 'http://127.0.0.1:8545' },
    namespace: { type: 'string', default: 'rollup' },
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    inbox: { type: 'string' },
  },
})
const { node: nodes, namespace } = values
if (process.env.PRIVATE_KEY === undefined) fail('Set PRIVATE_KEY to the key of the account that pays for gas.')
const account = privateKeyToAccount(process.env.PRIVATE_KEY)
const ethereum = createWalletClient({ account, transport: http(values.rpc) }).extend(publicActions)

const inbox = { abi: orderedInbox.abi, address: values.inbox ?? (await deploy()) }
const chain = { abi: lightClient.abi, address: await read(inbox, 'chain') }

const { calls, staleReason } = await attesterChanges({ nodes, after: await read(chain, 'attesters') })
for (const { list, signatures, height } of calls) {
  await write(chain, 'changeAttesters', [list, signatures])
  console.log(`relayed the validator set of height ${height}`)
}
if (staleReason !== undefined) fail(`The validators may have changed: ${staleReason}.`)

const list = await read(chain, 'attesters')
for (;;) {
  const from = (await read(inbox, 'doneHeight')) + 1n
  const batch = await attestedBatch({ nodes, namespace, from, list })
  if (batch === undefined) break
  if (batch.power < batch.threshold) fail(`Only ${batch.power} of the required ${batch.threshold} voting power attested.`)
  await write(inbox, 'accept', [batch.range, batch.signatures])
  console.log(`relayed blocks ${batch.from} to ${batch.to}`)
}
console.log(`messages in the inbox: ${await read(inbox, 'messageCount')}`)

/** Deploys a light client that trusts the current validators, verified against the genesis file, and an inbox on top of it. */
async function deploy() {
  const trusted = trustGenesis(readFileSync(values.genesis, 'utf8'))
  if (!trusted.ok) fail(`${values.genesis} is not a genesis file.`)
  const first = await attesterList({ nodes, trust: trusted.value })
  if (first === undefined) fail('Too few validators attest: start them with --attest on.')
  const data = concat([lightClient.bytecode, toHex(first.constructorData)])
  const { contractAddress: client } = await confirm(await ethereum.sendTransaction({ data }))
  const args = [client, toHex(new TextEncoder().encode(namespace)), 1n]
  const { abi, bytecode } = orderedInbox
  const { contractAddress } = await confirm(await ethereum.deployContract({ abi, bytecode, args }))
  console.log(`deployed the inbox at ${contractAddress}`)
  return contractAddress
}

function read(contract, functionName) {
  return ethereum.readContract({ ...contract, functionName })
}

async function write(contract, functionName, byteArrays) {
  const args = byteArrays.map((bytes) => toHex(bytes))
  await confirm(await ethereum.writeContract({ ...contract, functionName, args }))
}

async function confirm(hash) {
  const receipt = await ethereum.waitForTransactionReceipt({ hash })
  if (receipt.status !== 'success') fail(`Transaction ${hash} reverted.`)
  return receipt
}

function fail(message) {
  console.error(message)
  process.exit(1)
}
