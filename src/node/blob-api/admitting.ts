// Admits a `blob.Submit` as one operation. A large blob is several messages, sent in steps; if a later step were
// refused, the account would have paid for pieces that nobody can read.
import { setTimeout as pause } from 'node:timers/promises'
import type { Account, Admission, Caller, Write } from '../../state/accounts/index.ts'
import { overSizeLimit, RpcError, rpcCodes, timedOut } from './errors.ts'
import { maxBlobBytes } from './large-blobs.ts'

/** The operator may raise a quota at any time, so a call does not sleep for as long as it is told. */
const retryMs = 1_000

export interface Operation extends Write {
  /** Of all its messages. */
  readonly namespaces: ReadonlySet<string>
}

/** How long a call waits for its quota. */
export type Patience =
  | { readonly kind: 'none' }
  /** It tries again from `isDue` on, so that calls get their quota in the order in which they are sent. */
  | { readonly kind: 'until'; readonly end: AbortSignal; readonly isDue: Promise<unknown> | undefined }

export class BlobAdmissions {
  /** The cost of each account's waiting calls, which bounds their memory. */
  readonly #waitingBytes = new Map<Account, number>()

  /** @throws RpcError, and then has charged nothing. */
  async admit(caller: Caller, operation: Operation, patience: Patience): Promise<Admission> {
    const first = attempt(caller, operation)
    if (first.kind === 'admitted') return first
    if (patience.kind === 'none') throw new RpcError(first.text, rpcCodes.overQuota)
    const { account } = first
    const waiting = () => this.#waitingBytes.get(account) ?? 0
    if (waiting() > maxBlobBytes)
      throw new RpcError(`${timedOut} (too many blobs are waiting for the quota of ${account.name})`)
    const costBytes = account.costOf(operation)
    this.#waitingBytes.set(account, waiting() + costBytes)
    try {
      await patience.isDue
      let result: Admission | OverQuota = first
      while (result.kind !== 'admitted') {
        const hasWaited = await pause(retryMs, true, { signal: patience.end }).catch(() => false)
        if (!hasWaited) throw new RpcError(result.text)
        result = attempt(caller, operation)
      }
      return result
    } finally {
      this.#waitingBytes.set(account, waiting() - costBytes)
    }
  }
}

interface OverQuota {
  readonly kind: 'over-quota'
  readonly account: Account
  readonly text: string
}

/** @throws RpcError if waiting would not help. */
function attempt(caller: Caller, operation: Operation): Admission | OverQuota {
  const { account } = caller
  const writeTo = [...operation.namespaces].find((namespace) => !caller.mayWriteTo(namespace))
  if (account === undefined || writeTo !== undefined) throw new RpcError(caller.deny({ writeTo }).reason)
  const result = account.admit(operation)
  if (result.kind === 'admitted') return result
  if (result.code === 'exceeds-quota') throw new RpcError(`${overSizeLimit}: ${result.reason}`)
  return { kind: 'over-quota', account, text: `${timedOut} (${result.reason})` }
}
