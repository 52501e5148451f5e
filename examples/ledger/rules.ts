// The ledger's rules: a deterministic function of the state and one message. rules.py has the same ones.
import { readFileSync } from 'node:fs'
import type { Database } from 'node:sqlite'
import { digestTables, type Entry } from 'diseq'

export const namespaces = ['ledger/members', 'ledger/payments/*']
const schema = readFileSync(new URL('schema.sql', import.meta.url), 'utf8')

/** Every company starts with the same first member: a public key and a name. */
export function init(db: Database): void {
  db.exec(schema)
  db.prepare('INSERT INTO members VALUES (?, ?)').run(
    ...readFileSync('founder.txt', 'utf8').trim().split(/\s+/),
  )
}

/** A member's request keys hold across its signing keys. */
export function owner(db: Database, sender: string): string | undefined {
  return db.prepare('SELECT name FROM members WHERE key = ?').get(sender)?.name?.toString()
}

/** Applies a message and returns its outcome. Anyone can send any bytes, so no message may make it throw. */
export function apply(db: Database, { namespace, sender, content }: Entry): string {
  const member = owner(db, sender ?? '')
  if (member === undefined) return 'not a member'
  // Latin-1 decodes any bytes, and the same way in every language.
  const text = `${namespace} ${Buffer.from(content).toString('latin1')}`
  if (text === 'ledger/members audit') return digestTables(db)
  const [, motion] =
    /^ledger\/members ((?:admit|remove) [a-z]{1,16} [0-9a-f]{64}|upgrade [1-9][0-9]?)$/.exec(text) ?? []
  if (motion) return vote(db, member, motion)
  const [, currency, payee, amount] =
    /^ledger\/payments\/([A-Z]{3}) pay ([a-z]{1,16}) ([1-9][0-9]{0,8})$/.exec(text) ?? []
  if (currency && payee) return pay(db, member, { currency, payee, amount: Number(amount) })
  return 'malformed'
}

/** A motion passes once more than half of the current members have voted for it. */
function vote(db: Database, voter: string, motion: string): string {
  db.prepare('INSERT OR IGNORE INTO votes VALUES (?, ?)').run(motion, voter)
  const members = db.prepare('SELECT DISTINCT name FROM members').all()
  const votes = db.prepare('SELECT 1 FROM votes WHERE motion = ? AND name IN (SELECT name FROM members)')
  if (2 * votes.all(motion).length <= members.length) return 'voted'
  db.prepare('DELETE FROM votes WHERE motion = ?').run(motion)
  const [verb, name = '', key = ''] = motion.split(' ')
  if (verb === 'upgrade') db.prepare('UPDATE diseq_rules SET version = max(version, ?)').run(Number(name))
  else if (verb === 'admit') db.prepare('REPLACE INTO members VALUES (?, ?)').run(key, name)
  else db.prepare('DELETE FROM members WHERE key = ? AND name = ?').run(key, name)
  return 'passed'
}

function pay(
  db: Database,
  payer: string,
  { currency, payee, amount }: { currency: string; payee: string; amount: number },
): string {
  if (db.prepare('SELECT 1 FROM members WHERE name = ?').get(payee) === undefined) return 'unknown payee'
  const balance = db
    .prepare('SELECT amount FROM balances WHERE currency = ? AND name = ?')
    .get(currency, payer)
  if (Number(balance?.amount ?? 0) - amount < -creditLimit(db)) return 'over the limit'
  const add = db.prepare(
    'INSERT INTO balances VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET amount = amount + excluded.amount',
  )
  add.run(currency, payer, -amount)
  add.run(currency, payee, amount)
  return 'paid'
}

/** Version 2 of the rules has raised it. The earlier limit stays, because a rebuild applies the earlier payments again. */
function creditLimit(db: Database): number {
  return Number(db.prepare('SELECT version FROM diseq_rules').get()?.version) >= 2 ? 5_000 : 1_000
}
