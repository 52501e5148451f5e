// What every platform runs: sends a backlog of signed messages, consumes it, and reports each step as a line.
import { Client, consume, senderOfSeed, signMessage } from 'diseq'
import { Client as SameClient } from 'diseq/client'
import { backlogLength, vectors } from './settings.js'

export async function runBacklog({ nodes, trust }, report) {
  const namespace = crypto.randomUUID()
  const sender = senderOfSeed(new Uint8Array(32).fill(1))
  const sign = (_, index) => {
    const message = { namespace, data: new TextEncoder().encode(`${index}`), expiresAt: 4000 }
    return signMessage({ trust, sender, message })
  }
  const messages = await Promise.all(Array.from({ length: backlogLength }, sign))
  // As a group they share a block, so the consumer verifies them as one list.
  await new Client({ nodes }).send(messages, { isGroup: true, isFinalAwaited: true })
  for await (const item of consume({ nodes, trust, namespace, to: 'latest' }))
    if (item.kind === 'message' && item.sender === sender.publicKey)
      report(`applied ${new TextDecoder().decode(item.content)}`)

  for (const { publicKeyHex, messageHex, signatureHex, valid } of vectors) {
    const claim = { publicKey: publicKeyHex, message: bytesOf(messageHex), signature: bytesOf(signatureHex) }
    if (trust.verifySignature(claim) !== valid) report(`wrong verdict on ${signatureHex}`)
  }
  if (Client !== SameClient) report('two copies of the library')
}

function bytesOf(hex) {
  return Uint8Array.from(hex.match(/../g) ?? [], (digits) => Number.parseInt(digits, 16))
}
