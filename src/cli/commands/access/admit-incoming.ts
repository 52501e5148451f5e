// Has the signer's own node admit the incoming validators of a change request, so that they can catch up (protocol C10).
import { incomingOf, powerChangeOf } from '../../../state/membership/difference.ts'
import type { RequestFile, SignatureFile } from '../../../state/membership/files.ts'
import { namesOf } from '../../../state/membership/names.ts'
import { formatText, formatTime } from '../../format.ts'
import { fetchRoute } from '../../node-routes.ts'
import type { Terminal } from '../../terminal.ts'
import type { OwnNode } from '../validators/own-node.ts'

interface Signed {
  /** The signer's node. */
  readonly own: OwnNode
  readonly file: RequestFile
  readonly signature: SignatureFile
  /** The signature goes on the chain, where its validator's nodes find it without being told. */
  readonly isPublished?: boolean
}

/** An open node needs no admission, so nothing is printed there. It is told all the same, so that a later denial can name the
 *  request. Never throws: the signature is valid either way, and a note says what is left to do. */
export async function admitIncoming(
  { own: { address: node, set, status }, file, signature, isPublished }: Signed,
  terminal: Pick<Terminal, 'note'>,
): Promise<void> {
  const incoming = incomingOf(set, file.request)
  if (signature.kind !== 'approval' || powerChangeOf(set, file.request).beneficiaries.length === 0) return
  const note = (text: string) => {
    if (status.permissioned === true && incoming.length > 0) terminal.note(formatText(text))
  }
  try {
    const reply = await fetchRoute(node, '/v1/operator/incoming', {
      request: Buffer.from(file.bytes).toString('base64'),
      signature: Buffer.from(signature.approval.signature).toString('hex'),
    })
    const { admitted, detail } = (await reply.json()) as { admitted: readonly string[]; detail?: string }
    if (!reply.ok) throw new Error(detail)
    for (const { index, validator } of incoming) {
      const [who, { peerId }] = [namesOf(file.request, [index]), validator]
      note(
        admitted.includes(peerId)
          ? `This node admits ${who} (${peerId}) until the request takes effect, or expires at ${formatTime(file.request.until)}.`
          : `This node denies ${who}; to admit it, run "diseq access allow ${peerId}".`,
      )
    }
  } catch (error) {
    if (isPublished)
      return note(
        `Your validator's nodes admit any incoming validators once the signature is final; "diseq access" shows them.`,
      )
    note(
      `${node} has not admitted the incoming validators: ${(error as Error).message.replace(/\.?$/, '.')} Unless another node admits them, run "diseq access allow ID --of self" at your node, and "diseq access remove ID" once the change is in effect.`,
    )
  }
}
