"""Python's programs of `bench:application`. Messages have 200 random bytes.

Without arguments it lists them. Otherwise it runs one, and prints a line of JSON where the measurement begins and ends.
"""

import asyncio
import json
import os
import resource
import sqlite3
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from itertools import islice

import diseq

BACKLOG_MESSAGES, SIGNED_MESSAGES, MEMORY_MESSAGES = 100_000, 10_000, 1_000_000


class Run:
    def __init__(self, namespace: str, seconds: str, genesis: str, *nodes: str) -> None:
        self.namespace, self.seconds, self.nodes, self.trust = namespace, float(seconds), nodes, diseq.Trust(genesis)
        self.client = diseq.Client(nodes, trust=self.trust)
        self.latencies: list[float] = []
        self.note = ''
        self.begin()

    def begin(self) -> None:
        """Restarts the measurement, after preparations."""
        self.started, self.cpu = time.monotonic(), time.process_time()
        print('{}', flush=True)

    def message(self) -> diseq.Message:
        return diseq.Message(os.urandom(200), self.namespace)

    def messages(self) -> Iterator[diseq.Message]:
        while time.monotonic() < self.started + self.seconds:
            yield self.message()

    def drained(self, count: int) -> int:
        self.client.wait(self.client.send(self.message()))
        return count

    def backlog(self, messages: list[diseq.Message]) -> None:
        self.client.wait(self.client.send_many(messages)[-1])
        # A message is final before every node has stored and indexed it.
        time.sleep(2)
        self.begin()

    def signed(self) -> list[diseq.Message]:
        sender = diseq.Sender()
        return [self.client.sign(self.message(), sender) for _ in range(SIGNED_MESSAGES)]


def loops(run: Run, threads: int, call: Callable[[diseq.Message], object]) -> int:
    def loop(_: int) -> None:
        for message in run.messages():
            started = time.monotonic()
            call(message)
            run.latencies.append(time.monotonic() - started)

    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(loop, range(threads)))
    return run.drained(len(run.latencies))


def consume(run: Run, messages: list[diseq.Message]) -> int:
    run.backlog(messages)
    entries = (item for item in run.client.consume(run.namespace) if isinstance(item, diseq.Entry))
    return sum(1 for _ in islice(entries, len(messages)))


def peak_mib() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // (2**20 if sys.platform == 'darwin' else 2**10)


def replicate(run: Run, count: int) -> int:
    """With a trivial rule. The note has the peak memory after each fifth of the messages."""
    sizes: list[str] = []

    def apply(_: sqlite3.Connection, entry: diseq.Entry) -> None:
        if entry.number % (count // 5) == 0:
            sizes.append(str(peak_mib()))

    for _ in range(count // 10_000):
        run.client.wait(run.client.send_many(run.message() for _ in range(10_000))[-1])
    run.begin()
    with tempfile.TemporaryDirectory() as folder:
        db = sqlite3.connect(os.path.join(folder, 'replica.sqlite'), check_same_thread=False)
        db.execute('PRAGMA journal_mode = WAL')
        rules = {'namespaces': [run.namespace], 'apply': apply, 'owner': lambda _, sender: sender}
        with closing(db), diseq.replicate(run.client, db, **rules) as replica:
            replica.caught_up()
    if len(sizes) < 5:
        raise RuntimeError(f'the replica applied fewer than {count} messages')
    run.note = f'{", ".join(sizes)} MiB'
    return count


def memory(run: Run) -> int:
    def pass_on(count: int) -> int:
        for _ in range(count // 10_000):
            run.client.send_many(run.message() for _ in range(10_000))
        return peak_mib()

    run.note = f'{pass_on(MEMORY_MESSAGES // 5)} MiB after a fifth, {pass_on(MEMORY_MESSAGES * 4 // 5)} MiB at the end'
    return run.drained(MEMORY_MESSAGES)


async def async_many(run: Run, client: 'diseq.AsyncClient') -> int:
    return run.drained(len(await client.send_many(run.messages())))


async def async_loops(run: Run, client: 'diseq.AsyncClient') -> int:
    async def loop() -> None:
        for message in run.messages():
            started = time.monotonic()
            await client.send(message)
            run.latencies.append(time.monotonic() - started)

    await asyncio.gather(*(loop() for _ in range(256)))
    return run.drained(len(run.latencies))


async def async_consume(run: Run, client: 'diseq.AsyncClient') -> int:
    run.backlog(run.signed())
    longest = 0.0

    async def watch_loop() -> None:
        nonlocal longest
        while True:
            due = time.monotonic() + 0.005
            await asyncio.sleep(0.005)
            longest = max(longest, time.monotonic() - due)

    watcher = asyncio.create_task(watch_loop())
    async for item in client.consume(run.namespace):
        if isinstance(item, diseq.Entry) and item.number == SIGNED_MESSAGES:
            break
    watcher.cancel()
    run.note = f'the event loop was late by at most {1_000 * longest:.0f} ms'
    return SIGNED_MESSAGES


def in_asyncio(program: Callable) -> Callable[[Run], int]:
    async def main(run: Run) -> int:
        async with diseq.AsyncClient(run.nodes, trust=run.trust) as client:
            return await program(run, client)

    return lambda run: asyncio.run(main(run))


PROGRAMS: dict[str, Callable[[Run], int]] = {
    '`send_many`': lambda run: run.drained(len(run.client.send_many(run.messages()))),
    '`send` in a loop': lambda run: loops(run, 1, run.client.send),
    '16 such threads on one client': lambda run: loops(run, 16, run.client.send),
    '`wait(send(one))` in a loop': lambda run: loops(run, 1, lambda each: run.client.wait(run.client.send(each))),
    '`sign`': lambda run: len(run.signed()),
    '`consume`, catching up': lambda run: consume(run, [run.message() for _ in range(BACKLOG_MESSAGES)]),
    '`consume` of signed messages': lambda run: consume(run, run.signed()),
}
if hasattr(diseq, 'AsyncClient'):
    PROGRAMS |= {
        'asyncio: `send_many`': in_asyncio(async_many),
        'asyncio: 256 tasks that await `send`': in_asyncio(async_loops),
        'asyncio: `consume` of signed messages': in_asyncio(async_consume),
    }
if hasattr(diseq, 'replicate'):
    PROGRAMS['`replicate`, catching up'] = lambda run: replicate(run, BACKLOG_MESSAGES)
    PROGRAMS['`replicate`, memory over a million messages'] = lambda run: replicate(run, MEMORY_MESSAGES)
PROGRAMS['memory over a million messages'] = memory

if len(sys.argv) == 1:
    print(json.dumps(list(PROGRAMS)))
else:
    run = Run(*sys.argv[2:])
    count = PROGRAMS[sys.argv[1]](run)
    median = {'medianMs': 1_000 * statistics.median(run.latencies)} if run.latencies else {}
    times = {'seconds': time.monotonic() - run.started, 'cpuSeconds': time.process_time() - run.cpu}
    print(json.dumps({'count': count, 'note': run.note, **times, **median}))
