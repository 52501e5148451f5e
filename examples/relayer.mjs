// Relays a namespace to an `OrderedInbox` on Ethereum with viem (docs/guides/ethereum.md): first any validator set changes, then
// the blocks that were final at its start. Run it from a timer. Without --inbox it first deploys both contracts.
//
// It stores nothing, and derives each transaction from the state of both chains, so it may be killed at any point. It replaces
// any pending transaction of its account, so give it an account of its own.
//
// PRIVATE_KEY=0x… node relayer.mjs --rpc http://127.0.0.1:8545 --namespace rollup --genesis genesis.json
// PRIVATE_KEY=0x… node relayer.mjs --rpc http://127.0.0.1:8545 --namespace rollup --inbox 0x…
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Client, isPruned } from 'diseq/client'
import lightClient from 'diseq/contracts/DiseqLightClient.json' with { type: 'json' }
import orderedInbox from 'diseq/contracts/OrderedInbox.json' with { type: 'json' }
import { attestedBatch, attesterChanges, attesterList, inboxConstructorData } from 'diseq/ethereum'
import { trustGenesis } from 'diseq/verify'
import { concat, createWalletClient, getContractAddress, http, keccak256, publicActions, toHex } from 'viem'
import { privateKeyToAccount } from 'viem/accounts'

// The full messages of viem quote the RPC URL, which often contains a key.
process.on('uncaughtException', (error) =>
  fail(error.shortMessage ? `Ethereum: ${error.shortMessage} ${error.details ?? ''}` : error.message),
)

const { values } = parseArgs({
  options: {
    node: { type: 'string', multiple: true, default: [process.env.DISEQ_NODE || 'http://127.0.0.1:8080'] },
    'token-file': { type: 'string', default: process.env.DISEQ_TOKEN_FILE ?? '' },
    rpc: { type: 'string', default: 'http://127.0.0.1:8545' },
    namespace: { type: 'string', default: 'rollup' },
    genesis: { type: 'string', default: '.diseq/node0/genesis.json' },
    inbox: { type: 'string' },
    from: { type: 'string' },
    'max-lag': { type: 'string' },
    'max-fee': { type: 'string', default: '200' },
    'replace-after': { type: 'string', default: '60' },
  },
})
const { namespace } = values
const [firstHeight, maxLag, maxFeeGwei, replaceAfterSeconds] = ['from', 'max-lag', 'max-fee', 'replace-after'].map(numberOf)
const feeCap = BigInt(Math.round(maxFeeGwei * 1e9))
/** How geth, Nethermind, Besu, Erigon and reth refuse a fee, or a transaction that they already have. */
const needsHigherFees = /underpriced|already ?(known|imported)|known transaction|too ?low|below .*minimum|base ?fee|replace/i
// Wallets export keys with or without 0x.
const privateKey = /^\s*(?:0x)?([0-9a-f]{64})\s*$/i.exec(process.env.PRIVATE_KEY ?? '')?.[1]
if (!privateKey) fail('Set PRIVATE_KEY to the key of the account that pays for gas: 64 hex digits.')
const account = privateKeyToAccount(`0x${privateKey}`)
const ethereum = createWalletClient({ account, transport: http(values.rpc) }).extend(publicActions)
const nodes = withTokens(values.node)
const statuses = await statusesOfNodes()
const [{ finalHeight: lastHeight, eraBlocks, genesisHash }] = statuses
// On a chain with eras a new validator may have skipped all but the last era.
const allowedLag = maxLag ?? (eraBlocks ? eraBlocks / 2 : Infinity)

const inbox = { abi: orderedInbox.abi, address: values.inbox ?? (await deploy()) }
const chain = { abi: lightClient.abi, address: await read(inbox, 'chain') }
if ((await read(inbox, 'namespaceHash')) !== keccak256(toHex(namespace)))
  fail(`The inbox is not for the namespace "${namespace}": check --namespace.`)
// The contract names the genesis file, so a node's copy of it can be verified.
const { value: trust } = trustGenesis(await new Client({ nodes }).genesis())
if ((await read(chain, 'genesisHash')) !== `0x${trust?.genesis.hash}`) fail('The inbox is for another chain: check --node.')

/** Ranges that start at or before this block are worth a transaction, even if they are empty. */
let wantedHeight = lastHeight - Number(await read(inbox, 'doneHeight')) > allowedLag ? lastHeight : 0
await sendAll(async () => {
  const list = await read(chain, 'attesters')
  return (await nextChange(list)) ?? (await nextRange(list))
})
console.log(`messages in the inbox: ${await read(inbox, 'messageCount')}`)

// What to send

