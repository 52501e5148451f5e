-- The replicated state, which is the same at every company.
CREATE TABLE IF NOT EXISTS members (key TEXT PRIMARY KEY, name TEXT NOT NULL) STRICT;
CREATE TABLE IF NOT EXISTS votes (motion TEXT, name TEXT, PRIMARY KEY (motion, name)) STRICT;
CREATE TABLE IF NOT EXISTS balances (currency TEXT, name TEXT, amount INTEGER NOT NULL, PRIMARY KEY (currency, name)) STRICT;
