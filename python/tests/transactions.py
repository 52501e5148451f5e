"""Sends the transactions of a file while test/full/python-delivery.test.ts kills its nodes, and checks the chain."""

import sys
from pathlib import Path
from unittest import TestCase

import diseq

check = TestCase()
path, genesis, *nodes = sys.argv[1:]
client = diseq.Client(nodes, trust=diseq.Trust(genesis))
messages = [diseq.Message(bytes.fromhex(line), 'rollup') for line in Path(path).read_text().split()]

with check.assertNoLogs('diseq', 'WARNING'), client:
    positions = client.wait_many(client.send_many(messages[:150]))
    for part in messages[150:900], messages[900:]:
        input()
        for at in range(0, len(part), 10):
            client.send_many(part[at : at + 10])
            if at == 100:
                print('kill', flush=True)

entries = [each for each in client.consume('rollup', last='latest') if isinstance(each, diseq.Entry)]
check.assertEqual([each.id for each in entries], [each.id for each in messages])
check.assertEqual(positions, [diseq.Position(each.height, each.index, each.id) for each in entries[:150]])
check.assertEqual(client.wait_many(messages[::3]), [diseq.Position(e.height, e.index, e.id) for e in entries[::3]])
with check.assertRaises(diseq.DuplicateError) as caught, client:
    client.send_many([diseq.Message(b'new', 'rollup'), messages[0]])
check.assertEqual((caught.exception.duplicates, caught.exception.stored), ([1], [0]))
