// A chat: everyone sees the same lines in the same order, whichever node they use.
//
// npx node examples/chat.ts --node http://127.0.0.1:8080 --room lobby --name ann
//
// It sends the lines of standard input and prints the final ones. A room is a namespace.
import { parseArgs } from 'node:util'
import { connect } from 'diseq'

const { values } = parseArgs({
  options: {
    node: { type: 'string', multiple: true, default: ['http://127.0.0.1:8080'] },
    room: { type: 'string', default: 'lobby' },
    name: { type: 'string', default: 'somebody' },
    /** The first block to show; by default only lines that become final from now on. */
    from: { type: 'string' },
  },
})
const { room, name } = values
const namespace = `chat/${room}`
const diseq = await connect({ nodes: values.node, tokenFile: process.env.DISEQ_TOKEN_FILE || undefined })

/** Lines end at line feeds only: Node's readline would also split at U+2028. */
async function* linesOf(input: NodeJS.ReadStream): AsyncGenerator<string> {
  let rest = ''
  for await (const chunk of input.setEncoding('utf8')) {
    const lines = `${rest}${chunk}`.split(/\r?\n/)
    rest = lines.pop() ?? ''
    yield* lines
  }
  if (rest !== '') yield rest
}

async function say(): Promise<void> {
  for await (const text of linesOf(process.stdin)) {
    // Identical messages are deduplicated, so each line gets an id.
    await diseq.send({ namespace, json: { id: crypto.randomUUID(), name, text } })
  }
}

/** Anyone can write to a namespace, so messages that are not chat lines are skipped. */
function lineOf(data: Uint8Array): string | undefined {
  try {
    const line: unknown = JSON.parse(new TextDecoder().decode(data))
    if (typeof line !== 'object' || line === null) return undefined
    const { name, text } = line as { name?: unknown; text?: unknown }
    if (typeof name !== 'string' || typeof text !== 'string') return undefined
    // Untrusted text must not inject lines or terminal control sequences.
    return `${name}: ${text}`.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, ' ')
  } catch {
    // Not JSON.
    return undefined
  }
}

async function listen(): Promise<void> {
  const from = values.from === undefined ? {} : { from: Number(values.from) }
  for await (const { height, messages } of diseq.client.stream({ namespace, ...from })) {
    for (const { index, data } of messages) {
      const line = lineOf(data)
      if (line !== undefined) console.log(`${height}/${index} ${line}`)
    }
  }
}

await Promise.all([say(), listen()])
