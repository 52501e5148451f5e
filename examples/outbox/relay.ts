// Publishes the rows of the table `outbox`, each once, and in order within its namespace
// (docs/guides/outbox.md). It may be killed at any moment.
import { setTimeout as sleep } from 'node:timers/promises'
import { ClientError, type Connection, type Delivery, messageFromText, messageToText } from 'diseq'
import type { ClientBase } from 'pg'

interface Row {
  readonly id: string
  readonly namespace: string
}
type SignedRow = Row & { readonly signed: string }

const batchRows = 100
/** With its signature, such an event fits in a message of the default size limit. */
const eventBytesMax = 260_000
const pauseMs = 200
const failurePauseMs = 2_000
const limits = { timeoutMs: 30_000 }

/** Namespaces whose oldest rows have failed, and when to try them again. Meanwhile the others continue. */
const retryTimes = new Map<string, number>()

/** Runs until the database fails. @param db a connection that nothing else uses. */
export async function relay(diseq: Connection, db: ClientBase): Promise<never> {
  for (;;) {
    const hasSigned = await inTurn(db, () => signBatch(diseq, db))
    const hasSettled = await inTurn(db, () => publish(diseq, db))
    if (!hasSigned && !hasSettled) await sleep(pauseMs)
  }
}

/** Each step is a transaction that holds a lock, so several relays take turns. A session's lock would not keep them
 *  apart behind a connection pooler. */
async function inTurn(db: ClientBase, step: () => Promise<boolean>): Promise<boolean> {
  await db.query('BEGIN ISOLATION LEVEL READ COMMITTED')
  await db.query("SELECT pg_advisory_xact_lock(hashtext('outbox'))")
  const hasProgressed = await step()
  await db.query('COMMIT')
  return hasProgressed
}

/** Signs the oldest rows, and stores the messages before any of them is sent. Resolves with whether there were any. */
async function signBatch(diseq: Connection, db: ClientBase): Promise<boolean> {
  // A namespace's next batch is signed only after its last is settled. Otherwise it could overtake a row that expires.
  const { rows } = await db.query(
    `SELECT id, namespace, event FROM outbox
     WHERE namespace <> ALL ($1) AND namespace NOT IN (SELECT namespace FROM outbox WHERE signed IS NOT NULL)
     ORDER BY id LIMIT $2`,
    [pausedNamespaces(), batchRows],
  )
  const texts = new Map<string, string>()
  // With one expiry for the batch, no row can become final after an earlier one has expired.
  let expiry = {}
  for (const { id, namespace, event } of rows) {
    if (retryTimes.has(namespace)) continue
    try {
      if (Buffer.byteLength(event) > eventBytesMax)
        throw new Error(`the event exceeds ${eventBytesMax} bytes`)
      const signed = await diseq.sign({ namespace, data: event, ...expiry }, limits)
      expiry = { expiresAt: signed.expiresAt }
      texts.set(id, messageToText(signed))
    } catch (error) {
      pause([{ id, namespace }], error)
      // The nodes have failed, rather than this row.
      if (error instanceof ClientError) break
    }
  }
  if (texts.size === 0) return false
  // If a crash of the database undid this commit after the messages were sent, the rows would be signed again.
  await db.query(
    "SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off'",
  )
  await db.query(
    'UPDATE outbox SET signed = new.signed FROM unnest($1::bigint[], $2::text[]) AS new (id, signed) WHERE outbox.id = new.id',
    [[...texts.keys()], [...texts.values()]],
  )
  return true
}

/** Sends the stored messages, and settles their rows by proofs. Resolves with whether it has settled any. */
async function publish(diseq: Connection, db: ClientBase): Promise<boolean> {
  const { rows } = await db.query<SignedRow>(
    'SELECT id, namespace, signed FROM outbox WHERE signed IS NOT NULL AND namespace <> ALL ($1) ORDER BY id',
    [pausedNamespaces()],
  )
  const batches = [...Map.groupBy(rows, ({ namespace }) => namespace).values()]
  const outcomes = (await Promise.all(batches.map((batch) => deliver(diseq, batch)))).flat()
  const rowsThatAre = (wanted: string) => outcomes.filter(({ state }) => state === wanted).map(({ id }) => id)
  const [final, never] = [rowsThatAre('final'), rowsThatAre('never')]
  if (final.length > 0) await db.query('DELETE FROM outbox WHERE id = ANY ($1)', [final])
  if (never.length > 0) {
    await db.query('UPDATE outbox SET signed = NULL WHERE id = ANY ($1)', [never])
    console.log(`${never.length} expired without becoming final, and will be signed again`)
  }
  return final.length + never.length > 0
}

/** Sends one namespace's batch, and resolves with the proven state of each row, or with none. */
async function deliver(
  diseq: Connection,
  rows: SignedRow[],
): Promise<{ id: string; state?: Delivery['state'] }[]> {
  let failure: unknown
  try {
    const messages = rows.map(({ signed }) => messageFromText(signed))
    // Sending again is always safe, and a failure does not prove that nothing is final.
    // A whole batch may be too large for the single request of `send`.
    await diseq.sendMany(messages, { wait: 'final', ...limits }).catch((error: unknown) => {
      failure = error
    })
    // This has no time limit, because it may have to read thousands of blocks.
    const deliveries = await diseq.checkDelivery(messages)
    const outcomes = rows.map((row, at) => ({ ...row, state: deliveries[at]?.state }))
    const [pruned, pending] = ['pruned', 'pending'].map((wanted) =>
      outcomes.filter(({ state }) => state === wanted),
    )
    if (pruned.length > 0)
      pause(pruned, 'they may be final in a pruned block; add an archive node with --node')
    else if (pending.length > 0 && failure !== undefined) pause(pending, failure)
    return outcomes
  } catch (error) {
    pause(rows, failure ?? error)
    return []
  }
}

/** Logs rows of one namespace that have failed, and holds back that namespace for a moment. */
function pause(rows: readonly Row[], error: unknown): void {
  const { namespace } = rows[0]
  retryTimes.set(namespace, performance.now() + failurePauseMs)
  const reason = error instanceof Error ? error.message : error
  console.error(`${namespace} waits for outbox row ${rows.map(({ id }) => id).join(', ')}: ${reason}`)
}

function pausedNamespaces(): string[] {
  for (const [namespace, timeMs] of retryTimes) if (timeMs <= performance.now()) retryTimes.delete(namespace)
  return [...retryTimes.keys()]
}
