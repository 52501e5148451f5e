"""What the blocking replica and the one for asyncio share: everything but waiting."""

from __future__ import annotations

import inspect
import logging
import os
import re
import secrets
import threading
import time
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from itertools import count
from typing import TYPE_CHECKING, Any, Literal, TypeVar

from ._contact import Contact
from ._errors import AbortedError, Error, WaitTimeoutError
from ._items import Entry, Item, Progress
from ._messages import ENVELOPE_BYTES, Message, Position, require_message
from ._proofs import SIGNED_LIFE_BLOCKS
from ._reading import Closes
from ._replica_settling import Facts, Sent, SettlingStep, next_step
from ._replica_sql import ReplicaError, is_busy
from ._replica_steps import Latest, Pause, Reread, Send, Sign, Step, Until
from ._replica_store import Application, Applied, Digest, Request, Store
from ._signing import Sender

if TYPE_CHECKING:
    import sqlite3

T = TypeVar('T')

# Neither a signal that reaches another thread nor a node's return interrupts a wait, so waits are short.
_WAKE_SECONDS = 0.25
# About 5 s.
_QUIET_ATTEMPTS = 100
_LOCKED = 'the database is locked by another connection, or by a query that was not read to its end'
_PRUNE_SECONDS = 60
_LAST = 2**53 - 1


@dataclass(frozen=True)
class ReplicaStatus:
    number: int
    """How many messages are applied."""
    digest: str
    """The running digest after them."""
    height: int
    """The last block that is applied in full."""
    lag: int | None
    """How many later blocks the nodes last reported: 0 when caught up, None if unknown, as while no node is ready or
    the database is locked."""


@dataclass(frozen=True)
class Comparison:
    result: Literal['equal', 'diverged', 'diverged-earlier']
    """`equal` up to message `number`; `diverged` at it; or at or before it, where one replica has pruned."""
    number: int


class Deadline:
    def __init__(self, timeout: float, what: str) -> None:
        if not timeout >= 0:
            raise ValueError('timeout: expected a number of seconds, or math.inf')
        self._end, self._sentence = time.monotonic() + timeout, f'{what} after {timeout:g} s'

    def left(self, is_locked: bool = False) -> float:
        """Seconds that any wait accepts. Raises WaitTimeoutError if there are none."""
        if (seconds := self._end - time.monotonic()) <= 0:
            raise WaitTimeoutError(f'{self._sentence}: {_LOCKED}' if is_locked else self._sentence, code='timeout')
        return min(seconds, threading.TIMEOUT_MAX)


