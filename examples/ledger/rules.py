"""The ledger's rules: a deterministic function of the state and one message. rules.ts has the same ones."""

import re
from pathlib import Path
from sqlite3 import Connection

from diseq import Entry, digest_tables

NAMESPACES = ['ledger/members', 'ledger/payments/*']
SCHEMA = Path(__file__).with_name('schema.sql').read_text()


def init(db: Connection) -> None:
    """Every company starts with the same first member: a public key and a name."""
    # `executescript` would commit.
    for statement in SCHEMA.split(';'):
        db.execute(statement)
    db.execute('INSERT INTO members VALUES (?, ?)', Path('founder.txt').read_text('utf-8-sig').split())


def owner(db: Connection, sender: str) -> str | None:
    """A member's request keys hold across its signing keys."""
    member = db.execute('SELECT name FROM members WHERE key = ?', [sender]).fetchone()
    return member[0] if member else None


def apply(db: Connection, entry: Entry) -> str:
    """Applies a message and returns its outcome. Anyone can send any bytes, so no message may make it raise."""
    member = owner(db, entry.sender or '')
    if member is None:
        return 'not a member'
    # Latin-1 decodes any bytes, and the same way in every language.
    text = f'{entry.namespace} {entry.content.decode("latin1")}'
    if text == 'ledger/members audit':
        return digest_tables(db)
    if match := re.fullmatch('ledger/members ((?:admit|remove) [a-z]{1,16} [0-9a-f]{64}|upgrade [1-9][0-9]?)', text):
        return vote(db, member, match[1])
    if match := re.fullmatch('ledger/payments/([A-Z]{3}) pay ([a-z]{1,16}) ([1-9][0-9]{0,8})', text):
        return pay(db, member, match[1], match[2], int(match[3]))
    return 'malformed'


def vote(db: Connection, voter: str, motion: str) -> str:
    """A motion passes once more than half of the current members have voted for it."""
    db.execute('INSERT OR IGNORE INTO votes VALUES (?, ?)', [motion, voter])
    members = db.execute('SELECT DISTINCT name FROM members').fetchall()
    votes = db.execute('SELECT 1 FROM votes WHERE motion = ? AND name IN (SELECT name FROM members)', [motion])
    if 2 * len(votes.fetchall()) <= len(members):
        return 'voted'
    db.execute('DELETE FROM votes WHERE motion = ?', [motion])
    match motion.split():
        case ['upgrade', version]:
            db.execute('UPDATE diseq_rules SET version = max(version, ?)', [int(version)])
        case ['admit', name, key]:
            db.execute('REPLACE INTO members VALUES (?, ?)', [key, name])
        case ['remove', name, key]:
            db.execute('DELETE FROM members WHERE key = ? AND name = ?', [key, name])
    return 'passed'


def pay(db: Connection, payer: str, currency: str, payee: str, amount: int) -> str:
    if db.execute('SELECT 1 FROM members WHERE name = ?', [payee]).fetchone() is None:
        return 'unknown payee'
    balance = db.execute('SELECT amount FROM balances WHERE currency = ? AND name = ?', [currency, payer]).fetchone()
    if (balance[0] if balance else 0) - amount < -credit_limit(db):
        return 'over the limit'
    add = 'INSERT INTO balances VALUES (?, ?, ?) ON CONFLICT DO UPDATE SET amount = amount + excluded.amount'
    db.executemany(add, [(currency, payer, -amount), (currency, payee, amount)])
    return 'paid'


def credit_limit(db: Connection) -> int:
    """Version 2 of the rules has raised it. The earlier limit stays, because a rebuild replays old payments."""
    return 5_000 if db.execute('SELECT version FROM diseq_rules').fetchone()[0] >= 2 else 1_000
