// The schema of `AccessView`.
import { ownerStates } from '../../../state/accounts/index.ts'
import { accessReasons, type AccessView } from '../access-view.ts'
import { listOf, nullable, objectOf, text, timeMs, u32 } from './shared.ts'

const flag = { type: 'boolean' } as const
const sighting = { host: text, time: timeMs }
const seen = listOf(objectOf(sighting), { description: 'Its last four addresses, newest first.' })
const rights = { reads: listOf(text), writes: listOf(text) }
const validator = objectOf({ name: text, peerId: text })
const entry = objectOf({ kind: { type: 'string', enum: ['peer', 'account'] }, id: text })
const owner = nullable({
  ...objectOf({ name: nullable(text), peerId: nullable(text), state: { type: 'string', enum: ownerStates } }),
  type: 'object',
})

export const accessSchema = objectOf<AccessView>({
  setNumber: u32,
  validators: listOf(validator, { description: 'Of the newest known set.' }),
  successors: listOf(objectOf({ name: text, peerId: text, predecessor: validator }), {
    description: 'Validators that are not denied, and succeed a denied one.',
  }),
  deniedCompanies: listOf(objectOf({ name: text, keys: listOf(text) }), {
    description: 'Validators that are denied by name, each with all the keys that it has had.',
  }),
  unowned: listOf(entry, { description: 'Entries without an owner, which a closed node refuses.' }),
  restored: listOf(entry, {
    description: 'Entries from a restored backup, which are refused until they are confirmed.',
  }),
  requests: listOf(
    objectOf({
      id: nullable(text),
      outgoing: listOf(text),
      mayHaveQuorum: flag,
      beneficiaries: listOf(validator),
      deniedKeys: listOf(text),
    }),
    { description: 'Open change requests, each with the validators that it gives voting power.' },
  ),
  hasAllRequests: {
    ...flag,
    description: 'Whether the node has, and has searched, every block since the last change.',
  },
  peers: listOf(
    objectOf({
      peerId: text,
      name: nullable(text),
      ...rights,
      reasons: listOf({ type: 'string', enum: accessReasons }),
      owner,
      until: nullable(timeMs),
      isConnected: flag,
      seen,
    }),
  ),
  accounts: listOf(
    objectOf({
      name: text,
      ...rights,
      owner,
      monitors: flag,
      tokenCount: u32,
      tokens: listOf(text, { description: "The start of each token's hash." }),
      seen,
    }),
  ),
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