class ReplicaCore:
    def __init__(self, closes: Closes, db: sqlite3.Connection, application: Application, sender: Sender | None) -> None:
        namespaces, apply, init, first, last, strict = application
        if not callable(apply) or any(map(inspect.iscoroutinefunction, [apply, init])):
            raise TypeError('apply and init: expected synchronous functions, because they run in a transaction')
        if type(first) is not int or first < 1:
            raise ValueError('first: expected a block height, the same for every replica')
        if last is not None and (type(last) is not int or last < first):
            raise ValueError('last: expected a block height, not before first')
        if not isinstance(strict, bool | None):
            raise TypeError('strict: expected True or False')
        self.lock = threading.RLock()
        """Held during each use of the connection. Hold it to use the connection yourself, or open another."""
        self._store, self._names, self._sender, self._first = Store(db, application), namespaces, sender, first
        self._range: dict[str, Any] = {'namespaces': namespaces, 'first': first, **({'last': last} if last else {})}
        # Set once the program has closed the replica or the client. No new work then touches the database.
        self._is_released = False
        self._page: list[Entry] = []
        self._reported_lag: int | None = None
        self._contact, self._busy_count = Contact(), 0
        self._end: BaseException | None = None
        self._is_closed, self._process = False, os.getpid()
        self._closes, self._closes_before = closes, closes.count
        if self._store.is_superseded(cursor := self._store.position()[1]):
            self._stop()
        else:
            self._range['cursor'] = cursor

    @property
    def status(self) -> ReplicaStatus:
        with self._using():
            return ReplicaStatus(**self.digest(), height=self._store.position()[0], lag=self._lag)

    def digest(self, number: int | None = None) -> Digest:
        """The running digest after a message, by default the last; or after the nearest one that is retained."""
        if number is not None and (type(number) is not int or number < 0):
            raise ValueError(f"number: expected a message's number, got {number!r}")
        with self._using():
            return self._store.digest(_LAST if number is None else min(number, _LAST))

    def _pruning(self, before: datetime) -> Iterator[float]:
        """The rules of `prune`. Yields a pause in seconds whenever the database is busy."""
        if not isinstance(before, datetime) or before.utcoffset() is None:
            raise TypeError('before: expected a datetime with a time zone')

        def prune() -> bool:
            self._store.prune(round(1_000 * before.timestamp()))
            return True

        deadline, attempts = Deadline(_PRUNE_SECONDS, 'nothing was pruned'), count(1)
        while isinstance(pause := self._poll(prune, deadline, attempts), Pause):
            yield pause.seconds

    def _outcomes_reader(
        self, until: Callable[[Callable[[], list[Applied] | None], Deadline], T], after: int | None, timeout: float
    ) -> Callable[[int], T]:
        """The `read` of the iterator that `outcomes` returns. `until` is the replica's way to wait."""
        if after is not None and (type(after) is not int or not 0 <= after <= _LAST):
            raise ValueError(f"after: expected a message's number, got {after!r}")
        start = self.digest()['number'] if after is None else after
        return lambda count: until(
            partial(self._next_outcomes, start + count), Deadline(timeout, 'no outcome has arrived')
        )

    def _next_outcomes(self, after: int) -> list[Applied] | None:
        """Empty at the end, and None while there may be more."""
        self._stop_with_client()
        if self._is_released:
            return []
        return self._store.outcomes_after(after) or ([] if self._has_stopped() else None)

    @property
    def _lag(self) -> int | None:
        return None if self._contact.is_lost or self._busy_count or self._end else self._reported_lag

    @contextmanager
    def _using(self) -> Iterator[None]:
        if os.getpid() != self._process:
            raise RuntimeError('a replica does not survive a fork; close its database before, and call replicate after')
        with self.lock:
            yield

    def _take(self, item: Item) -> bool:
        """Commits at the end of a page. Returns False if the database is busy, and the item must be offered again."""
        if isinstance(item, Entry):
            self._page.append(item)
        elif isinstance(item, Progress):
            with self.lock:
                self._require_running()
                try:
                    self._store.commit(self._page, item.height, item.cursor)
                except Exception as error:
                    if not is_busy(error):
                        raise
                    self._busy_count += 1
                    if self._busy_count == _QUIET_ATTEMPTS:
                        logging.getLogger('diseq').warning('the replica is waiting: %s', _LOCKED)
                    return False
                self._page, self._reported_lag, self._busy_count = [], item.lag, 0
        return True

    def _poll(self, find: Callable[[], T | None], deadline: Deadline, busy_attempts: Iterator[int]) -> T | Pause:
        """The result of `find`, or else the longest pause before it is called again."""
        try:
            with self._using():
                found = find()
        except Exception as error:
            if not is_busy(error):
                raise
            return Pause(min(deadline.left(is_locked=True), busy_pause(next(busy_attempts))))
        return Pause(min(deadline.left(self._busy_count > 0), _WAKE_SECONDS)) if found is None else found

    def _stop(self, error: BaseException | None = None) -> None:
        """Without an error, the replica or its client was closed, or it has applied its last block."""
        with self.lock:
            if self._end is not None:
                return
            self._end = error or AbortedError('the replica was closed', code='aborted')
            self._is_closed = error is None
            # A program that exits without closing its replica has no fault to report.
            if error and not isinstance(error, AbortedError):
                logging.getLogger('diseq').error('the replica has stopped: %s', error, exc_info=error)

    def _stop_with_client(self) -> None:
        """The consumer alone would miss a `close` that precedes its first step."""
        if self._closes.count != self._closes_before:
            self._is_released = True
            self._stop()

    def _require_running(self) -> None:
        self._stop_with_client()
        if self._end is not None:
            raise self._end.with_traceback(None)

    def _has_stopped(self) -> bool:
        """Raises the error that stopped it, if any."""
        self._stop_with_client()
        if self._end is not None and not self._is_closed:
            self._require_running()
        return self._is_closed

    def _is_caught_up(self) -> bool:
        self._require_running()
        return self._lag == 0

    def _signer_of(self, message: Message, key: str) -> Sender:
        """Also checks the arguments of `submit`."""
        if self._sender is None:
            raise ValueError('submit needs a key to sign with: pass sender=diseq.Sender.load(file) to replicate')
        if not isinstance(key, str) or not key:
            raise ValueError('key: expected a non-empty string')
        name = require_message(message).namespace
        # The replica would never see such a message, and would report it as expired.
        if not name or not any(name.startswith(each[:-1]) if each[-1] == '*' else name == each for each in self._names):
            raise ValueError(f'namespace: expected one that the replica reads, got {name!r}')
        return self._sender

    def _has_begun(self) -> bool:
        """Before block `first`, a message could become final where the replica does not look."""
        self._require_running()
        return self._store.position()[0] >= self._first - 1

    def _require_near(self, expires_at: int) -> Generator[Step, Any, None]:
        """Raises ValueError if the next block would count the message as unsigned."""
        needed = expires_at - SIGNED_LIFE_BLOCKS
        yield Until(lambda: self._store.position()[0] >= needed or self._is_caught_up() or None)
        height, cursor = yield Until(self._store.position)
        # Even at a lag of 0, the caller may know of blocks that are still on their way to the replica.
        if height < needed and (height := max(height, (yield Latest(cursor)))) < needed:
            raise ValueError(
                f'expires_at: expected a block height up to {height + SIGNED_LIFE_BLOCKS}, got {expires_at}; '
                'the signature would not count'
            )

    def _find(self, sender: Sender, key: str, message: Message) -> Request | None:
        """Raises if the replica is closed, or the key has another message."""
        with self._using():
            self._stop_with_client()
            if self._is_closed and self._is_released:
                self._require_running()
            request = self._store.request(sender.public_key, key)
        if request:
            stored = request.message
            if (stored.namespace, stored.data[ENVELOPE_BYTES:]) != (message.namespace, message.data):
                raise ReplicaError(f'the key {key!r} belongs to a different request', code='key-conflict')
        return request

    def _add(self, sender: Sender, key: str, signed: Message, signed_at: int) -> bool:
        with self._using():
            self._require_running()
            return self._store.add_request(sender.public_key, key, signed, signed_at)

    def _submission(self, message: Message, key: str) -> Generator[Step, Any, str]:
        """The rules of `submit`. Yields what takes time, is sent the result, and returns the outcome."""
        sender = self._signer_of(message, key)
        find, facts = partial(self._find, sender, key, message), Facts()
        while (yield Until(lambda: find() is None)):
            yield Until(lambda: self._has_begun() or None)
            if message.expires_at is not None:
                yield from self._require_near(message.expires_at)
            signed_at, _ = yield Until(self._store.position)
            signed = yield Sign(_with_nonce(message), sender)
            if (yield Until(partial(self._add, sender, key, signed, signed_at))):
                # No earlier block has a message that this call has signed.
                facts = Facts(searched='all', reread='absent')
                break
        return (yield from self._settling(key, find, facts))

    def _settling(self, key: str, find: Callable[[], Request | None], facts: Facts) -> Generator[Step, Any, str]:
        """Takes the steps of _replica_settling.py, and returns the outcome."""
        found, result = '', None
        taken: set[SettlingStep] = set()
        while True:
            step, request = yield Until(partial(self._decide, find, facts, found))
            assert step not in taken, 'a call takes each step once, and so sends once'
            taken.add(step)
            match step:
                case 'return':
                    return found or request.outcome
                case 'pruned':
                    why = 'may have been applied, but its outcome is pruned'
                    raise ReplicaError(f'the request {key!r} {why}', code='pruned')
                case 'expired':
                    raise ReplicaError(f'the request {key!r} has expired; submit it with a new key', code='expired')
                case 'fail':
                    self._require_running()
                    assert isinstance(result, Error)
                    raise result
                case 'search-recent':
                    found = yield Until(partial(self._store.search, request))
                    facts = facts._replace(searched='recent')
                case 'search-all':
                    found = yield from self._search_all(request)
                    facts = facts._replace(searched='all')
                case 'reread':
                    missing = yield Until(partial(self._store.missing_blocks, request))
                    may_be_final = missing and (yield Reread(request.id, missing))
                    facts = facts._replace(reread='maybe' if may_be_final else 'absent')
                case 'send':
                    # Read first: later pruning takes the request with it.
                    missing = yield Until(partial(self._store.missing_blocks, request))
                    self._require_running()
                    result = yield Send(request.message)
                    facts = facts._replace(sent=_kind_of(result, missing))

    def _decide(
        self, find: Callable[[], Request | None], facts: Facts, found: str
    ) -> tuple[SettlingStep, Request | None] | None:
        """The next step, or None to wait. `found` is the outcome that a search has found."""
        if request := find():
            facts = facts._replace(
                stored='outcome' if request.outcome else 'over' if request.blocks_left <= 0 else 'open',
                was_applied=request.was_applied,
                is_long_lived=request.is_long_lived,
                is_caught_up=self._lag == 0,
            )
        if found or not request:
            facts = facts._replace(stored='outcome' if found else 'gone')
        if (step := next_step(facts)) != 'wait':
            return step, request
        self._require_running()
        return None

    def _search_all(self, request: Request) -> Generator[Step, Any, str]:
        """The outcome in the blocks before its signature counts, or ''. Release 0.6.0 accepted such an `expires_at`."""
        found: str | int = 0 if request.first_block > 1 else ''
        while isinstance(found, int):
            yield Pause(busy_pause(1))
            self._require_running()
            found = yield Until(partial(self._store.search_after, request.id, found))
        return found

    def _bisection(self) -> Generator[int, Any, Comparison]:
        """Yields message numbers, and is sent the other replica's digests. Replicas that differ once stay different."""
        agreed = 0
        differing, is_equal = yield from self._probe(_LAST)
        if is_equal:
            return Comparison('equal', differing)
        while differing - agreed > 1:
            middle = (agreed + differing) // 2
            number, is_equal = yield from self._probe(middle)
            if number < middle:
                raise ValueError(f'the other replica no longer has message {middle}')
            if is_equal:
                agreed = number
            elif number > middle:
                return Comparison('diverged-earlier', number)
            else:
                differing = number
        return Comparison('diverged', differing)

    def _probe(self, number: int) -> Generator[int, Any, tuple[int, bool]]:
        """Compares the nearest message that both replicas retain."""
        match (yield self.digest(number)['number']):
            case {'number': int(found), 'digest': str(digest)} if re.fullmatch('[0-9a-f]{64}', digest):
                own = self.digest(found)
            case _:
                raise TypeError("expected the result of the other replica's digest(number)")
        if own['number'] != found:
            raise ReplicaError('the replicas retain no message in common', code='pruned')
        return found, own['digest'] == digest


def busy_pause(attempt: int) -> float:
    """Another worker usually holds the lock for one commit, so the first pauses are short."""
    return min(2.0 ** min(attempt - 1, 6), 50) / 1_000


def _with_nonce(message: Message) -> Message:
    """Equal requests with different keys are different messages."""
    return replace(message, timestamp=secrets.randbits(32))


def _kind_of(result: Position | Error, missing: range) -> Sent:
    """`missing` are the blocks from which the request can get no outcome."""
    if isinstance(result, Position):
        return 'missing' if result.height < missing.stop else 'early' if result.height < missing.start else 'done'
    # A node that reports `expired` may be faulty, and one that has pruned (410) cannot tell. The replica can.
    return 'done' if result.code == 'expired' or result.status == 410 else 'failed'
