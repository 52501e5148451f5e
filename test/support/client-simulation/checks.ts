// Checks what the clients have told their programs against what the chains have stored. Deadlines and leftovers are
// checked as calls end (program.ts), and a reader's messages as they arrive (reader.ts).
import type { Entry } from './chain.ts'
import type { Reader } from './reader.ts'
import { type AddressName, misconfigured, type Scenario } from './scenario.ts'
import type { World } from './world.ts'
import type { Writer } from './writer.ts'

/** No node of another chain has a message, and no node at all has one that the client has ruled out. */
export function checkStored({ sent, program }: Writer, { chain, foreignChain }: World): void {
  for (const { texts, isRuledOut } of sent)
    for (const text of texts) {
      if (foreignChain.stored.has(text)) program.violate('one chain', `the foreign node has stored ${text}`)
      if (isRuledOut && chain.stored.has(text))
        program.violate('results', `${text} is stored, although mayBecomeFinal was false`)
    }
}

/** Each message is final once, at the position that the client has reported. With eras, "once" holds within an era. */
export function checkPositions({ sightings, program }: Writer, { chain }: World): void {
  const copies = Map.groupBy(chain.log, ({ text }) => text)
  for (const { text, height, index } of sightings)
    if (!copies.get(text)?.some((entry) => entry.height === height && entry.index === index))
      program.violate('results', `${text} is not at ${height}/${index}`)
  for (const [text, [first, second]] of copies)
    if (first && second && second.height - first.height < (chain.genesis.eraBlocks || Infinity))
      program.violate('exactly once', `${text} is in blocks ${first.height} and ${second.height}`)
}

/** The acknowledged messages of a namespace are final in the order of the calls, and a group is contiguous. */
export function checkOrder({ plan, sent, program }: Writer, scenario: Scenario, { chain }: World): void {
  // A client does not resend to a pruning node what may be an era old (O5), and these eras are very short.
  const mayPrune = plan.addresses.some((name) =>
    nodesAt(name, scenario).some((node) => scenario.chain.pruningNodes.includes(node)),
  )
  if (plan.isSpread || mayPrune) return
  const lastOf = new Map<string, number>()
  for (const { namespace, texts, isGroup } of sent.filter(({ isAcknowledged }) => isAcknowledged))
    for (const [at, text] of texts.entries()) {
      const [position, last] = [
        chain.log.findIndex((entry) => entry.text === text),
        lastOf.get(namespace) ?? -1,
      ]
      const before = (chain.log[last] as Entry | undefined)?.text
      if (position < last) program.violate('order', `${text} has overtaken ${before}`)
      if (isGroup && at > 0 && position !== last + 1)
        program.violate('order', `${text} is apart from ${before}`)
      lastOf.set(namespace, position)
    }
}

/** A call fails only by its own deadline or signal as long as one of the client's addresses has no fault. */
export function checkFailover({ plan, failures, program }: Writer | Reader, scenario: Scenario): void {
  const { faults, chain } = scenario
  const faulty = new Set(faults.flatMap((fault) => ('node' in fault ? fault.node : [])))
  const mayHalt = faulty.size > 1
  const isSound = (name: AddressName) =>
    !misconfigured.includes(name) &&
    !faults.some((fault) => 'address' in fault && fault.address === name) &&
    !nodesAt(name, scenario).some((node) => faulty.has(node) || chain.pruningNodes.includes(node))
  const sound = plan.addresses.find(isSound)
  const [first] = failures
  if (first === undefined || sound === undefined || mayHalt || scenario.hasTokens) return
  program.violate(
    'failover',
    `${first.title} has failed, although ${sound} had no fault: ${first.error.message}`,
  )
}

function nodesAt(name: AddressName, { balancer }: Scenario): readonly number[] {
  return name === 'balancer' ? balancer.nodes : [Number(name.slice('node'.length))]
}
