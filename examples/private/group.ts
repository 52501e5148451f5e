// The rules of a private namespace, and how a member writes to it. group.py has the same ones.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Database } from 'node:sqlite'
import { readJson, type Entry, type Replica, ReplicaError } from 'diseq'
import { decrypt, encrypt, type GroupKey, groupKey } from './cipher.ts'

export const namespace = 'shared/private'

/** Every file in the folder is a secret of 32 random bytes. Keep the old ones: a rebuild needs them. */
function keysIn(folder: string): Map<string, GroupKey> {
  const paths = readdirSync(folder).map((name) => join(folder, name))
  const secrets = paths.filter((path) => statSync(path).isFile()).map((path) => readFileSync(path))
  const keys = secrets.filter(({ length }) => length === 32).map(groupKey)
  return new Map(keys.map((key) => [key.id, key]))
}

/** @param members their public keys. */
export function init(db: Database, members: readonly string[]): void {
  db.exec('CREATE TABLE members (sender TEXT PRIMARY KEY, confirmed TEXT) STRICT')
  db.exec('CREATE TABLE keys (number INTEGER PRIMARY KEY, id TEXT UNIQUE) STRICT')
  db.exec('CREATE TABLE notes (number INTEGER PRIMARY KEY, sender TEXT, note TEXT) STRICT')
  for (const sender of members) db.prepare('INSERT INTO members VALUES (?, NULL)').run(sender)
}

export class Group {
  readonly #folder: string
  #keys = new Map<string, GroupKey>()

  constructor(folder: string) {
    this.#folder = folder
  }

  apply(db: Database, { sender, content }: Entry): string {
    if (sender === undefined || !db.prepare('SELECT 1 FROM members WHERE sender = ?').get(sender))
      return 'not a member'
    // Latin-1 decodes any bytes, and the same way in every language.
    const text = Buffer.from(content).toString('latin1')
    const [, confirmed] = /^confirm ([0-9a-f]{64})$/.exec(text) ?? []
    if (confirmed !== undefined) return confirm(db, sender, confirmed)
    const [id] = keyIds(db)
    const plain = id === undefined ? undefined : decrypt(this.key(id), `${sender} ${namespace}`, text)
    if (plain === undefined) return 'unreadable'
    // Your own rules start here.
    const note = readJson(plain)
    if (typeof note !== 'string') return 'malformed'
    db.prepare('INSERT INTO notes (sender, note) VALUES (?, ?)').run(sender, note)
    return 'stored'
  }

  /** Throws for a missing key, which stops the replica. Skipping the message would split it from the others. */
  key(id: string): GroupKey {
    if (!this.#keys.has(id)) this.#keys = keysIn(this.#folder)
    const key = this.#keys.get(id)
    if (key === undefined) throw new Error(`${this.#folder} lacks the group's key ${id}`)
    return key
  }

  /** A retry after a rotation conflicts with the first request, until it is encrypted with that request's key. */
  async submit(
    { replica, db, sender }: { readonly replica: Replica; readonly db: Database; readonly sender: string },
    request: string,
    note: string,
  ): Promise<unknown> {
    let failure = new Error('no key is in force yet; every member must confirm one')
    for (const id of keyIds(db)) {
      const data = encrypt(this.key(id), `${sender} ${namespace}`, request, Buffer.from(JSON.stringify(note)))
      try {
        return await replica.submit({ namespace, data }, { key: request })
      } catch (error) {
        if (!(error instanceof ReplicaError && error.code === 'key-conflict')) throw error
        failure = error
      }
    }
    throw failure
  }
}

/** A key comes into force once it is the last that every member has confirmed, so nobody can lock another out. */
function confirm(db: Database, sender: string, id: string): string {
  if (keyIds(db).includes(id)) return 'used before'
  db.prepare('UPDATE members SET confirmed = ? WHERE sender = ?').run(id, sender)
  if (db.prepare('SELECT 1 FROM members WHERE confirmed IS NOT ?').get(id)) return 'confirmed'
  db.prepare('INSERT INTO keys (id) VALUES (?)').run(id)
  return 'in force'
}

/** The key in force comes first. */
function keyIds(db: Database): string[] {
  const rows = db.prepare('SELECT id FROM keys ORDER BY number DESC').all()
  return rows.map(({ id }) => String(id))
}
