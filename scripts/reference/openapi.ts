// The OpenAPI document, which needs no node behind the routes. As a program, this file prints it.
import { createServer } from '../../src/node/api/index.ts'
import { defaultLimits } from '../../src/core/codec/index.ts'

export async function openApiDocument(): Promise<unknown> {
  const nothing = () => undefined
  const node = {
    onPending: nothing,
    onFinalBlock: nothing,
    status: () => ({ genesisHash: '', peerId: '' }),
    limits: () => defaultLimits,
  }
  const { app } = createServer(node as unknown as Parameters<typeof createServer>[0])
  const document: unknown = (await app.inject('/openapi.json')).json()
  await app.close()
  return document
}

if (import.meta.main) console.log(JSON.stringify(await openApiDocument()))
