// Logs the use and the refusal of tokens. A token appears only as the start of its hash, which the accounts file has too.
// Anybody can make up tokens, so each kind of line has a rate limit of its own, and a flood hides no other kind.
import { type Accounts, homeAccount, type TokenUse } from '../../../state/accounts/index.ts'
import type { AccessView } from '../../api/index.ts'
import type { Log } from '../../replica/ports.ts'
import type { TimeMs } from '../../../core/types/index.ts'
import type { LastSeen } from './last-seen.ts'

type Refusal = AccessView['refusedTokens'][number]
type Kind = Refusal['reason'] | 'used'

interface Sources {
  readonly accounts: Pick<Accounts, 'file' | 'onChange'>
  readonly lastSeen: Pick<LastSeen, 'note'>
  readonly log: Pick<Log, 'info' | 'warn'>
  readonly nowMs: () => TimeMs
}

const windowMs = 10 * 60_000
/** For each kind: the lines in a window, and the refusals that are kept. */
const linesMax = 10
export const shownHashLength = 8

export class TokenLog {
  readonly #sources: Sources
  /** The account of every token that this process has known. Only the operator can grow it. */
  readonly #owners = new Map<string, string>()
  readonly #refusals = new Map<Kind, readonly Refusal[]>()
  readonly #windows = new Map<Kind, { readonly since: TimeMs; readonly logged: Set<string> }>()

  constructor(sources: Sources) {
    this.#sources = sources
    const remember = () => {
      for (const [name, { tokens = [] }] of Object.entries(sources.accounts.file?.accounts ?? {}))
        for (const hash of tokens) this.#owners.set(hash, name)
    }
    remember()
    sources.accounts.onChange(remember)
  }

  /** The newest first. */
  get refusals(): Refusal[] {
    return [...this.#refusals.values()].flat().sort((one, other) => other.time - one.time)
  }

  onUse({ account, tokenHash, host }: TokenUse): void {
    const { lastSeen, log, nowMs } = this.#sources
    if (account === undefined || account.isAnonymous || account.name === homeAccount) return
    if (!lastSeen.note(`account ${account.name}`, host, nowMs())) return
    const line = { account: account.name, hash: tokenHash.slice(0, shownHashLength), host }
    if (this.#mayLog('used', line)) log.info(line, 'a token is in use from a new address')
  }

  onRefusal({ account, tokenHash, host }: TokenUse): void {
    const { log, nowMs } = this.#sources
    const owner = this.#owners.get(tokenHash) ?? null
    const reason = account !== undefined ? 'forbidden' : owner === null ? 'unknown' : 'revoked'
    const line = { account: owner, hash: tokenHash.slice(0, shownHashLength), host, reason } as const
    const others = (this.#refusals.get(reason) ?? []).filter(
      (each) => each.hash !== line.hash || each.host !== host,
    )
    this.#refusals.set(reason, [{ ...line, time: nowMs() }, ...others].slice(0, linesMax))
    if (this.#mayLog(reason, line)) log[reason === 'forbidden' ? 'info' : 'warn'](line, 'refused a token')
  }

  #mayLog(kind: Kind, { hash, host }: Pick<Refusal, 'hash' | 'host'>): boolean {
    const nowMs = this.#sources.nowMs()
    const last = this.#windows.get(kind)
    const isCurrent = last !== undefined && Math.abs(nowMs - last.since) < windowMs
    const current = isCurrent ? last : { since: nowMs, logged: new Set<string>() }
    this.#windows.set(kind, current)
    const key = `${hash} ${host}`
    if (current.logged.has(key) || current.logged.size >= linesMax) return false
    current.logged.add(key)
    return true
  }
}
