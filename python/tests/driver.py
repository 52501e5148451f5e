"""Lets TypeScript tests call clients (test/support/writers/clients.ts): a line of JSON for each call and result."""

import json
import sys
import threading
from dataclasses import asdict
from functools import cache
from typing import Any

import diseq

output = threading.Lock()


@cache
def client_of(options: str) -> diseq.Client:
    return diseq.Client(**json.loads(options))


def message_of(fields: dict[str, Any]) -> diseq.Message:
    return diseq.Message(fields['text'].encode(), expires_at=fields.get('expiresAt'))


def call(client: diseq.Client, method: str, argument: Any) -> object:
    if method == 'wait':
        return asdict(client.wait(argument['id'], timeout=argument['timeoutMs'] / 1_000))
    if method == 'send':
        return [asdict(client.send(message_of(argument[0])))]
    if method == 'send_many':
        return [asdict(each) for each in client.send_many(map(message_of, argument), quota_timeout=0)]
    return [asdict(each) for each in client.send_group(map(message_of, argument))]


def serve(number: int, options: str, method: str, argument: Any) -> None:
    try:
        result = {'value': call(client_of(options), method, argument)}
    except Exception as error:
        result = {'error': type(error).__name__, 'message': repr(error)}
    with output:
        print(json.dumps({'number': number, **result}), flush=True)


if __name__ == '__main__':
    for line in sys.stdin:
        threading.Thread(target=serve, args=json.loads(line), daemon=True).start()
