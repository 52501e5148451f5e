// A node's accounts, by token and by peer.
import type { PeerId } from '../../core/types/index.ts'
import { Roster } from '../../util/roster.ts'
import { Account, type AccountOptions } from './account.ts'
import { Caller, type TokenUse } from './caller.ts'
import { admitsEntry, type Owner, type OwnerState } from './owners.ts'
import { type AccountsFile, anonymousGrants, withoutAnonymous } from './terms.ts'
import { tokenHashOf, tokenIn } from './tokens.ts'

/** The account of commands that use the node's home. No account in the file can have this name. */
export const homeAccount = '(home)'

export class Accounts {
  /** Valid on a node without accounts too, where it only identifies the operator. */
  homeTokenHash: string | undefined
  /** Sees every request with a token, and sees it again if it is refused. */
  observer: { onUse(use: TokenUse): void; onRefusal(use: TokenUse): void } | undefined
  /** What the chain says of an owner. The network sets it, and calls `recheck` when an answer changes. */
  stateOfOwner: (owner: Owner | undefined) => OwnerState = (owner = 'self') =>
    owner === 'self' ? 'self' : 'unknown'
  /** Whether the node's validator has been removed, so that it serves no messages. Call `recheck` after a change. */
  isOutgoing = false
  readonly anonymousClients: Account
  readonly anonymousPeers: Account
  readonly #options: AccountOptions
  /** Includes removed accounts, which keep their balance and usage. */
  readonly #byName = new Map<string, Account>()
  readonly #byToken = new Map<string, Account>()
  readonly #byPeer = new Map<PeerId, Account>()
  #written: AccountsFile | undefined
  readonly #listeners = new Roster<() => void>()
  #file: AccountsFile | undefined
  #held: ReadonlySet<string> = new Set()

  /** Nothing is restricted until `replace` is called. */
  constructor(options: AccountOptions = { now: () => 0, validatorCount: () => 1 }) {
    this.#options = options
    this.anonymousClients = new Account('anonymousClients', true, options)
    this.anonymousPeers = new Account('anonymousPeers', true, options)
    this.anonymousClients.terms = { read: 'all' }
  }

  /** Undefined on a node without accounts. */
  get file(): AccountsFile | undefined {
    return this.#file
  }

  get all(): readonly Account[] {
    return this.#file === undefined
      ? []
      : [this.anonymousClients, this.anonymousPeers, ...this.#byName.values()]
  }

  /** Includes those that their owner's state keeps out. */
  get peers(): ReadonlyMap<PeerId, Account> {
    return this.#byPeer
  }

  /** Token hashes, peer ids and anonymous entries from a restored backup, which are refused until the operator confirms them. */
  get held(): ReadonlySet<string> {
    return this.#held
  }

  set held(held: ReadonlySet<string>) {
    this.#held = held
    if (this.#written === undefined) this.recheck()
    else this.replace(this.#written)
  }

  /** The anonymous entries whose rights await the operator's confirmation. */
  get heldAnonymous(): string[] {
    return anonymousGrants(this.#written).filter((name) => this.#held.has(name))
  }

  replace(written: AccountsFile): void {
    this.#written = written
    const file = withoutAnonymous(written, this.heldAnonymous)
    this.#file = file
    this.anonymousClients.terms = file.anonymousClients ?? { read: 'all' }
    this.anonymousPeers.terms = file.anonymousPeers ?? {}
    this.#byToken.clear()
    this.#byPeer.clear()
    const entries = new Map(Object.entries(file.accounts ?? {}))
    for (const name of new Set([...this.#byName.keys(), ...entries.keys()])) {
      const { tokens = [], peers = [], owner, ...terms } = entries.get(name) ?? { bytesPerDay: 0 }
      const account = this.#byName.get(name) ?? new Account(name, false, this.#options)
      account.terms = terms
      account.owner = owner
      this.#byName.set(name, account)
      for (const token of tokens) this.#byToken.set(token, account)
      for (const peer of peers) this.#byPeer.set(peer, account)
    }
    this.recheck()
  }

  /** Ends whatever has lost its rights. */
  recheck(): void {
    for (const listener of this.#listeners) listener()
  }

  /** Calls `listener` after each `replace` and `recheck`. Returns the function that unsubscribes. */
  onChange(listener: () => void): () => void {
    return this.#listeners.add(listener)
  }

  /** @param host the client's IP address. */
  callerOf(authorization: string | undefined, host = ''): Caller {
    const token = authorization && tokenIn(authorization)
    if (!token) return new Caller(this, undefined)
    const tokenHash = tokenHashOf(token)
    const use = () => ({ tokenHash, host, account: this.ofToken(tokenHash) })
    this.observer?.onUse(use())
    return new Caller(this, tokenHash, () => this.observer?.onRefusal(use()))
  }

  /** Undefined for an unknown token, or one that its owner's state keeps out. A node without accounts ignores tokens. */
  ofToken(hash: string | undefined): Account | undefined {
    return hash === undefined || this.#file === undefined
      ? this.anonymousClients
      : this.#ifAdmitted(this.held.has(hash) ? undefined : this.#byToken.get(hash))
  }

  ofPeer(peer: PeerId): Account | undefined {
    return this.held.has(peer) ? undefined : this.#ifAdmitted(this.#byPeer.get(peer))
  }

  /** Whether the rights of a token, or of a client without one, await the operator's confirmation. */
  isHeldToken(hash: string | undefined): boolean {
    if (hash === undefined) return this.heldAnonymous.includes('anonymousClients')
    return this.held.has(hash) && this.#byToken.has(hash)
  }

  /** Undefined unless the token belongs to an account. */
  ownerStateOfToken(hash: string | undefined): OwnerState | undefined {
    return this.#ownerStateOf(hash === undefined ? undefined : this.#byToken.get(hash))
  }

  #ifAdmitted(account: Account | undefined): Account | undefined {
    return admitsEntry(this.#ownerStateOf(account)) ? account : undefined
  }

  #ownerStateOf(account: Account | undefined): OwnerState | undefined {
    return account && this.stateOfOwner(account.owner)
  }
}
