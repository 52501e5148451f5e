// The blocks that model nodes prove to consumers. Block N has one message, "bN" in the namespace `orders/eu`.
import type { ServerResponse } from 'node:http'
import type { ApiServer } from '../../src/node/api/index.ts'
import { aMessage } from '../support/chain-builder.ts'
import { ChainNode, serverOf } from '../support/chain-node.ts'
import { type ProvenChain, provenChain, there } from '../support/proven-chain.ts'

async function chainOf(height: number): Promise<ProvenChain> {
  const chain = await provenChain({ validatorCount: 1, rules: { protocol: 4 } })
  for (let at = 1; at <= height; at++)
    await chain.builder.addBlock({ messages: [aMessage(`b${at}`, { namespace: 'orders/eu' })] })
  return chain
}

const longest = await chainOf(9)
const headers = await longest.builder.store.readHeaders(1, 9)
const servers = new Map<number, Promise<ApiServer>>()

export const { trust, builder } = longest
export const firstHeader = there(headers[0]).header
export const genesis: object = JSON.parse(longest.genesisText)

export function timeOfBlock(height: number): number | undefined {
  return headers[height - 1]?.header.time
}

export function idOfBlock(height: number): string {
  return there(headers[height - 1]).id
}

/** Responds at once as a real node with this many blocks does, unless it has no proof. @returns whether it has. */
export async function prove(
  height: number,
  route: string,
  given: URLSearchParams,
  response: ServerResponse,
): Promise<boolean> {
  const server = servers.get(height) ?? chainOf(height).then((chain) => serverOf(new ChainNode(chain)))
  servers.set(height, server)
  const query = new URLSearchParams(given)
  query.delete('waitMs')
  const reply = await (await server).app.inject(`/v1/${route}?${query}`)
  if (reply.statusCode === 404) return false
  response
    .writeHead(reply.statusCode, { 'content-type': 'application/json', 'diseq-final-height': height })
    .end(reply.body)
  return true
}
