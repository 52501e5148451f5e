// Sends forged and spliced certificates, and other frames that their signers never signed (forgery/). Nothing that it
// sends may be admitted: checks/authenticity.ts.
import {
  decodeFinalBlock,
  decodingLimits,
  encodeFinalBlock,
  encodeFrame,
  type Frame,
} from '../../core/codec/index.ts'
import { sha256 } from '../../core/crypto/native/index.ts'
import type { Certificate } from '../../core/types/index.ts'
import type { Behaviour, MakeBehaviour } from '../behaviour.ts'
import { Random } from '../world/random.ts'
import type { Workshop } from './forgery/certificates.ts'
import { forgedBlock, forgedFrame } from './forgery/frames.ts'
import { forgedFinalBlock, forgedLink, inventedLink } from './forgery/history.ts'
import { Stock } from './forgery/stock.ts'

const forgeriesPerCertificate = 4

/** Gossips under throwaway peer ids, so no ban stops it. It has its own random stream, and thus changes nothing else
 *  in a run whose nodes reject it all. */
export const forger: MakeBehaviour = (tools) => {
  const { genesis, self, side, others, sendAnonymously } = tools
  const random = Random.stream(side, `forger ${self} on ${genesis.hash}`)
  const workshop = { ...tools, random, stock: new Stock() }
  return collecting(workshop, (genuine) => {
    for (let count = 0; count < forgeriesPerCertificate; count++) {
      const frame = forgedFrame(genuine, workshop)
      if (frame !== undefined) sendAnonymously(random.pick(others), encodeFrame(frame))
    }
  })
}

/** Forges under its own name: in replies with frames, final blocks and links, and on its direct streams. One forgery
 *  at a time, because ten get it banned. */
export const replyForger: MakeBehaviour = (tools) => {
  const { genesis, random, others, sendFrame } = tools
  const workshop = { ...tools, stock: new Stock() }
  const context = { ...decodingLimits(genesis), sha256 }
  const forgedReply = (): Frame | undefined => {
    const [certificate, genuine] = [workshop.stock.certificates.at(-1), workshop.stock.blocks.at(-1)]
    const block = genuine && random.chance(0.2) ? forgedBlock(genuine, workshop) : undefined
    return block === undefined ? certificate && forgedFrame(certificate, workshop) : { kind: 'block', block }
  }
  return {
    ...collecting(workshop, (genuine) => {
      const frame = random.chance(0.1) ? forgedFrame(genuine, workshop) : undefined
      if (frame !== undefined) sendFrame(random.pick(others), frame)
    }),
    // Far enough ahead to be asked for links.
    answerStatus: (status) => ({ ...status, finalHeight: status.finalHeight + random.pick([0, 0, 3]) }),
    answerView: (frames) => {
      const forged = forgedReply()
      if (forged === undefined) return frames
      return frames.toSpliced(random.between(0, frames.length), 0, encodeFrame(forged))
    },
    answerBlocks: (blocks) => {
      const bad = random.between(0, Math.min(2, blocks.length - 1))
      return blocks.map((bytes, at) => {
        const decoded = at === bad ? decodeFinalBlock(bytes, context) : undefined
        return decoded?.ok === true ? encodeFinalBlock(forgedFinalBlock(decoded.value, workshop)) : bytes
      })
    },
    answerLinks: (links) => {
      const bad = random.between(0, links.length)
      const invented = bad === links.length ? inventedLink(workshop) : undefined
      const sent = links.map((link, at) => (at === bad ? forgedLink(link, workshop) : link))
      return invented === undefined ? sent : [...sent, invented]
    },
  }
}

/** Stocks what the node receives and sends. */
function collecting({ stock }: Workshop, onCertificate: (genuine: Certificate) => void): Behaviour {
  const note = (frame: Frame) => {
    if (stock.note(frame) && frame.kind === 'certificate') onCertificate(frame.certificate)
  }
  return {
    onReceive: (frame) => {
      note(frame)
      return true
    },
    onSend: (frame) => {
      note(frame)
      return [frame]
    },
  }
}
