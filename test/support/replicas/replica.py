"""A replica that stores and quotes all of each message. replica.mjs is the same program."""

import json
import sqlite3
import sys
from pathlib import Path

import diseq

RULES = json.loads(Path(__file__).with_name('rules.json').read_bytes())
node, genesis, file, change_height = sys.argv[1:]


def leaves_of(value: object) -> list[object]:
    if not isinstance(value, dict | list | tuple):
        return [value]
    return [leaf for each in (value.items() if isinstance(value, dict) else value) for leaf in leaves_of(each)]


def init(db: sqlite3.Connection) -> None:
    for statement in RULES['schema']:
        db.execute(statement)


def apply(db: sqlite3.Connection, entry: diseq.Entry) -> object:
    def run(name: str, *values: object) -> object:
        return db.execute(RULES[name], values).fetchall()

    if entry.text == 'audit':
        return diseq.digest_tables(db)
    results = [entry.json, run('message', entry.number, entry.namespace, entry.sender, entry.text, entry.content)]
    for leaf in leaves_of(entry.json):
        results.append(run('leaf', entry.number, leaf))
        if type(leaf) is int:
            results += [run('order', leaf, leaf), leaf * leaf]
    return [*results, run('cancel', entry.number)]


client, db = diseq.Client(node, trust=diseq.Trust(genesis)), sqlite3.connect(file)
options = {'init': init, 'apply': apply, 'owner': lambda _, sender: sender}
diseq.replicate(client, db, **options, namespaces=['app'], last=int(change_height)).join()
with diseq.replicate(client, db, **options, namespaces=['app/*', 'app'], first=int(change_height) + 1) as replica:
    replica.caught_up()
db.close()
