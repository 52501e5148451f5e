"""A replicated application on SQLite (docs/guides/replicated-application.md), for threads and for asyncio."""

import asyncio
import inspect
import json
import math
import threading
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator, Mapping, Sequence
from contextlib import aclosing, closing, suppress
from datetime import datetime
from functools import partial
from itertools import chain, count
from typing import Any, Self, overload
lazy import sqlite3

from .._client.asynchronous import AsyncClient
from .._client.blocking import Client
from .._errors import AbortedError, Error, aborted
from .._items import Entry, Item, Progress
from .._messages import Message, Sent
from .._reading.reading import for_replica
from .._runtime.async_iterator import AsyncResumableIterator
from .._runtime.background import interrupted_by
from .._runtime.tasks import Work
from .._sending.signing import Sender
from .._sending.turns import Turn, within_turn
from .._verifier.iterators import ResumableIterator
from .._verifier.tasks import in_thread, stop
from .connections import Open
from .core import WAKE_SECONDS, Comparison, Deadline, ReplicaCore, busy_pause
from .outcomes import Outcome
from .queries import Applied
from .requests import Request, note_fate
from .rules import Apply, Init, Owner, Program
from .sql import BUSY_TIMEOUT_MS
from .steps import Latest, OwnerOf, Pause, Send, Sign, Step, Until
from .store import Application


