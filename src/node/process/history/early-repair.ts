// A node reads its latest blocks to start, before its network runs. If one of them is damaged, a temporary network
// fetches it. That network answers no request, and reports height 0, so no validator counts it as a witness (D7).
import { setTimeout as pause } from 'node:timers/promises'
import { type Answers, decodingLimits, requestKinds } from '../../../core/codec/index.ts'
import { sha256 } from '../../../core/crypto/native/index.ts'
import { Network, type NetworkHandler, type NetworkOptions } from '../../network/index.ts'
import { createBlockRepair } from '../../replica/index.ts'
import type { Log } from '../../replica/ports.ts'
import { systemClock } from '../clock.ts'
import { createTransport, peerStorage } from '../network-ports.ts'
import type { OpenHome } from '../open-home.ts'

/** How long a start waits for a peer that has the block. The database is then rebuilt. */
const waitMs = 15_000
const retryMs = 250

/** Runs `open` with a block repair that works without the node's own network. */
export async function withEarlyRepair<T>(
  home: OpenHome,
  options: Omit<NetworkOptions, 'handler'>,
  open: () => Promise<T>,
): Promise<T> {
  const { genesis, store, log, parts } = home
  let network: Network | undefined
  let isOver = false
  store.repair = async (height) => {
    if (isOver) return false
    if (network === undefined) {
      log.warn({ height }, 'a block that the node needs to start is corrupted; asking peers for it')
      network = new Network({ ...options, handler: handlerOf(home) })
      await network.start()
    }
    const { verifier } = network
    const transport = createTransport(network)
    const repair = createBlockRepair({ genesis, store, transport, verifier, clock: systemClock, log })
    for (
      const until = performance.now() + waitMs;
      performance.now() < until && !isOver;
      await pause(retryMs)
    ) {
      parts.assertWanted()
      if (await repair(height)) return true
    }
    return false
  }
  try {
    return await open()
  } finally {
    isOver = true
    await network?.stop()
  }
}

function handlerOf({ genesis, store, peerFile, log }: OpenHome): NetworkHandler {
  const ignore = () => undefined
  const refuse = () => {
    throw new Error('the node is starting')
  }
  const names = Object.keys(requestKinds(genesis, { ...decodingLimits(genesis), sha256 }))
  const quiet: Log = { debug: ignore, info: ignore, warn: (...line) => log.warn(...line), error: ignore }
  return {
    log: quiet,
    onFrame: ignore,
    onAhead: ignore,
    onPushed: ignore,
    onPeerStatus: ignore,
    heightWindow: () => ({ final: store.tip.height }),
    status: () => ({
      genesisHash: genesis.hash,
      finalHeight: store.tip.height,
      finalBlockId: store.tip.blockId,
      holding: { height: 0, view: 0, commitments: [], views: [] },
    }),
    answers: Object.fromEntries(names.map((name) => [name, refuse])) as unknown as Answers,
    ...peerStorage(peerFile),
  }
}
