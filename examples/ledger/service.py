"""One company's replica of the ledger. service.ts is the same program."""

import argparse
import sqlite3

import diseq
from routes import serve
from rules import NAMESPACES, apply, init, owner

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument('--company', default='acme', help='signs with COMPANY.key, and stores in COMPANY.sqlite')
parser.add_argument('--genesis', default='.diseq/node0/genesis.json')
parser.add_argument('--node', action='append')
parser.add_argument('--port', type=int, default=7071)
parser.add_argument('--rules', type=int, default=2, help='the highest version of the rules that this company runs')
parser.add_argument('--token-file')
args = parser.parse_args()

client = diseq.Client(args.node or 'http://127.0.0.1:8080', trust=diseq.Trust(args.genesis), token_file=args.token_file)
sender = diseq.Sender.load(f'{args.company}.key')
file = f'{args.company}.sqlite'
db = sqlite3.connect(file)
with diseq.replicate(
    client, db, namespaces=NAMESPACES, init=init, apply=apply, owner=owner, version=args.rules, sender=sender
) as replica:
    replica.caught_up()
    serve(replica, file, args.port)
    replica.join()
