// Times a vote that follows large batches from one validator to another, on real TCP at 100 ms one way and 100 Mbit/s:
// `node bench/vote-delay.ts [cubic | cubic-warm | bbr]`. Needs what `bench:compare --bandwidth` needs.
import { setTimeout as sleep } from 'node:timers/promises'
import { freePorts } from '../src/cli/commands/bench/bench-network.ts'
import type { Frame } from '../src/core/codec/index.ts'
import { aNode, stopAll } from '../test/e2e/network-nodes.ts'
import { aChain } from '../test/unit/node/network/signed-frames.ts'
import {
  isInOwnNamespace,
  type LinkOptions,
  rerunInOwnNamespace,
  TcpLinks,
  tcpSettings,
} from './compare/tcp-links.ts'
import './steal-time.ts'

/** Batches of 256 kB before each vote. The first bursts find a new connection's congestion window. */
const bursts = [0, 1, 8, 8, 1, 8]
const idleMs = 3_000
const voteAfterMs = 20

async function measure(tcp: LinkOptions['tcp']): Promise<void> {
  const links = await TcpLinks.open({ delay: 100, bandwidth: 100, tcp })
  const chain = aChain({ count: 2 })
  const listen = [`/ip4/127.0.0.1/tcp/${await links.portTo(await freePorts(1))}`]
  const receiver = aNode(chain, 0, { listen })
  await receiver.network.start()
  const sender = aNode(chain, 1, { listen: [], bootstrap: receiver.network.addresses() })
  await sender.network.start()

  const awaited: { readonly kind: Frame['kind']; readonly resolve: () => void }[] = []
  receiver.handler.onFrame = ({ kind }) => {
    const at = awaited.findIndex((each) => each.kind === kind)
    awaited.splice(at, 1)[0]?.resolve()
  }
  const deliver = async (frame: Frame): Promise<number> => {
    const startedMs = performance.now()
    sender.network.publish(frame)
    await new Promise<void>((resolve) => awaited.push({ kind: frame.kind, resolve }))
    return Math.round(performance.now() - startedMs)
  }

  await sleep(2 * idleMs)
  console.log('| kB of batches | vote ms | batches ms |\n| ---: | ---: | ---: |')
  for (const [view, count] of bursts.entries()) {
    // Batches of equal size would be duplicates.
    const sizes = Array.from({ length: count }, (_, at) => 256_000 + 10 * view + at)
    const batches = sizes.map((sizeBytes) => chain.batch({ author: 1, sizeBytes }))
    const vote = chain.vote({ kind: 'nullify', height: 1, view }, 1)
    await sleep(idleMs)
    const sent = Promise.all(batches.map((batch) => deliver({ kind: 'batch', batch })))
    await sleep(voteAfterMs)
    const voteMs = await deliver({ kind: 'vote', vote })
    console.log(`| ${256 * count} | ${voteMs} | ${Math.max(0, ...(await sent))} |`)
  }
  await stopAll([sender, receiver])
  await links.close()
}

const [tcp = 'cubic'] = process.argv.slice(2)
if (!Object.hasOwn(tcpSettings, tcp)) {
  console.error(`usage: node bench/vote-delay.ts [${Object.keys(tcpSettings).join(' | ')}]`)
  process.exitCode = 2
} else if (isInOwnNamespace()) await measure(tcp as LinkOptions['tcp'])
else process.exitCode = rerunInOwnNamespace()
