"""The ledger's HTTP API, for a company's own programs. routes.ts has the same one."""

import json
import re
import sqlite3
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, urlsplit
from urllib.request import urlopen

import diseq

STATUS_OF_CODE = {'key-conflict': 422}
USAGE = 'expected PUT /members?key=KEY or /payments/EUR?key=KEY, or GET /, /digest?number=N or /compare?with=URL'


def respond(replica: diseq.Replica, file: str, http: BaseHTTPRequestHandler) -> tuple[int, str]:
    # http.server leaves framing to the handler. The start of a payment can be a valid, smaller payment.
    length = http.headers.get('content-length', '0' if http.command == 'GET' else '').strip()
    if not length.isdecimal():
        return 411, 'expected a body with Content-Length'
    url, body = urlsplit(http.path), http.rfile.read(int(length))
    if len(body) != int(length):
        return 400, f'the body ended after {len(body)} of {length} bytes'
    route, query = f'{http.command} {url.path}', dict(parse_qsl(url.query))
    if 'key' in query and re.fullmatch('PUT /(members|payments/[A-Z]{3})', route):
        return 200, replica.submit(diseq.Message(body, f'ledger{url.path}'), key=query['key'])
    if route == 'GET /':
        replica.caught_up(timeout=5)
        with closing(sqlite3.connect(file)) as db:
            rows = db.execute('SELECT * FROM balances ORDER BY currency, name').fetchall()
        return 200, '\n'.join(' '.join(map(str, row)) for row in rows)
    if route == 'GET /digest' and query.get('number', '').isdecimal():
        return 200, json.dumps(replica.digest(int(query['number'])))
    if route == 'GET /compare' and 'with' in query:
        found = replica.compare(lambda at: json.load(urlopen(f'{query["with"]}/digest?number={at}', timeout=30)))
        return 200, f'{found.result} at message {found.number}'
    return 400, USAGE


def serve(replica: diseq.Replica, file: str, port: int) -> None:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            try:
                status, text = respond(replica, file, self)
            except diseq.Error as error:
                status, text = STATUS_OF_CODE.get(error.code, 413 if error.status == 413 else 503), str(error)
            except (OSError, ValueError) as error:
                status, text = 503, str(error)
            body = f'{text}\n'.encode()
            self.send_response_only(status)
            # Without a length, a response that a crash truncates would look complete.
            self.send_header('content-length', str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_PUT = do_GET

    ThreadingHTTPServer.request_queue_size = 128
    server = ThreadingHTTPServer(('127.0.0.1', port), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(f'Caught up; serving http://127.0.0.1:{server.server_port}', flush=True)
