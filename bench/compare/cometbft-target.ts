// CometBFT over JSON-RPC: sends transactions in arrays of `broadcast_tx_sync`, and reads blocks by a subscription to
// one node.
import { type FinalMessages, headBytes, type SubmitResult } from '../../src/cli/load/index.ts'
import { HttpTarget } from './http-target.ts'
import { jsonFrom } from './peer-processes.ts'

/** A full mempool gives no retry delay. A block takes about this long. */
const retryAfterMs = 50
const keyDigits = 2 * headBytes
/** Base64 digits that contain the key. */
const keyBase64Digits = 24

/** The application accepts each `key=value` once, without another `=` or a `:`. The key is the message's head in
 *  hex. */
export function txOf(message: Uint8Array): Buffer {
  const tx = Buffer.from(message)
  for (let at = 0; at < tx.length; at++) {
    if (tx[at] === 0x3a || tx[at] === 0x3d) tx[at] = 0x2e
  }
  const head = `${Buffer.from(message.subarray(0, headBytes)).toString('hex')}=`
  if (tx.length <= head.length) return Buffer.from(`${head}.`, 'latin1')
  tx.write(head, 0, 'latin1')
  return tx
}

/** Messages of a block's transactions, which are given in base64. */
export function finalOf(txs: readonly string[]): FinalMessages {
  return {
    heads: txs.map((tx) => {
      const key = Buffer.from(tx.slice(0, keyBase64Digits), 'base64').toString('latin1', 0, keyDigits)
      return Buffer.from(key, 'hex')
    }),
    dataBytes: txs.reduce((sum, tx) => sum + Buffer.byteLength(tx, 'base64'), 0),
  }
}

interface Reply {
  readonly id: number
  readonly result?: { readonly code: number; readonly log: string }
  readonly error?: { readonly message: string; readonly data?: string }
}

/** Result of one request's calls. @throws Error if one failed for another reason than a full mempool. */
export function submitResultOf(replies: readonly Reply[]): SubmitResult {
  const refused = new Set<number>()
  for (const { id, result, error } of replies) {
    if (result?.code === 0) continue
    const reason = result?.log ?? `${error?.message} ${error?.data}`
    if (!reason.includes('mempool is full')) throw new Error(reason)
    refused.add(id)
  }
  if (refused.size === 0) return { kind: 'accepted' }
  return refused.size === replies.length
    ? { kind: 'refused', retryAfterMs }
    : { kind: 'partly', refused, retryAfterMs }
}

interface BlockEvent {
  readonly error?: { readonly message: string }
  readonly result?: { readonly data?: { readonly value: { readonly block: Block } } }
}

interface Block {
  readonly header: { readonly height: string }
  readonly data: { readonly txs: readonly string[] | null }
}

export class CometbftTarget extends HttpTarget {
  readonly name = 'cometbft'

  async submit(endpoint: number, messages: readonly Uint8Array[]): Promise<SubmitResult> {
    const calls = messages.map(
      (message, id) =>
        `{"jsonrpc":"2.0","id":${id},"method":"broadcast_tx_sync","params":{"tx":"${txOf(message).toString('base64')}"}}`,
    )
    const text = calls.length === 1 ? calls.join('') : `[${calls.join(',')}]`
    const reply = await this.pool(endpoint).request('/', Buffer.from(text))
    // A single failed call has status 500, but the same form of reason.
    const body = JSON.parse(reply.body.toString()) as Reply | readonly Reply[]
    const replies = Array.isArray(body) ? body : [body]
    if (replies.length !== messages.length)
      throw new Error(`${replies.length} answers to ${messages.length} calls`)
    return submitResultOf(replies)
  }

  follow(onFinal: (block: FinalMessages) => void, onLost: (error: Error) => void): Promise<() => void> {
    const blocks = new BlockLine(this.reader, onFinal)
    let isEnded = false
    return new Promise((resolve, reject) => {
      let socket: WebSocket
      const end = () => {
        isEnded = true
        socket.close()
        this.closePools()
      }
      const lost = (reason: string) => {
        if (isEnded) return
        end()
        const error = new Error(reason)
        reject(error)
        onLost(error)
      }
      const subscribe = () => {
        let isSubscribed = false
        socket = new WebSocket(`${this.reader.replace('http', 'ws')}/websocket`)
        socket.addEventListener('open', () => {
          const params = { query: "tm.event='NewBlock'" }
          socket.send(JSON.stringify({ jsonrpc: '2.0', id: 0, method: 'subscribe', params }))
        })
        // A node that is short of CPU time misses the deadlines of its own connections, and closes them.
        socket.addEventListener('close', () => {
          if (isSubscribed && !isEnded) subscribe()
          else lost('the subscription failed')
        })
        socket.addEventListener('message', ({ data }) => {
          const event = JSON.parse(String(data)) as BlockEvent
          if (event.error !== undefined) return lost(event.error.message)
          isSubscribed = true
          resolve(end)
          const block = event.result?.data?.value.block
          if (block !== undefined) blocks.take(block).catch((error: unknown) => lost(String(error)))
        })
      }
      subscribe()
    })
  }
}

/** Delivers blocks in order. The node drops events for slow subscribers, so missing blocks are fetched. */
class BlockLine {
  readonly #node: string
  readonly #onFinal: (block: FinalMessages) => void
  #next: number | undefined
  #last: Promise<void> = Promise.resolve()

  constructor(node: string, onFinal: (block: FinalMessages) => void) {
    this.#node = node
    this.#onFinal = onFinal
  }

  take(block: Block): Promise<void> {
    const height = Number(block.header.height)
    const first = this.#next ?? height
    this.#next = height + 1
    if (first === height) {
      // Without waiting, so that the block is counted in this turn of the event loop.
      this.#onFinal(finalOf(block.data.txs ?? []))
      return this.#last
    }
    this.#last = this.#last.then(async () => {
      for (let missed = first; missed < height; missed++) {
        const reply = (await jsonFrom(`${this.#node}/block?height=${missed}`)) as { result: { block: Block } }
        this.#onFinal(finalOf(reply.result.block.data.txs ?? []))
      }
      this.#onFinal(finalOf(block.data.txs ?? []))
    })
    return this.#last
  }
}
