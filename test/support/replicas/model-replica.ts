// A replica on a model log, whose rules append each message's text to a table.
import { join } from 'node:path'
import { Database } from 'node:sqlite'
import type { TestContext } from 'node:test'
import type { Entry } from '../../../src/client/connect/index.ts'
import { type ReplicateOptions, replicate } from '../../../src/client/sqlite/index.ts'
import { ModelLog } from '../model-log.ts'
import { defer, tempDir } from '../scope.ts'
import { waitFor } from '../wait.ts'

export type Options = Partial<ReplicateOptions<Database, unknown>> & { sender?: string }

export function append(db: Database, { text }: Entry): unknown {
  db.prepare('INSERT INTO lines VALUES (?)').run(text)
  return { text, count: Number(db.prepare('SELECT count(*) AS n FROM lines').get()?.n) }
}

export const owner = (_: unknown, sender: string) => sender

export function start(
  t: TestContext,
  log: ModelLog,
  file = ':memory:',
  { sender, ...options }: Options = {},
) {
  const db = new Database(file)
  defer(t, () => db.close())
  const replica = replicate(log.connect(sender), db, {
    namespaces: ['app'],
    init: (db) => db.exec('CREATE TABLE lines (text TEXT)'),
    apply: append,
    owner,
    ...options,
  })
  defer(t, () => replica.close())
  return {
    db,
    replica,
    lines: () =>
      db
        .prepare('SELECT text FROM lines')
        .all()
        .map(({ text }) => text)
        .join(' '),
    submit: (data: string, key: string, timeoutMs?: number) =>
      replica.submit({ namespace: 'app', data }, { key, timeoutMs }),
    atTip: () => waitFor('the last block is applied', () => replica.status.height === log.blocks.length),
  }
}

/** Each argument is a block, and each of its words a message. */
export function logOf(...blocks: string[]): ModelLog {
  const log = new ModelLog()
  for (const block of blocks) log.add(...block.split(' ').filter(Boolean))
  return log
}

export const aFile = (t: TestContext) => join(tempDir(t), 'app.sqlite')
export const silence = (t: TestContext) => t.mock.method(console, 'error', () => undefined).mock
