/** Adds each final copy of a message to its entry in `counts`. Reads until it has seen all of them, and `lastId`. */
export async function countCopies(
  blocks: AsyncIterable<{ readonly messages: readonly { readonly id: string }[] }>,
  counts: Map<string, number>,
  lastId: string | undefined,
): Promise<void> {
  let hasEnded = false
  for await (const { messages } of blocks) {
    for (const { id } of messages) {
      const count = counts.get(id)
      if (count !== undefined) counts.set(id, count + 1)
      hasEnded ||= id === lastId
    }
    if (hasEnded && ![...counts.values()].includes(0)) return
  }
  throw new Error('the stream ended before every message was final')
}
