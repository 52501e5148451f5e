// A local EVM that runs whole transactions against the contracts of contracts/, with the gas that a sender pays.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createLegacyTx } from '@ethereumjs/tx'
import { createVM, runTx, type VM } from '@ethereumjs/vm'
import { keccak256 } from '../../../src/core/crypto/portable/ethereum.ts'
import { type AbiValue, encodeCall, encodeValues } from '../../../src/client/ethereum/calldata.ts'

const senderKey = new Uint8Array(32).fill(7)

interface AbiItem {
  readonly type: string
  readonly name?: string
  readonly inputs?: readonly { readonly type: string }[]
}

export interface Artifact {
  readonly abi: readonly AbiItem[]
  readonly bytecode: string
}

export interface Outcome {
  readonly gas: number
  readonly returned: Uint8Array
  /** The data of each event. */
  readonly events: readonly Uint8Array[]
  /** Name of the contract's error, or the EVM's; undefined if the call succeeded. */
  readonly error: string | undefined
}

type Address = NonNullable<Awaited<ReturnType<typeof runTx>>['createdAddress']>

export function artifactOf(name: string): Artifact {
  return JSON.parse(readFileSync(new URL(`../../../contracts/${name}.json`, import.meta.url), 'utf8'))
}

export class Evm {
  readonly #vm: VM
  #nonce = 0n

  private constructor(vm: VM) {
    this.#vm = vm
  }

  static async create(hardfork: 'prague' | 'amsterdam' = 'prague'): Promise<Evm> {
    const vm = await createVM()
    const common = vm.common.copy()
    common.setHardfork(hardfork)
    return new Evm(await createVM({ common }))
  }

  async deploy(name: string, ...values: readonly AbiValue[]): Promise<Contract> {
    const artifact = artifactOf(name)
    return this.deployData(artifact, creationOf(artifact, ...values))
  }

  async deployData(artifact: Artifact, data: Uint8Array): Promise<Contract> {
    const { error, gas, address } = await this.send(artifact, data)
    assert.equal(error, undefined)
    assert(address !== undefined)
    return new Contract(this, { artifact, address, gas })
  }

  /** Sends a transaction. Without an address it makes a contract. */
  async send(
    artifact: Artifact,
    data: Uint8Array,
    to?: Address,
  ): Promise<Outcome & { readonly address: Address | undefined }> {
    const fields = { nonce: this.#nonce, gasPrice: 10n ** 9n, gasLimit: 16_000_000n, data }
    const tx = createLegacyTx(to === undefined ? fields : { ...fields, to }, { common: this.#vm.common })
    this.#nonce += 1n
    const { totalGasSpent, execResult, createdAddress } = await runTx(this.#vm, {
      tx: tx.sign(senderKey),
      skipBalance: true,
      skipBlockGasLimitValidation: true,
    })
    const { exceptionError, returnValue } = execResult
    const error =
      exceptionError === undefined ? undefined : (errorOf(artifact, returnValue) ?? exceptionError.error)
    const events = (execResult.logs ?? []).map(([, , bytes]) => bytes)
    return { gas: Number(totalGasSpent), events, returned: returnValue, error, address: createdAddress }
  }
}

export class Contract {
  readonly address: Address
  /** Gas of its creation. */
  readonly gas: number
  readonly #evm: Evm
  readonly #artifact: Artifact

  constructor(evm: Evm, { artifact, address, gas }: { artifact: Artifact; address: Address; gas: number }) {
    this.#evm = evm
    this.#artifact = artifact
    this.address = address
    this.gas = gas
  }

  /** Its address as an argument. */
  get word(): AbiValue {
    return { word: Buffer.concat([Buffer.alloc(12), this.address.bytes]) }
  }

  /** The result of a function without arguments that returns a number. */
  async number(name: string): Promise<number> {
    return Number(Buffer.from((await this.call(name)).returned).readBigUInt64BE(24))
  }

  /** The same for one that returns bytes. */
  async bytes(name: string): Promise<Buffer> {
    const returned = Buffer.from((await this.call(name)).returned)
    return returned.subarray(64, 64 + returned.readUInt32BE(60))
  }

  /** Sends a transaction to a function, also to one that only reads: its gas is what another contract would pay. */
  call(name: string, ...values: readonly AbiValue[]): Promise<Outcome> {
    const found = this.#artifact.abi.find((item) => item.type === 'function' && item.name === name)
    assert(found !== undefined, `no function ${name}`)
    return this.sendData(encodeCall(signatureOf(found), ...values))
  }

  sendData(data: Uint8Array): Promise<Outcome> {
    return this.#evm.send(this.#artifact, data, this.address)
  }
}

export function creationOf({ bytecode }: Artifact, ...values: readonly AbiValue[]): Uint8Array {
  return Buffer.concat([Buffer.from(bytecode.slice(2), 'hex'), encodeValues(...values)])
}

function errorOf({ abi }: Artifact, returned: Uint8Array): string | undefined {
  const selector = Buffer.from(returned.subarray(0, 4))
  if (selector.toString('hex') === '4e487b71') return 'Panic'
  // An inbox passes on the errors of the contract that it believes.
  const errors = [...abi, ...artifactOf('DiseqLightClient').abi].filter(({ type }) => type === 'error')
  return errors.find((item) => selector.equals(selectorOf(item)))?.name
}

function selectorOf(item: AbiItem): Uint8Array {
  return keccak256(Buffer.from(signatureOf(item))).subarray(0, 4)
}

function signatureOf({ name = '', inputs = [] }: AbiItem): string {
  return `${name}(${inputs.map(({ type }) => type).join(',')})`
}
