// The process that runs a temporary network for `diseq/testing` and `diseq devnet --temporary`. It answers its parent's
// requests in order, and removes the network when it is told to or the parent is gone.
import type { Reply, Request } from '../../../client/testing/ports.ts'
import { lineOf } from '../../errors.ts'
import { TemporaryNetwork } from './temporary-network.ts'

const network = new TemporaryNetwork()
let answered: Promise<unknown> = Promise.resolve()

async function answer(request: Exclude<Request, { kind: 'stop' }>): Promise<Reply> {
  try {
    if (request.kind === 'create') await network.create(request)
    else if (request.kind === 'stop-node') await network.stopNode(request.index)
    else await network.startNode(request.index)
    return { kind: 'done', description: network.describe() }
  } catch (error) {
    return { kind: 'failed', reason: lineOf(error) }
  }
}

async function end(): Promise<void> {
  await network.remove()
  process.exit()
}

process.on('message', (request: Request) => {
  if (request.kind === 'stop') void end()
  else answered = answered.then(async () => process.send?.(await answer(request), () => undefined))
})
for (const event of ['disconnect', 'SIGINT', 'SIGTERM', 'SIGHUP']) process.on(event, () => void end())
if (!process.connected) await end()
