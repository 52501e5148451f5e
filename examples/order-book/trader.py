"""Signs the orders and cancellations that it reads from standard input, and sends them in that order
(docs/guides/order-book.md). A line is "ID buy|sell QUANTITY PRICE", or "ID cancel ORDER_ID"."""

import argparse
import sys
import time

import diseq

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument('--key', default='trader.key')
parser.add_argument('--valid-for', type=int, default=3600, metavar='SECONDS')
parser.add_argument('--genesis', default='.diseq/node0/genesis.json')
parser.add_argument('--node', action='append')
args = parser.parse_args()


def request_of(line):
    request_id, kind, *rest = line.split()
    if kind == 'cancel':
        return {'id': request_id, 'type': kind, 'order': rest[0]}
    valid_until = round(1000 * (time.time() + args.valid_for))
    return {'id': request_id, 'type': kind, 'quantity': int(rest[0]), 'price': int(rest[1]), 'validUntil': valid_until}


sender = diseq.Sender.load(args.key)
with diseq.Client(args.node or 'http://127.0.0.1:8080', trust=diseq.Trust(args.genesis)) as client:
    messages = (diseq.Message(json=request_of(line), namespace='market/tea') for line in sys.stdin if line.strip())
    sent = client.send_many(client.sign(message, sender) for message in messages)
print(f'{len(sent)} final')
