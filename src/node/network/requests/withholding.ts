// Keeps messages out of a closed node's requests and replies to unconfirmed validators (protocol C7). Such a peer is
// answered as if this node had nothing, which every release takes without a penalty.
import type { Answers, Ask, Replied, SetsReply } from '../../../core/codec/index.ts'
import type { Height } from '../../../core/types/index.ts'
import type { PeerAccess } from '../peers/access.ts'
import type { SetQueries } from '../peers/set-queries.ts'

type Access = Pick<PeerAccess, 'withholdsFrom'>

export function withholdingAnswers(answers: Answers, access: Access): Answers {
  return {
    ...answers,
    batches: (request, from) => (access.withholdsFrom(from) ? [] : answers.batches(request, from)),
    blocks: (request, from) => (access.withholdsFrom(from) ? [] : answers.blocks(request, from)),
    headers: (request, from) => (access.withholdsFrom(from) ? [] : answers.headers(request, from)),
    ids: (request, from) => (access.withholdsFrom(from) ? [] : answers.ids(request, from)),
  }
}

/** @param queries sees the replies with links, which may confirm the validators. */
export function withholdingRequester(ask: Ask, access: Access, queries: Pick<SetQueries, 'observe'>): Ask {
  return (peer, name, request, watch) => {
    if (name === 'batches' && access.withholdsFrom(peer))
      return ask(peer, 'batches', { wanted: [], pushed: [] }, watch) as Replied<typeof name>
    const reply = ask(peer, name, request, watch)
    if (name !== 'sets') return reply
    return queries.observe(peer, request as Height, reply as Promise<SetsReply>) as Replied<typeof name>
  }
}
