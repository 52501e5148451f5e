"""One member of a private namespace. member.ts is the same program."""

import argparse
import os
import re
import sqlite3
import uuid
from pathlib import Path

from cipher import GroupKey
from group import NAMESPACE, Group, init

import diseq

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument('company')
parser.add_argument('command')
parser.add_argument('words', nargs='*')
parser.add_argument('--genesis', default='.diseq/node0/genesis.json')
parser.add_argument('--node', action='append')
parser.add_argument('--token-file')
parser.add_argument('--db')
parser.add_argument('--from', dest='first', type=int, default=1)
args = parser.parse_args()
if len(args.words) != {'list': 0, 'confirm': 1, 'send': 2}.get(args.command):
    parser.error('expected "list", "confirm SECRET" or "send REQUEST NOTE"')

sender = diseq.Sender.load(f'{args.company}.key')
nodes = args.node or os.environ.get('DISEQ_NODE') or 'http://127.0.0.1:8080'
client = diseq.Client(nodes, trust=diseq.Trust(args.genesis), token_file=args.token_file)
secrets = Path(f'{args.company}.secrets')
group = Group(secrets)
db = sqlite3.connect(args.db or f'{args.company}-private.sqlite')
with diseq.replicate(
    client,
    db,
    namespaces=[NAMESPACE],
    first=args.first,
    owner=lambda _, sender: sender,
    init=lambda db: init(db, re.findall('[0-9a-f]{64}', Path('group.txt').read_text('utf-8'))),
    apply=group.apply,
    sender=sender,
) as replica:
    replica.caught_up()
    if args.command == 'confirm':
        secret = (secrets / args.words[0]).read_bytes()
        if len(secret) != 32:
            parser.error(f'{args.words[0]} must be 32 random bytes')
        message = diseq.Message(f'confirm {GroupKey(secret).id}'.encode(), NAMESPACE)
        print(replica.submit(message, key=str(uuid.uuid4())))
    elif args.command == 'send':
        print(group.submit(replica, db, sender.public_key, *args.words))
    else:
        for row in db.execute('SELECT number, note FROM notes ORDER BY number'):
            print(*row)
