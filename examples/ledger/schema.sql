-- The replicated state, which is the same at every company.
CREATE TABLE members (key TEXT PRIMARY KEY, name TEXT NOT NULL) STRICT;
CREATE TABLE votes (motion TEXT, name TEXT, PRIMARY KEY (motion, name)) STRICT;
CREATE TABLE balances (currency TEXT, name TEXT, amount INTEGER NOT NULL, PRIMARY KEY (currency, name)) STRICT;
