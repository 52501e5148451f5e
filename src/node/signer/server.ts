// The remote signer's server: handles the connections from one validator's nodes and dispatches to service.ts.
import type { Duplex } from 'node:stream'
import { SigningRefused, StorageError } from '../../state/storage/index.ts'
import { errorMessage } from '../../util/errors.ts'
import { type Client, SignerService, type SignerServiceOptions } from './service.ts'
import { readLines, readMethodCall, writeLine } from './wire.ts'

export interface SignerServerOptions extends SignerServiceOptions {
  /** Called when a write to the signing record fails. The process must stop. */
  readonly onFatal: (error: unknown) => void
}

/** Interval between checks for an idle connection. A node polls the signer every second, so a node that stays silent
 *  for more than `silentPollsMax` consecutive checks is dead, whatever the TCP state. */
const pollIntervalMs = 2_000
const silentPollsMax = 5

export class SignerServer {
  readonly #options: SignerServerOptions
  readonly #service: SignerService

  constructor(options: SignerServerOptions) {
    this.#options = options
    this.#service = new SignerService(options)
  }

  /** Serves a node until the stream ends.
   *  @param name the node's name in the log. */
  serve(stream: Duplex, name: string): void {
    const { log } = this.#options
    const client: Client = { name, isKnown: false }
    let silentPolls = 0
    const pollTimer = setInterval(() => {
      if (++silentPolls > silentPollsMax) stream.destroy(new Error('idle timeout'))
    }, pollIntervalMs).unref()
    let reason = 'it closed the connection'
    stream.on('error', (error) => {
      reason = error.message
    })
    stream.on('close', () => {
      clearInterval(pollTimer)
      this.#service.leave(client)
      if (client.isKnown) log.info({ node: name, reason }, 'node disconnected')
    })
    readLines(stream, (value) => {
      silentPolls = 0
      const { id, question } = readMethodCall(value)
      if (!client.isKnown && question.ask !== 'hello') throw new Error('it did not send a hello')
      this.#service.answer(question, client).then(
        (answer) => {
          if (question.ask === 'hello') this.#service.arrive(client)
          writeLine(stream, { id, state: this.#service.stateFor(client), answer })
        },
        (error: unknown) => {
          if (isOfDisk(error)) {
            // Send no reply, so that the node retries when the signer is back.
            this.#options.onFatal(error)
            return
          }
          writeLine(stream, { id, error: errorMessage(error) })
        },
      )
    })
  }

  /** Tells a node why it is refused, and ends the stream. */
  refuse(stream: Duplex, reason: string): void {
    stream.on('error', () => undefined)
    writeLine(stream, { id: 0, error: reason })
    stream.end()
    // A stream with unread data never sees the other side close.
    stream.resume()
  }
}

/** Whether a write to the record failed, in this request or an earlier one. */
function isOfDisk(error: unknown): boolean {
  return error instanceof StorageError || (error instanceof SigningRefused && error.code === 'record-failed')
}
