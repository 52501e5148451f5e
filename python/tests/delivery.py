"""Answers the questions of test/full/cpu/check-delivery.test.ts: a line of JSON in, and one out."""

import asyncio
import json
import sys
from dataclasses import asdict
from typing import Any

import diseq


async def with_asyncio(nodes: list[str], trust: diseq.Trust, given: Any, timeout: float) -> Any:
    async with diseq.AsyncClient(nodes, trust=trust, busy_timeout=0) as client:
        return await client.check_delivery(given, timeout=timeout)


def with_threads(nodes: list[str], trust: diseq.Trust, given: Any, timeout: float) -> Any:
    with diseq.Client(nodes, trust=trust, busy_timeout=0) as client:
        return client.check_delivery(given, timeout=timeout)


def fields_of(delivery: diseq.Delivery) -> dict[str, Any]:
    return {name: value for name, value in asdict(delivery).items() if value is not None}


def answer(call: dict[str, Any]) -> Any:
    if 'text' in call:
        return diseq.Message.from_text(call['text']).to_text()
    is_list = isinstance(call['messages'], list)
    given = map(diseq.Message.from_text, call['messages']) if is_list else diseq.Message.from_text(call['messages'])
    arguments = call['nodes'], diseq.Trust(call['genesis']), given, call['timeoutMs'] / 1_000
    result = asyncio.run(with_asyncio(*arguments)) if call['isAsync'] else with_threads(*arguments)
    return [fields_of(each) for each in result] if is_list else fields_of(result)


for line in sys.stdin.buffer:
    try:
        print(json.dumps({'result': answer(json.loads(line))}), flush=True)
    except (diseq.Error, ValueError) as error:
        print(json.dumps({'error': f'{type(error).__name__}: {error}'}), flush=True)
