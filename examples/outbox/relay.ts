// Publishes the rows of the table `outbox`, each once, and in order within its namespace
// (docs/guides/outbox.md). It may be killed at any moment.
import { setTimeout as sleep } from 'node:timers/promises'
import { ClientError, type Connection, messageFromText, messageToText, NotSequencedError } from 'diseq'
import type { ClientBase } from 'pg'

const batchRows = 100
const pauseMs = 200
const limits = { timeoutMs: 30_000 }

/** Runs until the database fails, or a row needs an operator. @param db a connection that nothing else uses. */
export async function relay(diseq: Connection, db: ClientBase): Promise<never> {
  for (;;) {
    // Each step is a transaction that holds a lock, so several relays take turns. A session's lock would not keep them
    // apart behind a connection pooler.
    await db.query('BEGIN ISOLATION LEVEL READ COMMITTED')
    await db.query("SELECT pg_advisory_xact_lock(hashtext('outbox'))")
    // The next batch is signed only after this one is settled. Otherwise it could overtake a row that expires.
    const { rows } = await db.query('SELECT id, signed FROM outbox WHERE signed IS NOT NULL ORDER BY id')
    const step = rows.length > 0 ? publish(diseq, db, rows) : signBatch(diseq, db)
    const hasProgressed = await step.catch(report)
    await db.query('COMMIT')
    if (!hasProgressed) await sleep(pauseMs)
  }
}

/** Signs the oldest rows, and stores the messages before any of them is sent. Resolves with whether there were any. */
async function signBatch(diseq: Connection, db: ClientBase): Promise<boolean> {
  const { rows } = await db.query('SELECT id, namespace, event FROM outbox ORDER BY id LIMIT $1', [batchRows])
  if (rows.length === 0) return false
  // If a crash of the database undid this commit after the messages were sent, the rows would be signed again.
  await db.query(
    "SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'",
  )
  const texts: string[] = []
  // With one expiry for the batch, no row can become final after an earlier one has expired.
  let expiry = {}
  for (const { namespace, event } of rows) {
    const signed = await diseq.sign({ namespace, data: event, ...expiry }, limits)
    expiry = { expiresAt: signed.expiresAt }
    texts.push(messageToText(signed))
  }
  await db.query(
    'UPDATE outbox SET signed = new.signed FROM unnest($1::bigint[], $2::text[]) AS new (id, signed) WHERE outbox.id = new.id',
    [rows.map(({ id }) => id), texts],
  )
  return true
}

/** Sends the stored messages, and settles their rows by proofs. Resolves with whether none is pending any more. */
async function publish(
  diseq: Connection,
  db: ClientBase,
  rows: { id: string; signed: string }[],
): Promise<boolean> {
  const messages = rows.map(({ signed }) => messageFromText(signed))
  // Sending again is always safe. Success and failure are only a node's word, so neither decides anything.
  // A whole batch may be too large for the single request of `send`.
  await diseq.sendMany(messages, { wait: 'final', ...limits }).catch(report)
  // This has no time limit, because it may have to read thousands of blocks.
  const deliveries = await diseq.checkDelivery(messages)
  const rowsThatAre = (state: string) =>
    rows.filter((_, at) => deliveries[at]?.state === state).map(({ id }) => id)
  const [never, pruned] = [rowsThatAre('never'), rowsThatAre('pruned')]
  await db.query('DELETE FROM outbox WHERE id = ANY ($1)', [rowsThatAre('final')])
  if (pruned.length > 0)
    throw new Error(
      `outbox rows ${pruned.join(', ')} may be final in a pruned block; add an archive node with --node`,
    )
  if (never.length > 0) {
    await db.query('UPDATE outbox SET signed = NULL WHERE id = ANY ($1)', [never])
    console.log(`${never.length} expired without becoming final, and will be signed again`)
  }
  return rowsThatAre('pending').length === 0
}

/** The nodes may recover, so their errors are only reported. Any other error stops the relay. */
function report(error: unknown): false {
  if (!(error instanceof ClientError || error instanceof NotSequencedError)) throw error
  console.error(error.message)
  return false
}
