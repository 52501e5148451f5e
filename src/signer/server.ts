// Serves the nodes of one validator on streams. desk.ts answers them.
import type { Duplex } from 'node:stream'
import { SigningRefused, StorageError } from '../storage/index.ts'
import { type Client, SignerDesk, type SignerDeskOptions } from './desk.ts'
import { readLines, readQuestion, writeLine } from './wire.ts'

export interface SignerServerOptions extends SignerDeskOptions {
  /** Called after a failed write to the record. The process has to stop. */
  readonly onFatal: (error: unknown) => void
}

/** A node asks for the state every second. One that is silent in so many looks in a row is gone, whatever TCP believes. */
const lookEveryMs = 2_000
const silentLooksMax = 5

export class SignerServer {
  readonly #options: SignerServerOptions
  readonly #desk: SignerDesk

  constructor(options: SignerServerOptions) {
    this.#options = options
    this.#desk = new SignerDesk(options)
  }

  /** Serves a node until the stream ends.
   *  @param name for the log. */
  serve(stream: Duplex, name: string): void {
    const { log } = this.#options
    const client: Client = { name, isKnown: false }
    let silentLooks = 0
    const looks = setInterval(() => {
      if (++silentLooks > silentLooksMax) stream.destroy(new Error('idle timeout'))
    }, lookEveryMs).unref()
    let reason = 'it closed the connection'
    stream.on('error', (error) => {
      reason = error.message
    })
    stream.on('close', () => {
      clearInterval(looks)
      this.#desk.leave(client)
      if (client.isKnown) log.info({ node: name, reason }, 'node disconnected')
    })
    readLines(stream, (value) => {
      silentLooks = 0
      const { id, question } = readQuestion(value)
      if (!client.isKnown && question.ask !== 'hello') throw new Error('it did not send a hello')
      this.#desk.answer(question, client).then(
        (answer) => {
          if (question.ask === 'hello') this.#desk.arrive(client)
          writeLine(stream, { id, state: this.#desk.stateFor(client), answer })
        },
        (error: unknown) => {
          if (isOfDisk(error)) {
            // Without an answer the node asks again, when the signer is back.
            this.#options.onFatal(error)
            return
          }
          writeLine(stream, { id, error: error instanceof Error ? error.message : String(error) })
        },
      )
    })
  }

  /** Tells a node why it is not served, and ends the stream. */
  refuse(stream: Duplex, reason: string): void {
    stream.on('error', () => undefined)
    writeLine(stream, { id: 0, error: reason })
    stream.end()
  }
}

/** Whether the record could not be written, by this request or by one before. */
function isOfDisk(error: unknown): boolean {
  return error instanceof StorageError || (error instanceof SigningRefused && error.code === 'record-failed')
}
