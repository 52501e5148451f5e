"""Lets the conformance suite call `Client` or `AsyncClient`. test/conformance/README.md describes the protocol."""

import asyncio
import ctypes
import json
import logging
import math
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import diseq

type Call = dict[str, Any]

OUTCOMES = {
    KeyboardInterrupt: 'aborted',
    asyncio.CancelledError: 'aborted',
    diseq.DuplicateError: 'duplicate',
    diseq.OutcomeUnknownError: 'unknown',
    diseq.WaitTimeoutError: 'timeout',
    diseq.BusyError: 'busy',
    diseq.UnavailableError: 'unavailable',
    diseq.DeniedError: 'denied',
    diseq.RefusedError: 'refused',
    diseq.VerificationError: 'unavailable',
    ValueError: 'invalid',
}
output = threading.Lock()


def write(line: object) -> None:
    with output:
        print(json.dumps(line), flush=True)


class Warnings(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        write({'warning': record.getMessage()})


class Read:
    """The result of the method `read`."""

    def __init__(self, call: Call) -> None:
        self.stops_at = call.get('stopsAt')
        self.fields: dict[str, Any] = {'messages': [], 'lags': [], 'cursor': None}

    def add(self, item: diseq.Item) -> bool:
        """Returns whether to stop."""
        self.fields['cursor'] = item.cursor
        if isinstance(item, diseq.Entry):
            self.fields['messages'].append(item.text)
        if not isinstance(item, diseq.Progress):
            return False
        self.fields['lags'].append(item.lag)
        return self.stops_at in ('progress', f'lag {item.lag}')


def begin(client: Any, call: Call) -> Any:
    messages = [
        diseq.Message(
            each['text'].encode('latin1'), each.get('namespace'), each.get('timestamp', 0), each.get('expiresAt')
        )
        for each in call.get('messages', [])
    ]
    timeout = call.get('timeoutMs', math.inf) / 1_000
    options = {{'from': 'first', 'to': 'last'}.get(name, name): each for name, each in call.get('options', {}).items()}
    return {
        'send': lambda: client.send(messages[0], timeout=timeout),
        'sendAndWait': lambda: client.send(messages[0], timeout=timeout),
        'close': client.close,
        'sendMany': lambda: client.send_many(messages, quota_timeout=0, timeout=timeout),
        'sendArray': lambda: client.send_many(messages, quota_timeout=0, timeout=timeout),
        'sendGroup': lambda: client.send_group(messages, timeout=timeout),
        'wait': lambda: client.wait(call['name'], timeout=timeout),
        'consume': lambda: client.consume(call['name']),
        'read': lambda: client.consume(**options),
    }[call['method']]()


def finish(call: Call, result: object) -> None:
    if isinstance(result, BaseException):
        outcome = next((name for kind, name in OUTCOMES.items() if isinstance(result, kind)), None)
        details = {'error': repr(result), 'mayBecomeFinal': getattr(result, 'may_become_final', None)}
        lists = {name: list(getattr(result, name, [])) for name in ('duplicates', 'stored', 'ids')}
        outcome = 'other-chain' if getattr(result, 'code', None) == 'other-chain' else outcome or 'crash'
        write({'id': call['id'], 'outcome': outcome, **details, **lists})
    elif isinstance(result, diseq.Position):
        write({'id': call['id'], 'outcome': 'ok', 'position': {'height': result.height, 'index': result.index}})
    elif isinstance(result, Read):
        write({'id': call['id'], 'outcome': 'ok', **result.fields})
    else:
        all_sent = result if isinstance(result, list) else [result]
        is_duplicate = any(isinstance(each, diseq.Sent) and each.is_duplicate for each in all_sent)
        write({'id': call['id'], 'outcome': 'marked' if is_duplicate else 'ok'})


def in_thread(client: diseq.Client, call: Call) -> Callable[[], object]:
    """Returns a function that raises KeyboardInterrupt in the call's thread, as Ctrl-C does in the main one."""
    has_ended = threading.Event()

    def run() -> None:
        try:
            result = begin(client, call)
            if call['method'] == 'sendAndWait':
                result = begin(client, {**call, 'method': 'wait'})
            if call['method'] in ('consume', 'read'):
                items, result = result, Read(call)
                any(map(result.add, items))
        except BaseException as error:
            result = error
        has_ended.set()
        finish(call, result)

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    arguments = ctypes.c_ulong(thread.ident), ctypes.py_object(KeyboardInterrupt)
    return lambda: has_ended.is_set() or ctypes.pythonapi.PyThreadState_SetAsyncExc(*arguments)


def in_task(client: diseq.AsyncClient, call: Call) -> Callable[[], object]:
    async def run() -> None:
        try:
            started = begin(client, call)
            if call['method'] in ('consume', 'read'):
                result = Read(call)
                async for item in started:
                    if result.add(item):
                        break
            else:
                result = await started
            if call['method'] == 'sendAndWait':
                result = await begin(client, {**call, 'method': 'wait'})
        except BaseException as error:
            result = error
        finish(call, result)

    return asyncio.create_task(run()).cancel


async def end(client: diseq.Client | diseq.AsyncClient) -> None:
    """After an interruption, a client closes without waiting for its messages."""
    if isinstance(client, diseq.Client):
        threading.Thread(target=client.__exit__, args=[None, KeyboardInterrupt(), None], daemon=True).start()
    else:
        await client.__aexit__(None, KeyboardInterrupt(), None)


def emit_warnings() -> None:
    """A blocking client logs only during a call, whichever client's that is."""
    client = diseq.Client('http://127.0.0.1')
    while True:
        client.send_many([])
        time.sleep(0.1)


async def main(kind: type) -> None:
    logging.getLogger('diseq').addHandler(Warnings())
    clients, cancels = {}, {}
    if kind is diseq.Client:
        threading.Thread(target=emit_warnings, daemon=True).start()
    while line := await asyncio.to_thread(sys.stdin.readline):
        call = json.loads(line)
        if 'cancel' in call:
            cancels.pop(call['cancel'])()
            continue
        if 'end' in call:
            if client := clients.pop(call['end'], None):
                cancels['end', call['end']] = asyncio.create_task(end(client))
            continue
        if call['client'] not in clients:
            settings = call['settings']
            clients[call['client']] = kind(
                settings['nodes'],
                trust=diseq.Trust(settings['genesis']) if 'genesis' in settings else None,
                timeout=settings['silenceMs'] / 1_000,
                busy_timeout=settings['busyTimeoutMs'] / 1_000,
                repeats_are_retries=settings['repeatsAreRetries'],
            )
        cancels[call['id']] = (in_thread if kind is diseq.Client else in_task)(clients[call['client']], call)


if __name__ == '__main__':
    asyncio.run(main(getattr(diseq, sys.argv[1])))
