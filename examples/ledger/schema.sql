PRAGMA journal_mode = WAL;

-- The replicated state, which is the same at every company.
CREATE TABLE IF NOT EXISTS members (key TEXT PRIMARY KEY, name TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS votes (motion TEXT, name TEXT, PRIMARY KEY (motion, name));
CREATE TABLE IF NOT EXISTS balances (currency TEXT, name TEXT, amount INTEGER NOT NULL, PRIMARY KEY (currency, name));
-- An unsigned message can recur in a later era, so the id is not unique.
CREATE TABLE IF NOT EXISTS outcomes (number INTEGER PRIMARY KEY, id TEXT NOT NULL, outcome TEXT NOT NULL);
CREATE INDEX IF NOT EXISTS outcomes_by_id ON outcomes (id);

-- A company's own: how far it has read, and its signed requests by idempotency key.
CREATE TABLE IF NOT EXISTS position (only INTEGER PRIMARY KEY, height INTEGER NOT NULL, cursor TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS requests (
  key TEXT PRIMARY KEY, content BLOB, id TEXT, data BLOB, namespace TEXT, timestamp INTEGER, expiresAt INTEGER
);
