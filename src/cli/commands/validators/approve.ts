// Signs a change request with a home's voting key, once the operator has reviewed it.
import { ClientError } from '../../../client/index.ts'
import { approve, signerOf } from '../../../state/membership/collect.ts'
import type { RequestFile, SignatureFile } from '../../../state/membership/files.ts'
import { rotationsOf } from '../../../state/membership/succession.ts'
import { Failure, UsageError } from '../../errors.ts'
import type { Terminal } from '../../terminal.ts'
import { admitIncoming } from '../access/admit-incoming.ts'
import { requireNoDeniedName, requireSameCompany } from './consequences.ts'
import type { OwnNode } from './own-node.ts'
import { readBoard } from './published.ts'
import { confirmChange, reviewChange } from './review.ts'
import { requireOwnKey } from './signatures.ts'

export interface SignOptions {
  readonly node: string
  readonly home: string
  readonly yes?: true | undefined
  readonly json?: boolean | undefined
}

/** @param published the request's signatures on the chain; undefined if it travels as files. */
export async function approveChange(
  file: RequestFile,
  own: OwnNode,
  { home, yes, published }: SignOptions & { readonly published?: readonly SignatureFile[] },
  terminal: Terminal,
): Promise<SignatureFile> {
  const { index, votingSeed } = requireOwnKey(file, own, home)
  if (own.set.validators[index]?.power === 0 && file.request.validators[index]?.power === 0)
    throw new UsageError(`${home}: this key no longer belongs to a validator`)
  if ((own.set.validators[index]?.power ?? 0) === 0)
    throw new UsageError(
      `${home}: this key does not belong to a validator yet; incoming validators run "diseq validators ready", or "submit" once the others have signed`,
    )
  requireNoDeniedName(file, own)
  const isPublished = published !== undefined
  const signatures = published ?? (await signaturesOfRotation(file, own))
  await requireSameCompany(file, own, [index, ...signatures.map(signerOf)])
  if (yes === true) await reviewChange(file, own, terminal)
  else if (!(await confirmChange(file, own, terminal))) throw new Failure('not signed')
  const signature = approve(file, index, votingSeed)
  await admitIncoming({ own, file, signature, isPublished }, terminal)
  return signature
}

/** What the chain has for a request in a file, if that rotates keys. Empty if the node cannot say, so that the old key counts as
 *  not having signed. */
async function signaturesOfRotation(file: RequestFile, own: OwnNode): Promise<readonly SignatureFile[]> {
  if (rotationsOf(own.set.validators, file.request.validators).size === 0) return []
  try {
    return (await readBoard(own.address, file.hash)).requests.flatMap(({ signatures }) => signatures)
  } catch (error) {
    if (error instanceof Failure || error instanceof ClientError) return []
    throw error
  }
}