async function nextChange(list) {
  const { calls, isComplete, staleReason } = await attesterChanges({ nodes, trust, after: list })
  const [call] = calls
  if (call !== undefined)
    return { to: chain.address, data: toHex(call.data), report: `relayed the validator set of height ${call.height}` }
  if (staleReason !== undefined) fail(`The validators may have changed: ${staleReason}.`)
  if (!isComplete) console.error("Note: the validators have not signed a handover from the contract's list to the latest yet.")
}

async function nextRange(list) {
  const from = Number(await read(inbox, 'doneHeight')) + 1
  if (from > lastHeight) return undefined
  const batch = await requireRange(from, list)
  // The inbox allows no gaps, so an empty range is needed if a later one has messages.
  for (let ahead = batch; from > wantedHeight; ) {
    if (ahead.count > 0) wantedHeight = ahead.to
    else if (ahead.to === lastHeight) return undefined
    else ahead = await requireRange(ahead.to + 1, list)
  }
  return { to: inbox.address, data: toHex(batch.data), report: `relayed blocks ${from} to ${batch.to}` }
}

async function requireRange(from, list) {
  const { batch, problem } = await attest({ from, to: lastHeight, list })
  return batch ?? fail(problem)
}

/** A range that the contract accepts, or the reason why there is none. */
async function attest(range) {
  try {
    const batch = await attestedBatch({ nodes, namespace, ...range })
    if (batch === undefined) return { problem: `No node that responds has block ${range.from}.` }
    const { power, threshold, silent, declined } = batch
    if (power >= threshold) return { batch }
    const { validators } = await new Client({ nodes }).validators()
    const nameOf = (index) => validators[index]?.name || `validator ${index}`
    const parts = [
      `Only ${power} of the required ${threshold} voting power attested blocks ${batch.from} to ${batch.to}`,
      ...silent.map((index) => `${nameOf(index)} did not respond`),
      ...declined.map((index) => `${nameOf(index)} has pruned them, is behind, or lacks "attest: on"`),
    ]
    return { problem: `${parts.join('; ')}.` }
  } catch (error) {
    if (!isPruned(error)) throw error
    return { problem: `Block ${range.from} is pruned: ${error.message}` }
  }
}

/** Deploys a light client that trusts the current validators, verified against the genesis file, and an inbox on top of it. If the
 *  account's last transaction has created either, it continues from there. */
async function deploy() {
  const trusted = trustGenesis(readFileSync(values.genesis, 'utf8'))
  if (!trusted.ok) fail(`${values.genesis} is not a genesis file.`)
  const first = await attesterList({ nodes, trust: trusted.value })
  if (first === undefined) fail('Too few validators attest: start them with --attest on.')
  const from = await startOfInbox(first.list)
  const isLightClient = async (address) =>
    (await probe({ abi: lightClient.abi, address }, 'genesisHash')) === `0x${genesisHash}` &&
    (await read({ abi: lightClient.abi, address }, 'firstAttesters')) === toHex(first.list)
  const isInbox = async (contract) =>
    (await probe(contract, 'namespaceHash')) === keccak256(toHex(namespace)) &&
    (await read(contract, 'firstHeight')) === BigInt(from) &&
    (await isLightClient(await read(contract, 'chain')))
  const firstNonces = new Map()
  let address
  await sendAll(async (nonce) => {
    address = getContractAddress({ from: account.address, nonce: BigInt(Math.max(0, nonce - 1)) })
    if (await isInbox({ abi: orderedInbox.abi, address })) return undefined
    const [{ bytecode }, constructorData] = (await isLightClient(address))
      ? [orderedInbox, inboxConstructorData({ lightClient: address, namespace, from })]
      : [lightClient, first.constructorData]
    // A load-balanced RPC service may not show a contract that it has just mined, and each repeat would cost gas.
    if (nonce > (firstNonces.get(bytecode) ?? nonce)) fail(`Ethereum does not show the new contract at ${address}: run again.`)
    firstNonces.set(bytecode, nonce)
    return { data: concat([bytecode, toHex(constructorData)]) }
  })
  console.log(`deployed the inbox at ${address}`)
  if (from > 1) console.log(`it starts at block ${from}, and omits earlier messages`)
  return address
}

/** An inbox that starts at a pruned block could never accept a range. */
async function startOfInbox(list) {
  if (firstHeight > lastHeight) return firstHeight
  const oldest = statuses.map((status) => status.firstHeight ?? 1).sort((a, b) => a - b)
  let result
  for (const from of new Set(firstHeight === undefined ? oldest : [firstHeight])) {
    result = await attest({ from, to: from, list })
    if (result.batch !== undefined) return from
  }
  fail(`${result.problem} Pass --from with a block that the validators attest.`)
}

// How to send it

