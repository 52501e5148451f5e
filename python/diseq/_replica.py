"""A replicated application on SQLite (docs/guides/replicated-application.md), for threads and for asyncio."""

from __future__ import annotations

import asyncio
import json
import math
import threading
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator, Mapping, Sequence
from contextlib import aclosing, closing, suppress
from datetime import datetime
from functools import partial
from itertools import chain, count
from typing import TYPE_CHECKING, Any, TypeVar, overload

from ._async_client import AsyncClient
from ._async_iterator import AsyncResumableIterator
from ._background import interrupted_by
from ._client import Client
from ._delivery import Search
from ._errors import AbortedError, Error, aborted
from ._items import Item
from ._messages import Message
from ._outcomes import Outcome
from ._replica_core import Comparison, Deadline, ReplicaCore, busy_pause
from ._replica_sql import BUSY_TIMEOUT_MS
from ._replica_steps import Latest, Pause, Reread, Send, Sign, Step, Until
from ._replica_store import Application, Applied, Apply, Init
from ._signing import Sender
from ._tasks import Work
from ._verifier.iterators import ResumableIterator
from ._verifier.tasks import stop, with_timeout

if TYPE_CHECKING:
    import sqlite3

T = TypeVar('T')
Yielded = TypeVar('Yielded')


class Replica(ReplicaCore):
    """Applies messages in a thread of its own. Any thread may call its methods. Durations are in seconds."""

    def _run(self, client: Client) -> None:
        self._client, self._changes = client, threading.Condition(self.lock)
        with self._contact.of_new_consumer():
            items = client.consume(**self._range)
        threading.Thread(target=self._follow, args=[items], name='diseq-replica', daemon=True).start()

    def __enter__(self) -> Replica:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Stops using the database. The client and the connection stay open."""
        with self._using():
            self._is_released = True
            self._stop()
            self._changes.notify_all()

    def join(self) -> None:
        """Waits until the replica or its client is closed, or for block `last`. Raises the error that stopped it."""
        self._until(lambda: self._has_stopped() or None, Deadline(math.inf, ''))

    def caught_up(self, *, timeout: float = math.inf) -> None:
        """Waits until the lag is 0. Raises WaitTimeoutError, or the error that has stopped the replica."""
        self._until(lambda: self._is_caught_up() or None, Deadline(timeout, 'the replica has not caught up'))

    def submit(self, message: Message, *, key: str, timeout: float = 60) -> Outcome:
        """Signs the message once for this key, sends it, and returns this replica's outcome.

        Raises ReplicaError `expired` if it will never be applied, and `key-conflict` if the key has another message;
        `pruned` if it may have been applied, and its outcome is gone. After any other error, or a crash, repeat the
        call with the same key.
        """
        deadline = Deadline(timeout, f'the request {key!r} has no outcome')
        steps, result = self._submission(message, key), None
        while not isinstance(step := _next_step(steps, result), str):
            result = self._perform(step, deadline)
        return json.loads(step)

    def compare(self, other: Callable[[int], Mapping[str, Any]]) -> Comparison:
        """Finds the first message at which two replicas differ. `other(number)` gets the other's `digest(number)`."""
        steps, answer = self._bisection(), None
        while not isinstance(step := _next_step(steps, answer), Comparison):
            answer = other(step)
        return step

    def outcomes(self, *, after: int | None = None, timeout: float = math.inf) -> Generator[Applied, None, None]:
        """Yields the committed outcomes after a message, by default the last, whichever process has applied them.

        Ends when the replica closes. Raises ReplicaError `pruned` if the next one is gone, WaitTimeoutError if none
        arrives for `timeout`, or the error that has stopped the replica. The next call continues with the same outcome.
        """
        return ResumableIterator(self._outcomes_reader(self._until, after, timeout))

    def prune(self, before: datetime) -> None:
        """Deletes the outcomes of blocks before this time, except the last, and their keys. A pruned key is new.

        Raises WaitTimeoutError if the database stays locked for 60 s.
        """
        for seconds in self._pruning(before):
            time.sleep(seconds)

    def _perform(self, step: Step, deadline: Deadline) -> object:
        match step:
            case Until(find):
                return self._until(find, deadline)
            case Sign(message, sender):
                with interrupted_by(self._require_running):
                    return self._client.sign(message, sender, timeout=deadline.left())
            case Send(message):
                try:
                    with interrupted_by(self._abort_if_stopped):
                        sent = self._client.send(message, timeout=deadline.left())
                        return self._client.wait(sent, timeout=deadline.left())
                except Error as error:
                    return error
            case Reread(message_id, blocks):
                consume = partial(self._client.consume, namespaces=self._names, first=blocks.start)
                with interrupted_by(check := partial(self._require_time, deadline)):
                    return Search({message_id}, blocks[-1]).read(consume, check)
            case Latest(cursor):
                with interrupted_by(partial(self._require_time, deadline)):
                    items = self._client.consume(namespaces=self._names, cursor=cursor, last='latest')
                    return max((item.height for item in items), default=0)
            case Pause(seconds):
                time.sleep(min(seconds, deadline.left()))
                return None

    def _require_time(self, deadline: Deadline) -> None:
        self._require_running()
        deadline.left()

    def _follow(self, items: Generator[Item, None, None]) -> None:
        try:
            self._require_shared_connection()
            with interrupted_by(self._require_running), closing(items):
                for item in items:
                    while not self._take(item):
                        time.sleep(busy_pause(self._busy_count))
                    if not self._page:
                        with self.lock:
                            self._changes.notify_all()
        except BaseException as error:
            self._stop_with_client()
            self._stop(error)
        with self.lock:
            self._stop()
            self._changes.notify_all()

    def _abort_if_stopped(self) -> None:
        """Raises a new error, because `send` records the fate of its message on it."""
        if self._end is not None:
            raise aborted()

    def _require_shared_connection(self) -> None:
        import sqlite3

        with self.lock:
            self._require_running()
            try:
                self._store.position()
            except sqlite3.ProgrammingError as error:
                raise ValueError('db: expected an open connection with check_same_thread=False') from error

    def _until(self, find: Callable[[], T | None], deadline: Deadline) -> T:
        with self._using():
            attempts = count(1)
            while isinstance(found := self._poll(find, deadline, attempts), Pause):
                self._changes.wait(found.seconds)
            return found


