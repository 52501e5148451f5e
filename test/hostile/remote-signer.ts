// The remote signer of a hostile run, on a host of its own.
import assert from 'node:assert/strict'
import type { SignerAddress } from '../../src/state/home/signer-address.ts'
import { SignerProcess } from '../support/signer-process.ts'
import { addressOf, nameOf, onHost } from './hosts.ts'
import type { TestbedSigner } from './testbed.ts'

const port = 7070

export class RemoteSigner implements TestbedSigner {
  readonly home: string
  readonly #process: SignerProcess
  readonly #host: number
  readonly #nodeKey: string
  #key = ''

  constructor({ home, host, nodeKey }: { home: string; host: number; nodeKey: string }) {
    this.home = home
    this.#host = host
    this.#nodeKey = nodeKey
    // The testbed kills it when it closes.
    this.#process = new SignerProcess({ after: () => undefined }, home)
    this.#process.launcher = onHost(host)
  }

  /** Call after the first start. */
  address(isByName: boolean): SignerAddress {
    return { host: isByName ? nameOf(this.#host) : addressOf(this.#host), port, key: this.#key }
  }

  async start(): Promise<void> {
    const listen = `${addressOf(this.#host)}:${port}`
    const output = await this.#process.start(['--listen', listen, '--node', this.#nodeKey])
    this.#key = /tls:\/\/\S+\/([0-9a-f]{64})/.exec(output)?.[1] ?? assert.fail(`no address in: ${output}`)
  }

  kill(): Promise<void> {
    return this.#process.end('SIGKILL')
  }
}
