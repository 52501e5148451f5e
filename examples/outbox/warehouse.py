"""Loads the shop's events into the warehouse's own database, exactly once (docs/guides/outbox.md).

Events and the cursor after them are committed together, so the program may be killed at any moment.
"""

import argparse
import json

import diseq
import psycopg

# Content is stored as bytes, because an event that the table rejected would block all later ones.
SCHEMA = """
CREATE TABLE IF NOT EXISTS events (number bigint PRIMARY KEY, id text NOT NULL, sender text, content bytea NOT NULL);
CREATE TABLE IF NOT EXISTS cursors (namespace text PRIMARY KEY, cursor text NOT NULL);
"""
NAMESPACE = 'shop/orders'

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument('--database', default='postgresql:///warehouse')
parser.add_argument('--genesis', default='.diseq/node0/genesis.json')
parser.add_argument('--node', action='append')
parser.add_argument('--senders', default='senders.txt', help='the keys whose events count')
parser.add_argument('--token-file')
parser.add_argument('--once', action='store_true', help='exit after the latest block')
args = parser.parse_args()

client = diseq.Client(args.node or 'http://127.0.0.1:8080', trust=diseq.Trust(args.genesis), token_file=args.token_file)
with client, psycopg.connect(args.database) as db:
    # One consumer works, and others wait here as standbys.
    db.execute("SELECT pg_advisory_lock(hashtext('events'))")
    db.execute(SCHEMA)
    stored = db.execute('SELECT cursor FROM cursors WHERE namespace = %s', [NAMESPACE]).fetchone()
    db.commit()
    cursor = json.loads(stored[0]) if stored else None
    for item in client.consume(NAMESPACE, cursor=cursor, senders=args.senders, last='latest' if args.once else None):
        if isinstance(item, diseq.Entry):
            db.execute(
                'INSERT INTO events VALUES (%s, %s, %s, %s)', [item.number, item.id, item.sender_name, item.content]
            )
        elif isinstance(item, diseq.Skipped):
            print(f'skipped message {item.number}: {item.reason}', flush=True)
        else:
            # Every page ends with a progress item, so this is one commit for each page.
            db.execute(
                'INSERT INTO cursors VALUES (%s, %s) ON CONFLICT (namespace) DO UPDATE SET cursor = excluded.cursor',
                [NAMESPACE, json.dumps(item.cursor)],
            )
            db.commit()
    # Closing the client can end a page early, and leaving `with` would commit its events without a cursor.
    db.rollback()