class AsyncReplica(ReplicaCore):
    """Applies messages in a task. No transaction spans an `await`, so other tasks may read the same connection."""

    def _run(self, client: AsyncClient) -> None:
        self._client, self._change = client, asyncio.Event()
        self._prunings: set[asyncio.Task[None]] = set()
        with self._contact.of_new_consumer():
            items = client.consume(**self._range)
        self._task = asyncio.get_running_loop().create_task(self._follow(items))
        self._task.add_done_callback(self._stop_with_task)

    async def __aenter__(self) -> AsyncReplica:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Stops using the database. The client and the connection stay open."""
        self._is_released = True
        self._stop()
        self._notify()
        self._task.cancel()
        await asyncio.wait([self._task])
        if self._prunings:
            await asyncio.wait(self._prunings, timeout=BUSY_TIMEOUT_MS / 1_000)
            await stop(list(self._prunings))

    async def join(self) -> None:
        """Waits until the replica or its client is closed, or for block `last`. Raises the error that stopped it."""
        await self._until(lambda: self._has_stopped() or None, Deadline(math.inf, ''))

    async def caught_up(self, *, timeout: float = math.inf) -> None:
        """Waits until the lag is 0. Raises WaitTimeoutError, or the error that has stopped the replica."""
        await self._until(lambda: self._is_caught_up() or None, Deadline(timeout, 'the replica has not caught up'))

    async def submit(self, message: Message, *, key: str, timeout: float = 60) -> Outcome:
        """Signs the message once for this key, sends it, and returns this replica's outcome.

        Raises ReplicaError `expired` if it will never be applied, and `key-conflict` if the key has another message;
        `pruned` if it may have been applied, and its outcome is gone. After any other error, or a crash, repeat the
        call with the same key.
        """
        deadline = Deadline(timeout, f'the request {key!r} has no outcome')
        steps, result = self._submission(message, key), None
        while not isinstance(step := _next_step(steps, result), str):
            result = await self._perform(step, deadline)
        return json.loads(step)

    async def compare(self, other: Callable[[int], Awaitable[Mapping[str, Any]]]) -> Comparison:
        """Finds the first message at which two replicas differ. `other(number)` gets the other's `digest(number)`."""
        steps, answer = self._bisection(), None
        while not isinstance(step := _next_step(steps, answer), Comparison):
            answer = await other(step)
        return step

    def outcomes(self, *, after: int | None = None, timeout: float = math.inf) -> AsyncGenerator[Applied, None]:
        """Yields the committed outcomes after a message, by default the last, whichever process has applied them.

        Ends when the replica closes. Raises ReplicaError `pruned` if the next one is gone, WaitTimeoutError if none
        arrives for `timeout`, or the error that has stopped the replica. The next call continues with the same outcome.
        """
        return AsyncResumableIterator(self._outcomes_reader(self._until, after, timeout))

    def prune(self, before: datetime) -> asyncio.Future[None]:
        """Deletes the outcomes of blocks before this time, except the last, and their keys. A pruned key is new.

        Raises WaitTimeoutError if the database stays locked for 60 s.
        """
        loop, pauses = self._task.get_loop(), self._pruning(before)
        # The first attempt is made at once, for callers that do not await. Those in another thread cannot.
        for seconds in pauses:
            if _is_running_on(loop):
                task = loop.create_task(_sleep_through(chain([seconds], pauses)))
                self._prunings.add(task)
                task.add_done_callback(self._prunings.discard)
                return task
            time.sleep(seconds)
        done = loop.create_future()
        done.set_result(None)
        return done

    async def _perform(self, step: Step, deadline: Deadline) -> object:
        match step:
            case Until(find):
                return await self._until(find, deadline)
            case Sign(message, sender):
                return await self._unless_stopped(self._client.sign(message, sender, timeout=deadline.left()))
            case Send(message):
                try:
                    sent = await self._unless_stopped(self._client.send(message, timeout=deadline.left()))
                    return await self._unless_stopped(self._client.wait(sent, timeout=deadline.left()))
                except Error as error:
                    return error
            case Reread(message_id, blocks):
                consume = partial(self._client.consume, namespaces=self._names, first=blocks.start)
                return await self._unless_stopped(Search({message_id}, blocks[-1]).read_async(consume), deadline)
            case Latest():
                return await self._unless_stopped(self._latest(step), deadline)
            case Pause(seconds):
                await asyncio.sleep(min(seconds, deadline.left()))
                return None

    async def _latest(self, step: Latest) -> int:
        async with aclosing(self._client.consume(namespaces=self._names, cursor=step.cursor, last='latest')) as items:
            return max([item.height async for item in items], default=0)

    async def _follow(self, items: AsyncGenerator[Item, None]) -> None:
        try:
            async with aclosing(items):
                self._require_running()
                async for item in items:
                    while not self._take(item):
                        await asyncio.sleep(busy_pause(self._busy_count))
                    if not self._page:
                        self._notify()
        except Exception as error:
            self._stop_with_client()
            self._stop(error)
        self._stop()

    def _stop_with_task(self, _: asyncio.Task[None]) -> None:
        """If something other than `close` has ended the task, a waiting call must not take that for the regular end."""
        self._stop_with_client()
        self._stop(AbortedError("the replica's task was cancelled, or its event loop has ended", code='aborted'))
        self._notify()

    async def _unless_stopped(self, work: Work[T], deadline: Deadline | None = None) -> T:
        call = asyncio.create_task(work)
        try:
            while not call.done():
                seconds = deadline.left() if deadline else None
                await asyncio.wait([call, self._task], timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
                if not call.done():
                    self._require_running()
            return call.result()
        finally:
            await stop([call])

    def _notify(self) -> None:
        self._change.set()
        self._change = asyncio.Event()

    async def _until(self, find: Callable[[], T | None], deadline: Deadline) -> T:
        attempts = count(1)
        while isinstance(found := self._poll(find, deadline, attempts), Pause):
            with suppress(asyncio.TimeoutError):
                await with_timeout(self._change.wait(), found.seconds)
        return found


def _is_running_on(loop: asyncio.AbstractEventLoop) -> bool:
    with suppress(RuntimeError):
        return asyncio.get_running_loop() is loop
    return False


async def _sleep_through(pauses: Iterator[float]) -> None:
    for seconds in pauses:
        await asyncio.sleep(seconds)


def _next_step(steps: Generator[Yielded, Any, T], answer: object) -> Yielded | T:
    try:
        step: Yielded | T = steps.send(answer)
    except StopIteration as end:
        step = end.value
    return step


@overload
def replicate(
    client: Client,
    db: sqlite3.Connection,
    *,
    namespaces: Sequence[str],
    apply: Apply,
    init: Init | None = None,
    sender: Sender | None = None,
    first: int = 1,
    last: int | None = None,
    strict: bool | None = None,
) -> Replica: ...
@overload
def replicate(
    client: AsyncClient,
    db: sqlite3.Connection,
    *,
    namespaces: Sequence[str],
    apply: Apply,
    init: Init | None = None,
    sender: Sender | None = None,
    first: int = 1,
    last: int | None = None,
    strict: bool | None = None,
) -> AsyncReplica: ...
def replicate(
    client: Client | AsyncClient,
    db: sqlite3.Connection,
    *,
    namespaces: Sequence[str],
    apply: Apply,
    init: Init | None = None,
    sender: Sender | None = None,
    first: int = 1,
    last: int | None = None,
    strict: bool | None = None,
) -> Replica | AsyncReplica:
    """Starts applying the messages of `namespaces` to a database, each exactly once and in the chain's order.

    db: with a blocking `Client`, open it with `check_same_thread=False`.
    apply: `apply(db, entry)` changes the tables, and returns the outcome as JSON. It must be deterministic, and must
        not commit. If it raises, the replica stops before that message.
    init: `init(db)` writes the initial state, once for each database.
    sender: signs for `submit`.
    first: the first block of these namespaces.
    last: the replica closes after this block, and at once if the database is past it.
    strict: makes the drivers agree, and refuses a schema on which they cannot. By default that gets a warning.
    """
    import sqlite3

    if not isinstance(client, Client | AsyncClient) or not isinstance(db, sqlite3.Connection):
        raise TypeError('expected replicate(client, db, ...), with a diseq client and an sqlite3 connection')
    # Checks the arguments before the database is changed.
    client.consume(namespaces=namespaces)
    application = Application(list(namespaces), apply, init, first, last, strict)
    if isinstance(client, AsyncClient):
        asynchronous = AsyncReplica(client._closes, db, application, sender)
        asynchronous._run(client)
        return asynchronous
    blocking = Replica(client._core._closes, db, application, sender)
    blocking._run(client)
    return blocking
