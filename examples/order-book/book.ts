// The rules of the order book. They depend only on the tables and the message, so every engine makes the same trades.
import type { Entry } from 'diseq'
import type { ClientBase } from 'pg'

export const schema = `
  CREATE TABLE IF NOT EXISTS requests (
    number bigint PRIMARY KEY, trader text NOT NULL, id text NOT NULL, outcome text NOT NULL, UNIQUE (trader, id));
  CREATE TABLE IF NOT EXISTS orders (
    number bigint PRIMARY KEY, trader text NOT NULL, id text NOT NULL, side text NOT NULL, rank bigint NOT NULL,
    price bigint NOT NULL, remaining bigint NOT NULL, valid_until bigint NOT NULL, UNIQUE (trader, id));
  CREATE INDEX IF NOT EXISTS best_orders ON orders (side, rank, number);
  CREATE TABLE IF NOT EXISTS trades (
    taker bigint, maker bigint, buyer text NOT NULL, seller text NOT NULL, quantity bigint NOT NULL, price bigint NOT NULL,
    PRIMARY KEY (taker, maker))`

interface Order {
  readonly id: string
  readonly type: 'buy' | 'sell'
  readonly quantity: number
  readonly price: number
  /** In milliseconds since the Unix epoch. */
  readonly validUntil: number
}

// A trader can sign anything, and a value that the database rejects would stop every engine.
const isId = (value: unknown) => typeof value === 'string' && /^[\w-]{1,64}$/.test(value)
const isPositive = (value: unknown) => Number.isSafeInteger(value) && Number(value) > 0

/** Applies a request, unless its trader has used its id before. */
export async function apply(db: ClientBase, entry: Entry): Promise<void> {
  const { number, senderName: trader } = entry
  const request = Object(entry.json)
  if (!isId(request.id)) return console.error(`message ${number}: ${entry.jsonError ?? 'it has no valid id'}`)
  const seen = await db.query('SELECT FROM requests WHERE trader = $1 AND id = $2', [trader, request.id])
  if (seen.rowCount) return
  const { type, order, quantity, price, validUntil } = request
  let outcome = 'invalid'
  if (type === 'cancel' && isId(order)) outcome = await cancel(db, entry, order)
  else if ((type === 'buy' || type === 'sell') && [quantity, price, validUntil].every(isPositive))
    outcome = await place(db, entry, request)
  await db.query('INSERT INTO requests VALUES ($1, $2, $3, $4)', [number, trader, request.id, outcome])
}

async function cancel(db: ClientBase, { senderName, time }: Entry, id: string): Promise<string> {
  const remove = 'DELETE FROM orders WHERE trader = $1 AND id = $2 RETURNING valid_until > $3 AS is_open'
  const { rows } = await db.query(remove, [senderName, id, time])
  return rows[0]?.is_open ? 'cancelled' : 'not open'
}

/** Matches by price, and at equal prices by position in the log. A trade has the price of the resting order. */
async function place(
  db: ClientBase,
  { number, senderName: trader, time }: Entry,
  order: Order,
): Promise<string> {
  // The block's time is the same for every engine, whenever it runs. The engine's own clock is not.
  if (time >= order.validUntil) return 'expired'
  const isBuy = order.type === 'buy'
  // The best order of either side has the lowest rank.
  const rank = isBuy ? -order.price : order.price
  const best = 'SELECT * FROM orders WHERE side = $1 AND rank <= $2 ORDER BY rank, number LIMIT 1'
  let remaining = order.quantity
  while (remaining > 0) {
    const [maker] = (await db.query(best, [isBuy ? 'sell' : 'buy', -rank])).rows
    if (maker === undefined) break
    const offered = time < Number(maker.valid_until) ? Number(maker.remaining) : 0
    const quantity = Math.min(remaining, offered)
    if (quantity === offered) await db.query('DELETE FROM orders WHERE number = $1', [maker.number])
    else
      await db.query('UPDATE orders SET remaining = $2 WHERE number = $1', [maker.number, offered - quantity])
    const parties = isBuy ? [trader, maker.trader] : [maker.trader, trader]
    const trade = [number, maker.number, ...parties, quantity, maker.price]
    if (quantity > 0) await db.query('INSERT INTO trades VALUES ($1, $2, $3, $4, $5, $6)', trade)
    remaining -= quantity
  }
  if (remaining === 0) return 'filled'
  const row = [number, trader, order.id, order.type, rank, order.price, remaining, order.validUntil]
  await db.query('INSERT INTO orders VALUES ($1, $2, $3, $4, $5, $6, $7, $8)', row)
  return 'placed'
}