class Replica(ReplicaCore):
    """Applies messages in a thread of its own. Any thread may call its methods. Durations are in seconds."""

    def _run(self, client: Client) -> None:
        self._client, self._change = client, threading.Event()
        self._consume = for_replica(client.consume)
        with self._contact.of_new_consumer():
            items = self._consume(**self._range)
        threading.Thread(target=self._follow, args=[items], name='diseq-replica', daemon=True).start()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Waits for a running `apply`, closes the replica's own connections, and makes `db` writable again. The client
        and `db` stay open."""
        self._require_same_process()
        self._is_released = True
        self._stop()
        self._notify()
        self._close_if_stopped(patience=-1)
        # The rules themselves may close the replica, and must not use that connection.
        if not self._is_applying:
            self._restore_given()

    def join(self) -> None:
        """Waits until the replica or its client is closed, or for block `last`. Raises the error that stopped it."""
        self._until(lambda: self._has_stopped() or None, Deadline(math.inf, ''))

    def caught_up(self, *, timeout: float = math.inf) -> None:
        """Waits until the lag is 0. Raises WaitTimeoutError, or the error that has stopped the replica."""
        self._until(lambda: self._is_caught_up() or None, Deadline(timeout, 'the replica has not caught up'))

    def submit(self, message: Message, *, key: str, timeout: float = 60) -> Outcome:
        """Sends the request unless its key is known, and returns the outcome of the first message with that key.

        Raises ReplicaError `key-conflict` if that message has other content, and `pruned` if its outcome is gone;
        `expired` after the message's `expires_at`; `outdated` at version 0. After any other error, or a crash, repeat
        the call with the same key.
        """
        deadline = Deadline(timeout, f'the request {key!r} has no outcome')
        steps, result = Request(self._host, message, key).steps(), None
        try:
            while not isinstance(step := _next_step(steps, result), str):
                result = self._perform(step, deadline)
        except Error as error:
            note_fate(error)
            raise
        return json.loads(step)

    def compare(self, other: Callable[[int], Mapping[str, Any]]) -> Comparison:
        """Compares two replicas' tables, or finds the first message at which their outcomes differ.

        `other(number)` gets the other's `digest(number)`.
        """
        steps, answer = self._bisection(), None
        while not isinstance(step := _next_step(steps, answer), tuple):
            answer = other(step)
        return self._compare_tables(*step)

    def outcomes(self, *, after: int | None = None, timeout: float = math.inf) -> Generator[Applied]:
        """Yields the committed outcomes after a message, by default the last, whichever process has applied them.

        Omits repeated requests, and ends when the replica closes. Raises ReplicaError `pruned` if the next one is gone,
        WaitTimeoutError if none arrives for `timeout`, or the error that has stopped the replica. The next call
        continues with the same outcome.
        """
        return ResumableIterator(self._outcomes_reader(self._until, after, timeout))

    def prune(self, before: datetime) -> None:
        """Deletes the outcomes of blocks before this time, except the last. Their keys stay, and raise `pruned`.

        Raises WaitTimeoutError if the database stays locked for 60 s.
        """
        for seconds in self._pruning(before, WAKE_SECONDS):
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
            case OwnerOf(sender):
                while not (found := self._unless_applying(partial(self._store.owner_of, sender), 0.05)):
                    deadline.left()
                return found[0]
            case Latest(cursor):
                with interrupted_by(partial(self._require_time, deadline)):
                    items = self._consume(namespaces=self._names, cursor=cursor, last='latest')
                    return max((item.height for item in items), default=0)
            case Pause(seconds):
                time.sleep(min(seconds, deadline.left()))
                return None

    def _require_time(self, deadline: Deadline) -> None:
        self._require_running()
        deadline.left()

    def _follow(self, items: Generator[Item]) -> None:
        try:
            self._require_shared_connection()
            with interrupted_by(self._while_idle), closing(items):
                for item in items:
                    if isinstance(item, Entry):
                        self._page.append(item)
                    elif isinstance(item, Progress):
                        self._apply_page(item)
        except BaseException as error:
            self._stop_with_client()
            self._stop(error)
        self._stop()
        self._close_if_stopped()
        self._notify()

    def _while_idle(self) -> None:
        self._require_running()
        self._retry_checkpoint()

    def _apply_page(self, end: Progress) -> None:
        self._start_page(end)
        while not self._commit(end):
            time.sleep(busy_pause(self._busy_count))
        if self._needs_latest_height(end):
            self._notify()
            with closing(self._consume(namespaces=self._names, first='latest')) as items:
                self._latest_height = next((item.height for item in items), 0)
        self._end_page(end)
        self._notify()

    def _notify(self) -> None:
        change, self._change = self._change, threading.Event()
        change.set()

    def _abort_if_stopped(self) -> None:
        """Raises a new error, because `send` records the fate of its message on it."""
        if self._ends:
            raise aborted()

    def _until[T](self, find: Callable[[], T | None], deadline: Deadline) -> T:
        # The event is taken before each poll, so that no change is missed in between.
        attempts, change = count(1), self._change
        while isinstance(found := self._poll(find, deadline, attempts), Pause):
            change.wait(found.seconds)
            change = self._change
        return found


class AsyncReplica(ReplicaCore):
    """Reads messages in a task, and applies them in a thread, unless the database is in memory."""

    def _run(self, client: AsyncClient) -> None:
        self._client, self._change = client, asyncio.Event()
        self._prunings: set[asyncio.Task[None]] = set()
        self._consume = for_replica(client.consume)
        with self._contact.of_new_consumer():
            items = self._consume(**self._range)
        self._task = asyncio.get_running_loop().create_task(self._follow(items))
        self._task.add_done_callback(self._stop_with_task)
        self._while_idle()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Waits for a running `apply`, closes the replica's own connections, and makes `db` writable again. The client
        and `db` stay open."""
        self._is_released = True
        self._stop()
        self._notify()
        self._task.cancel()
        await asyncio.wait([self._task])
        if self._prunings:
            await asyncio.wait(self._prunings, timeout=BUSY_TIMEOUT_MS / 1_000)
            await stop(list(self._prunings))
        if not self._connections.is_closed:
            await self._off_loop(partial(self._close_if_stopped, patience=-1))
        self._restore_given()

    async def join(self) -> None:
        """Waits until the replica or its client is closed, or for block `last`. Raises the error that stopped it."""
        await self._until(lambda: self._has_stopped() or None, Deadline(math.inf, ''))

    async def caught_up(self, *, timeout: float = math.inf) -> None:
        """Waits until the lag is 0. Raises WaitTimeoutError, or the error that has stopped the replica."""
        await self._until(lambda: self._is_caught_up() or None, Deadline(timeout, 'the replica has not caught up'))

    async def submit(self, message: Message, *, key: str, timeout: float = 60) -> Outcome:
        """Sends the request unless its key is known, and returns the outcome of the first message with that key.

        Raises ReplicaError `key-conflict` if that message has other content, and `pruned` if its outcome is gone;
        `expired` after the message's `expires_at`; `outdated` at version 0. After any other error, or a crash, repeat
        the call with the same key.
        """
        deadline = Deadline(timeout, f'the request {key!r} has no outcome')
        steps, result = Request(self._host, message, key).steps(), None
        turns = self._client._session().turns
        try:
            with turns.delaying_close(), turns.for_send([message]) as turn:
                while not isinstance(step := _next_step(steps, result), str):
                    result = await self._perform(step, deadline, turn)
        except Error as error:
            note_fate(error)
            raise
        return json.loads(step)

    async def compare(self, other: Callable[[int], Awaitable[Mapping[str, Any]]]) -> Comparison:
        """Compares two replicas' tables, or finds the first message at which their outcomes differ.

        `other(number)` gets the other's `digest(number)`.
        """
        steps, answer = self._bisection(), None
        while not isinstance(step := _next_step(steps, answer), tuple):
            answer = await other(step)
        return await self._off_loop(partial(self._compare_tables, *step))

    def outcomes(self, *, after: int | None = None, timeout: float = math.inf) -> AsyncGenerator[Applied]:
        """Yields the committed outcomes after a message, by default the last, whichever process has applied them.

        Omits repeated requests, and ends when the replica closes. Raises ReplicaError `pruned` if the next one is gone,
        WaitTimeoutError if none arrives for `timeout`, or the error that has stopped the replica. The next call
        continues with the same outcome.
        """
        return AsyncResumableIterator(self._outcomes_reader(self._until, after, timeout))

    def prune(self, before: datetime) -> asyncio.Future[None]:
        """Deletes the outcomes of blocks before this time, except the last. Their keys stay, and raise `pruned`.

        Raises WaitTimeoutError if the database stays locked for 60 s.
        """
        loop, pauses = self._task.get_loop(), self._pruning(before, 0)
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

    async def _perform(self, step: Step, deadline: Deadline, turn: Turn) -> object:
        match step:
            case Until(find):
                return await self._until(find, deadline)
            case Sign(message, sender):
                with within_turn():
                    return await self._unless_stopped(self._client.sign(message, sender, timeout=deadline.left()))
            case Send(message):
                try:
                    sent = await self._unless_stopped(self._send(message, deadline, turn))
                    return await self._unless_stopped(self._client.wait(sent, timeout=deadline.left()))
                except Error as error:
                    return error
            case OwnerOf(sender):
                ask = partial(self._unless_applying, partial(self._store.owner_of, sender))
                found = ask(0)
                while not found:
                    found = await self._off_loop(partial(ask, min(deadline.left(), 0.05)))
                return found[0]
            case Latest():
                return await self._unless_stopped(self._latest(step), deadline)
            case Pause(seconds):
                await asyncio.sleep(min(seconds, deadline.left()))
                return None

    async def _send(self, message: Message, deadline: Deadline, turn: Turn) -> Sent:
        if not await turn.ready(deadline.left()):
            raise deadline.error()
        turn.end()
        with within_turn():
            return await self._client.send(message, timeout=deadline.left())

    async def _latest(self, step: Latest) -> int:
        async with aclosing(self._consume(namespaces=self._names, cursor=step.cursor, last='latest')) as items:
            return max([item.height async for item in items], default=0)

    async def _follow(self, items: AsyncGenerator[Item]) -> None:
        try:
            async with aclosing(items):
                self._require_running()
                await self._off_loop(self._require_shared_connection)
                async for item in items:
                    if isinstance(item, Entry):
                        self._page.append(item)
                    elif isinstance(item, Progress):
                        await self._apply_page(item)
        except Exception as error:
            self._stop_with_client()
            self._stop(error)
        self._stop()

    async def _apply_page(self, end: Progress) -> None:
        self._start_page(end)
        while not await self._off_loop(partial(self._commit, end)):
            await asyncio.sleep(busy_pause(self._busy_count))
        if self._needs_latest_height(end):
            self._notify()
            async with aclosing(self._consume(namespaces=self._names, first='latest')) as items:
                item = await anext(items, None)
                self._latest_height = item.height if item else 0
        self._end_page(end)
        self._notify()

    def _while_idle(self) -> None:
        if not self._ends:
            self._retry_checkpoint()
            self._task.get_loop().call_later(WAKE_SECONDS, self._while_idle)

    async def _off_loop[T](self, work: Callable[[], T]) -> T:
        """A database in memory has only the program's connection, which belongs to the event loop's thread."""
        result: T = work() if self._connections.is_in_memory else await in_thread(work)
        return result

    def _stop_with_task(self, _: asyncio.Task[None]) -> None:
        """If something other than `close` has ended the task, a waiting call must not take that for the regular end."""
        self._stop_with_client()
        self._stop(AbortedError("the replica's task was cancelled, or its event loop has ended", code='aborted'))
        self._close_if_stopped()
        self._notify()

    async def _unless_stopped[T](self, work: Work[T], deadline: Deadline | None = None) -> T:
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

    async def _until[T](self, find: Callable[[], T | None], deadline: Deadline) -> T:
        attempts = count(1)
        while isinstance(found := self._poll(find, deadline, attempts), Pause):
            with suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self._change.wait(), found.seconds)
        return found


