// The sender of a request. Its rights are looked up at every check, so that a change of the accounts also reaches
// requests that are in progress.
import type { Account, Denial } from './account.ts'
import { admitsEntry, type OwnerState } from './owners.ts'
import { covers, grants, type Need } from './terms.ts'

/** A request with a token. */
export interface TokenUse {
  readonly tokenHash: string
  /** Undefined for an unknown or revoked token. */
  readonly account: Account | undefined
  /** The client's IP address. */
  readonly host: string
}

/** The part of `Accounts` that this uses. */
interface Directory {
  readonly anonymousClients: Account
  readonly homeTokenHash: string | undefined
  readonly isOutgoing: boolean
  ofToken(hash: string | undefined): Account | undefined
  ownerStateOfToken(hash: string | undefined): OwnerState | undefined
  isHeldToken(hash: string | undefined): boolean
  onChange(listener: () => void): () => void
}

type Action = Need | 'message' | 'operate' | { readonly writeTo: string | undefined }

const invalidTokenReasons: Partial<Record<OwnerState, string>> = {
  left: 'The token is not valid on this node, because its owner is no longer a validator.',
  denied: 'The token is not valid on this node, which denies its owner.',
}

export class Caller {
  readonly #accounts: Directory
  readonly #tokenHash: string | undefined
  readonly #onDenied: (() => void) | undefined

  constructor(accounts: Directory, tokenHash: string | undefined, onDenied?: () => void) {
    this.#onDenied = onDenied
    this.#accounts = accounts
    this.#tokenHash = tokenHash
  }

  /** Undefined for an unknown or revoked token. */
  get account(): Account | undefined {
    return this.#accounts.ofToken(this.#tokenHash)
  }

  /** Whether it has the token in the node's home, and so is the operator. */
  get hasHomeToken(): boolean {
    return this.#tokenHash !== undefined && this.#tokenHash === this.#accounts.homeTokenHash
  }

  /** Identifies a valid token for rate limits and for its share of the backlog, in place of an address. */
  get key(): string | undefined {
    return this.account?.isAnonymous === false ? `token ${this.#tokenHash}` : undefined
  }

  /** A token adds to the anonymous right to read. Writes have one payer, whose terms alone decide. */
  allows(need: Need): boolean {
    const { account } = this
    if (account === undefined || (this.#accounts.isOutgoing && readsMessages(need))) return false
    return (
      grants(account.terms, need) || (need !== 'write' && grants(this.#accounts.anonymousClients.terms, need))
    )
  }

  mayWriteTo(namespace: string | undefined): boolean {
    const { account } = this
    return account !== undefined && grants(account.terms, 'write') && covers(account.terms, namespace)
  }

  /** Counts a refusal and explains it. @param action such as `read namespace "a"`. */
  deny(action: Action): Denial {
    const { account } = this
    const owner = this.#accounts.ownerStateOfToken(this.#tokenHash)
    // Clients retry this, whereas they give up on an invalid token.
    if (owner === 'unconfirmed' || owner === 'unknown')
      return {
        code: 'not-ready',
        reason: 'This node has yet to confirm that the token has an owner who is a validator.',
      }
    if (this.#accounts.isHeldToken(this.#tokenHash) && admitsEntry(owner))
      return {
        code: 'not-ready',
        reason: `This node was restored, and its operator has yet to confirm ${this.#tokenHash ? 'this token' : 'access without a token'}.`,
      }
    if (account !== undefined && this.#accounts.isOutgoing && readsMessages(action))
      return { code: 'not-ready', reason: "This node's validator has been removed; read from another node." }
    const code = account?.isAnonymous === false ? 'forbidden' : 'unauthorized'
    ;(account ?? this.#accounts.anonymousClients).usage.refusals[code] += 1
    this.#onDenied?.()
    if (account === undefined)
      return { code, reason: (owner && invalidTokenReasons[owner]) ?? 'The token is not valid on this node.' }
    const who = account.isAnonymous ? 'A client without a token' : `Account ${account.name}`
    return { code, reason: `${who} may not ${textOf(action)}.` }
  }

  /** Calls `listener` if the caller loses one of these rights. Returns the function that stops watching. */
  whenDenied(needs: readonly Need[], listener: () => void): () => void {
    return this.#accounts.onChange(() => needs.every((need) => this.allows(need)) || listener())
  }
}

function readsMessages(action: Action): boolean {
  return typeof action === 'object' ? !('writeTo' in action) : action === 'all' || action === 'message'
}

function textOf(action: Action): string {
  if (action === 'write') return 'write through this node'
  if (action === 'operate') return 'use this route, because it is read-only'
  if (action === 'chain') return 'read from this node'
  if (action === 'message') return "read this message's namespace"
  if (action === 'monitoring') return 'read this, because it requires "read: all" or "monitor: on"'
  if (action === 'all') return 'read this, because it requires "read: all"'
  if ('prefix' in action) return `list the namespaces that start with ${JSON.stringify(action.prefix)}`
  const [verb, namespace] = 'writeTo' in action ? ['write to', action.writeTo] : ['read', action.namespace]
  return `${verb} ${namespace === undefined ? 'the default namespace' : `namespace ${JSON.stringify(namespace)}`}`
}