/** Sends the transactions that `plan` returns, one at a time, until it returns none. */
async function sendAll(plan) {
  for (let failureCount = 0; ; ) {
    // Read before the state, so that a transaction of an earlier run that is mined meanwhile voids this one.
    const nonce = await minedNonce()
    const transaction = await plan(nonce)
    if (transaction === undefined) return
    try {
      await send(transaction, nonce)
      failureCount = 0
    } catch (error) {
      // Another relayer may have been first.
      if (++failureCount === 3) throw error
    }
  }
}

/** Raises the fees until a transaction with this nonce is mined, which may be one of an earlier run. */
async function send({ to, data, report }, nonce) {
  // In the pending block, the call would follow the one that it replaces, and revert.
  const gas = await ethereum.estimateGas({ account: account.address, to, data, blockTag: 'latest', prepare: false })
  const hashes = []
  let fees = { maxFeePerGas: 0n, maxPriorityFeePerGas: 0n }
  while ((await minedNonce()) <= nonce) {
    fees = await raise(fees)
    const hash = await ethereum.sendTransaction({ to, data, gas, nonce, ...fees }).catch((error) => {
      // No standard method returns the fees of a pending transaction, but a refused attempt costs nothing.
      if (!needsHigherFees.test(error.details)) throw error
    })
    if (hash !== undefined) hashes.push(hash)
    else if (fees.maxPriorityFeePerGas < feeCap) continue
    if (await isMinedInTime(nonce)) break
    if (fees.maxFeePerGas === feeCap)
      fail(`Ethereum has not mined nonce ${nonce} at the cap of ${maxFeeGwei} gwei: run again later, or raise --max-fee.`)
  }
  for (const hash of hashes) {
    const receipt = await ethereum.request({ method: 'eth_getTransactionReceipt', params: [hash] })
    if (receipt?.status === '0x0') throw new Error(`Transaction ${hash} reverted.`)
    if (receipt && report) console.log(report)
  }
}

/** A quarter more, or the market's fees if those are higher, up to the cap. A replacement must raise both by a tenth. */
async function raise(fees) {
  const market = await ethereum.estimateFeesPerGas()
  const raised = (name) => {
    const least = (fees[name] * 5n) / 4n + 1n
    const fee = market[name] > least ? market[name] : least
    return fee < feeCap ? fee : feeCap
  }
  return { maxFeePerGas: raised('maxFeePerGas'), maxPriorityFeePerGas: raised('maxPriorityFeePerGas') }
}

async function isMinedInTime(nonce) {
  const untilMs = performance.now() + 1_000 * replaceAfterSeconds
  while ((await minedNonce()) <= nonce) {
    if (performance.now() >= untilMs) return false
    await sleep(1_000)
  }
  return true
}

function minedNonce() {
  return ethereum.getTransactionCount({ address: account.address, blockTag: 'latest' })
}

function read(contract, functionName) {
  return ethereum.readContract({ ...contract, functionName })
}

/** Like `read`; undefined if the address has no such function. */
function probe(contract, functionName) {
  return read(contract, functionName).catch((error) => {
    if (!/revert|returned no data/i.test(error.shortMessage)) throw error
  })
}

// Options

/** A token file has a line `URL TOKEN` for each node, or the token of the only one. */
function withTokens(urls) {
  const file = values['token-file']
  const text = file ? readFileSync(file, 'utf8') : (process.env.DISEQ_TOKEN ?? '')
  const lines = text.split('\n').map((line) => line.replace(/(^|\s)#.*|(export\s+)?DISEQ_TOKEN=|["']/g, '').match(/\S+/g) ?? [])
  const canonical = (url) => URL.parse(url)?.href.replace(/\/+$/, '')
  const single = lines.find((words) => words.length === 1)?.[0]
  return urls.map((url) => {
    if (URL.parse(url)?.password) return url
    const own = lines.find((words) => words.length === 2 && canonical(words[0]) === canonical(url))?.[1]
    // Every node that receives a token can use it at the others.
    if (!own && single && urls.length > 1) fail('With several nodes, each token needs a line "URL TOKEN" in --token-file.')
    return { url, token: own ?? single }
  })
}

/** The statuses of the nodes that respond, the highest first. */
async function statusesOfNodes() {
  const results = await Promise.allSettled(nodes.map((node) => new Client({ nodes: [node] }).status()))
  for (const { reason } of results) if (reason) console.error(reason.message)
  const found = results.flatMap(({ value }) => value ?? [])
  if (found.length === 0) fail('No node is usable: check --node and --token-file.')
  return found.sort((a, b) => b.finalHeight - a.finalHeight)
}

function numberOf(option) {
  const text = values[option]
  if (text === undefined) return undefined
  const [pattern, kind] = option === 'from' ? [/^[1-9]\d*$/, 'block height'] : [/^\d+(\.\d+)?$/, 'number']
  return pattern.test(text) ? Number(text) : fail(`--${option}: expected a ${kind}, got "${text}".`)
}

function fail(message) {
  console.error(message)
  process.exit(1)
}