def _is_running_on(loop: asyncio.AbstractEventLoop) -> bool:
    with suppress(RuntimeError):
        return asyncio.get_running_loop() is loop
    return False


async def _sleep_through(pauses: Iterator[float]) -> None:
    for seconds in pauses:
        await asyncio.sleep(seconds)


def _next_step[Yielded, T](steps: Generator[Yielded, Any, T], answer: object) -> Yielded | T:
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
    owner: Owner | None = None,
    version: int | None = None,
    open: Open | None = None,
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
    owner: Owner | None = None,
    version: int | None = None,
    open: Open | None = None,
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
    owner: Owner | None = None,
    version: int | None = None,
    open: Open | None = None,
    sender: Sender | None = None,
    first: int = 1,
    last: int | None = None,
    strict: bool | None = None,
) -> Replica | AsyncReplica:
    """Starts applying the messages of `namespaces` to the database of `db`, each exactly once and in the chain's order.

    db: the replica writes on a connection of its own, unless the database is in memory. In that case, with a blocking
        `Client`, open it with `check_same_thread=False`.
    apply: `apply(db, entry)` changes the tables, and returns the outcome as JSON. It must be deterministic, and must
        not commit. If it raises, the replica stops before that message.
    init: `init(db)` writes the initial state, once for each database.
    owner: `owner(db, sender)` names the member that a signing key belongs to, by the tables, or returns None. A
        member's request keys hold across its signing keys. It may return `sender` itself. Required, unless
        `version` is 0.
    version: the highest version of the rules that this program knows: 1 by default, or 0 with `strict`. The replica
        stops before a message that raises `diseq_rules.version` above it.
    open: opens the replica's own connection to the file of `db`, with `check_same_thread=False`, for SQL functions or
        SQLAlchemy. The replica closes it.
    sender: signs for `submit`.
    first: the first block of these namespaces.
    last: the replica closes after this block, and at once if the database is past it.
    strict: True for an application that began before release 0.10.0, whose rules start at version 0.
    """
    import sqlite3

    if not isinstance(client, Client | AsyncClient) or not isinstance(db, sqlite3.Connection):
        raise TypeError('expected replicate(client, db, ...), with a diseq client and an sqlite3 connection')
    # Checks the arguments before the database is changed.
    client.consume(namespaces=namespaces)
    first_version = 0 if strict else 1
    program = Program(apply, init, owner, first_version if version is None else version)
    application = Application(list(namespaces), program, open, first, last, first_version)
    _check(application, strict)
    if isinstance(client, AsyncClient):
        asynchronous = AsyncReplica(client._replica_closes, db, application, sender)
        asynchronous._run(client)
        return asynchronous
    blocking = Replica(client._core._replica_closes, db, application, sender)
    blocking._run(client)
    return blocking


def _check(application: Application, strict: object) -> None:
    _, (apply, init, owner, version), open_own, first, last, first_version = application
    for name, rule in {
        'apply': False if apply is None else apply,
        'init': init,
        'owner': owner,
        'open': open_own,
    }.items():
        if rule is not None and (not callable(rule) or inspect.iscoroutinefunction(rule)):
            raise TypeError(f'{name}: expected a synchronous function')
    if type(first) is not int or first < 1:
        raise ValueError('first: expected a block height, the same for every replica')
    if last is not None and (type(last) is not int or last < first):
        raise ValueError('last: expected a block height, not before first')
    if strict is not None and strict is not True:
        raise TypeError(
            'strict: every replica is strict now, which can change results; stop every member at one block with the '
            'argument last, and then restart all with strict=True'
        )
    if type(version) is not int or version < first_version:
        raise ValueError(
            'version: expected the highest version of the rules that this program knows; 0 needs strict=True'
        )
    # From version 1, anybody can send a request, and only `owner` can tell whether it repeats one of another key.
    if version > 0 and owner is None:
        raise TypeError(
            'every replica needs the argument owner, which names the member of a signing key; if keys never rotate, '
            'pass owner=lambda db, sender: sender'
        )
