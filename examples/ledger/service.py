"""One company's replica of the ledger, with an HTTP API for its own programs. service.ts is the same program."""

import argparse
import asyncio
import json
import re
import sqlite3
from contextlib import suppress
from pathlib import Path

import diseq
from aiohttp import web
from rules import NAMESPACES, apply

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument('--company', default='acme', help='signs with COMPANY.key, and stores in COMPANY.sqlite')
parser.add_argument('--founder', default='founder.txt', help="a file with the first member's public key and name")
parser.add_argument('--genesis', default='.diseq/node0/genesis.json')
parser.add_argument('--node', action='append')
parser.add_argument('--port', type=int, default=7071)
options = parser.parse_args()

client = diseq.AsyncClient(options.node or 'http://127.0.0.1:8080', trust=diseq.Trust(options.genesis))
sender = diseq.Sender.load(f'{options.company}.key')

db = sqlite3.connect(f'{options.company}.sqlite')
db.executescript(Path(__file__).with_name('schema.sql').read_text())
commits = asyncio.Condition()


async def sign_once(key: str, namespace: str, content: bytes) -> tuple[bytes, diseq.Message]:
    """Signs once for each key. The message is stored before it is sent, so a repeated request sends the same one."""
    select = 'SELECT content, data, namespace, timestamp, expiresAt FROM requests WHERE key = ?'
    if db.execute(select, [key]).fetchone() is None:
        signed = await client.sign(diseq.Message(content, namespace), sender)
        with db:
            row = key, content, signed.id, signed.data, namespace, signed.timestamp, signed.expires_at
            db.execute('INSERT OR IGNORE INTO requests VALUES (?, ?, ?, ?, ?, ?, ?)', row)
    content, data, namespace, timestamp, expires_at = db.execute(select, [key]).fetchone()
    return content, diseq.Message(data, namespace, timestamp=timestamp, expires_at=expires_at)


def outcome_of(message: diseq.Message) -> str | None:
    """What the replica made of a request; None if it has not got that far."""
    if row := db.execute('SELECT outcome FROM outcomes WHERE id = ?', [message.id]).fetchone():
        return row[0]
    return db.execute('SELECT 1 FROM position WHERE height >= ?', [message.expires_at]).fetchone() and 'expired'


async def respond(http: web.BaseRequest) -> tuple[int, str]:
    """`PUT /NAMESPACE?key=KEY` responds with the outcome of its body, and `GET /` with the balances."""
    if http.method == 'GET':
        rows = db.execute('SELECT * FROM balances ORDER BY currency, name')
        return 200, '\n'.join(' '.join(map(str, row)) for row in rows)
    key, namespace, content = http.query.get('key'), f'ledger{http.path}', await http.read()
    if http.method != 'PUT' or not key or not re.fullmatch('/(members|payments/[A-Z]{3})', http.path):
        return 400, 'expected PUT /members?key=KEY, or PUT /payments/CURRENCY?key=KEY'
    signed_content, message = await sign_once(key, namespace, content)
    if (message.namespace, signed_content) != (namespace, content):
        return 422, 'this key belongs to another request'
    if outcome_of(message) is None:
        await client.wait(await client.send(message))
    async with commits:
        return 200, await commits.wait_for(lambda: outcome_of(message))


async def handle(http: web.BaseRequest) -> web.Response:
    try:
        status, text = await respond(http)
    except diseq.Error as error:
        status, text = 413 if error.status == 413 else 503, str(error)
    return web.Response(status=status, text=f'{text}\n')


async def replicate(server: web.ServerRunner) -> None:
    position = db.execute('SELECT cursor FROM position').fetchone()
    if position is None:
        with db:
            db.execute('REPLACE INTO members VALUES (?, ?)', Path(options.founder).read_text().split())

    page: list[diseq.Entry] = []
    async for item in client.consume(namespaces=NAMESPACES, cursor=position and json.loads(position[0])):
        if isinstance(item, diseq.Entry):
            page.append(item)
        if not isinstance(item, diseq.Progress):
            continue
        # A page's effects and its cursor are one transaction, so the program may be killed at any moment.
        with db:
            for entry in page:
                db.execute('INSERT INTO outcomes VALUES (?, ?, ?)', [entry.number, entry.id, apply(db, entry)])
            db.execute('REPLACE INTO position VALUES (1, ?, ?)', [item.height, json.dumps(item.cursor)])
        page.clear()
        async with commits:
            commits.notify_all()
        if item.lag == 0 and not server.sites:
            await web.TCPSite(server, '127.0.0.1', options.port).start()
            print(f'Caught up; serving http://127.0.0.1:{server.addresses[0][1]}', flush=True)


async def main() -> None:
    server = web.ServerRunner(web.Server(handle))
    await server.setup()
    async with client:
        await replicate(server)


with suppress(KeyboardInterrupt):
    asyncio.run(main())
