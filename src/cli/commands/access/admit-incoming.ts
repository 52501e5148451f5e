// Has the signer's own node admit the incoming validators of a change request, so that they can catch up (protocol C10).
import type { RequestFile, SignatureFile } from '../../../membership/files.ts'
import { formatText, formatTime } from '../../format.ts'
import type { Terminal } from '../../terminal.ts'

interface Signed {
  /** The URL of the signer's node. */
  readonly node: string
  readonly file: RequestFile
  readonly signature: SignatureFile
  /** The signature goes on the chain, where its validator's nodes find it without being told. */
  readonly isPublished?: boolean
}

const timeoutMs = 10_000

/** Never throws: the signature is valid either way, and a note says what is left to do. */
export async function admitIncoming(
  { node, file, signature, isPublished }: Signed,
  terminal: Pick<Terminal, 'note'>,
): Promise<void> {
  if (signature.kind !== 'approval') return
  const ask = async <Reply>(path: string, body?: object): Promise<Reply> => {
    const post = body && {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    }
    const reply = await fetch(`${node.replace(/\/$/, '')}${path}`, {
      ...post,
      signal: AbortSignal.timeout(timeoutMs),
    })
    const answer = (await reply.json()) as Reply & { readonly detail?: string }
    if (reply.ok) return answer
    throw new Error(reply.status === 404 ? 'Its release cannot do that.' : answer.detail)
  }
  const note = (text: string) => terminal.note(formatText(text))

  try {
    const { permissioned, finalHeight } = await ask<{ permissioned?: boolean; finalHeight: number }>(
      '/v1/status',
    )
    if (permissioned !== true) return
    const { validators } = await ask<{ validators: readonly { power: number }[] }>(
      `/v1/validators?height=${finalHeight + 2}`,
    )
    const incoming = file.request.validators.filter(
      ({ power }, index) => power > 0 && !validators[index]?.power,
    )
    if (incoming.length === 0) return
    const { admitted } = await ask<{ admitted: readonly string[] }>('/v1/operator/incoming', {
      request: Buffer.from(file.bytes).toString('base64'),
      signature: Buffer.from(signature.approval.signature).toString('hex'),
    })
    for (const { name, peerId } of incoming)
      note(
        admitted.includes(peerId)
          ? `This node admits ${name || 'the incoming validator'} (${peerId}) until the request takes effect, or expires at ${formatTime(file.request.until)}.`
          : `This node denies ${name || 'the incoming validator'}; to admit it, run "diseq access allow ${peerId}".`,
      )
  } catch (error) {
    if (isPublished)
      return note(
        `Your validator's nodes admit any incoming validators once the signature is final; "diseq access" shows them.`,
      )
    note(
      `${node} has not admitted the incoming validators: ${(error as Error).message.replace(/\.?$/, '.')} Unless another node admits them, run "diseq access allow ID" at your node, and "diseq access remove ID" once the change is in effect.`,
    )
  }
}
