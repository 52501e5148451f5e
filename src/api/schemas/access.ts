// The schema of `AccessView`.
import { accessReasons } from '../access-view.ts'
import { listOf, nullable, objectOf, timeMs, u32 } from './shared.ts'

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const sighting = { host: text, time: timeMs }
const seen = listOf(objectOf(sighting), { description: 'Its last four addresses, newest first.' })
const rights = { reads: listOf(text), writes: listOf(text) }

export const accessSchema = objectOf({
  peers: listOf(
    objectOf({
      peerId: text,
      name: nullable(text),
      ...rights,
      reasons: listOf({ type: 'string', enum: accessReasons }),
      until: nullable(timeMs),
      isConnected: flag,
      seen,
    }),
  ),
  accounts: listOf(objectOf({ name: text, ...rights, monitors: flag, tokenCount: u32, seen })),
  anonymousPeers: objectOf(rights),
  anonymousClients: objectOf(rights),
  refusedPeers: listOf(objectOf({ peerId: text, ...sighting })),
  refusedTokens: listOf(
    objectOf({
      hash: text,
      account: nullable(text),
      reason: { type: 'string', enum: ['unknown', 'revoked', 'forbidden'] },
      ...sighting,
    }),
  ),
})
