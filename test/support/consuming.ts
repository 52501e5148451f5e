// A namespace with signed, forged and unsigned messages, and nodes that freeze, for the tests of consumers.
import { senderOfSeed, signMessage } from '../../src/client/index.ts'
import { hashOfKey } from '../../src/client/sqlite/keys.ts'
import { encodeKeyedContent } from '../../src/core/codec/index.ts'
import { aMessage } from './chain-builder.ts'
import { powerChange } from './power-change.ts'
import { type ProvenChain, provenChain } from './proven-chain.ts'

export const ann = senderOfSeed(new Uint8Array(32).fill(1))
export const ben = senderOfSeed(new Uint8Array(32).fill(2))

/** Ann is revoked after block 3, and Ben is not listed. */
export const sendersText = `version 2\n${ann.publicKey} Ann to=3\n`

/** Seven blocks. The namespace `log` has six messages: 1/0, 1/2, 3/0, 3/1, 3/2 and 5/0. Block 4 is the first of another
 *  validator set, and block 6 the first of a third. */
export async function logChain(): Promise<ProvenChain> {
  const chain = await provenChain()
  const signed = (sender: typeof ann, text: string) =>
    signMessage({
      trust: chain.trust,
      sender,
      message: { ...aMessage(text, { namespace: 'log' }), expiresAt: 100 },
    })
  const other = (text: string) => aMessage(text, { namespace: 'other' })
  const forged = { ...(await signed(ann, 'forged')), timestamp: 9 }
  const blocks = [
    [await signed(ann, 'one'), other('a'), aMessage('plain', { namespace: 'log' })],
    [],
    [await signed(ben, 'unlisted'), forged, await signed(ann, 'two')],
    [other('b')],
    [await signed(ann, 'revoked')],
    [],
    [other('c')],
  ]
  const changes: Record<number, number[]> = { 2: [2, 1, 1, 1], 4: [2, 2, 1, 0] }
  for (const [at, messages] of blocks.entries()) {
    const powers = changes[at + 1]
    const change = powers === undefined ? [] : [powerChange(chain.builder, powers)]
    await chain.builder.addBlock({ messages: [...messages, ...change] })
  }
  return chain
}

/** `logChain`, and two blocks of Ann's requests in `log`. Block 8 has the keys `a` and `b`, and block 9 repeats `a`. */
export async function requestChain(): Promise<ProvenChain> {
  const chain = await logChain()
  const request = (key: string, timestamp: number) => {
    const data = encodeKeyedContent({ keyHash: hashOfKey(key), content: Buffer.from(`order ${key}`) })
    const message = { ...aMessage('', { namespace: 'log' }), data, timestamp, expiresAt: 100 }
    return signMessage({ trust: chain.trust, sender: ann, message })
  }
  await chain.builder.addBlock({ messages: [await request('a', 1), await request('b', 2)] })
  await chain.builder.addBlock({ messages: [await request('a', 3)] })
  return chain
}

/** A node in `frozen` accepts requests and never responds. Records them in `held`. */
export function freezing(fetch: typeof globalThis.fetch, frozen: ReadonlySet<string>, held: string[] = []) {
  return (input: string | URL | Request, init?: RequestInit): Promise<Response> => {
    if (!frozen.has(new URL(String(input)).origin)) return fetch(input, init)
    held.push(String(input))
    return new Promise((_, reject) =>
      init?.signal?.addEventListener('abort', () => reject(init.signal?.reason)),
    )
  }
}
