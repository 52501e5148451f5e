// `diseq send --sign`: signs each group of messages just before it is sent.
import {
  Client,
  type MessageSender,
  type OutgoingMessage,
  type SenderTrust,
  signedLifeBlocks,
  signMessage,
  VerifiedClient,
} from '../../../client/index.ts'
import { requirePrivateKey } from '../../../state/home/privacy.ts'
import { readSenderKey, senderTrustOf } from '../../../state/home/senders.ts'
import { atCurrentRate } from '../../../util/rate-text.ts'
import { UsageError } from '../../errors.ts'
import { readTrust } from '../../genesis-trust.ts'

export interface SigningOptions {
  readonly nodes: readonly string[]
  readonly sign: string
  readonly genesis?: string
  readonly timestamp?: number
  readonly expiresAt?: number
}

export async function* signedGroups(
  groups: AsyncIterable<readonly OutgoingMessage[]>,
  options: SigningOptions,
): AsyncGenerator<readonly OutgoingMessage[]> {
  const { trust, sender, expiry } = signingOf(options)
  for await (const group of groups) {
    const expiresAt = await expiry()
    yield await Promise.all(
      group.map((message) => signMessage({ trust, sender, message: { ...message, expiresAt } })),
    ).catch((error: unknown) => {
      throw error instanceof RangeError ? new UsageError(`--sign: ${error.message}`) : error
    })
  }
}

/** Call `expiry` for each group, because standard input may stay open longer than a message's lifetime. @throws
 *  UsageError */
export function signingOf({ nodes, sign, genesis, timestamp, expiresAt: chosen }: SigningOptions): {
  readonly trust: SenderTrust
  readonly sender: MessageSender
  readonly expiry: () => Promise<number>
} {
  // If the node supplied the chain's identity, it could obtain signatures for any other chain where the key is used.
  if (genesis === undefined)
    throw new UsageError('--sign requires --genesis, because a signature is valid on only one chain')
  if (timestamp !== undefined && chosen === undefined)
    throw new UsageError(
      '--timestamp: with --sign, add --expires-at, or repeating the command sends a second message',
    )
  const sender = readSenderKey(sign)
  requirePrivateKey(sign)
  const client = new VerifiedClient({ nodes, trust: readTrust(genesis) })
  const expiry = async () => {
    const usual = await client.expiry()
    const latest = usual + signedLifeBlocks / 2
    const expiresAt = chosen ?? usual
    if (expiresAt <= latest) return expiresAt
    const status = await new Client({ nodes }).status().catch(() => undefined)
    const time = atCurrentRate(signedLifeBlocks, status?.blocksPerDay)
    throw new UsageError(
      `--expires-at ${expiresAt}: a signed message lives for at most ${signedLifeBlocks} blocks${time}, so the latest is now ${latest}`,
    )
  }
  return { trust: senderTrustOf(client.trust.genesis.hash), sender, expiry }
}
