"""One run of `consume`, on top of the verifier's consumer."""

import logging
import math
import os
from collections.abc import Iterator, Sequence
from datetime import date
from functools import partial
from typing import Any, Literal

from ._background import log
from ._contact import wanted_contact
from ._errors import AbortedError, aborted, checking, reading_arguments, sentence_of
from ._items import Cursor, Item, item_of
from ._messages import require_namespace
from ._node import Node
from ._tasks import Calls
from ._verifier.consumer import Consumer, time_of
from ._verifier.failover import once_a_minute
from ._verifier.files import read_file
from ._verifier.refusals import Refused
from ._verifier.senders import read_senders
from ._verifier.subjects import subject_of as canonical_subject
from ._verify import Trust


def subject_of(namespace: str | None, namespaces: Sequence[str] | None) -> str | list[str]:
    """A namespace, or a selection in its canonical form."""
    if namespaces is None:
        require_namespace(namespace)
    elif isinstance(namespaces, str | bytes):
        raise TypeError(f'namespaces: expected a list of names, got {type(namespaces).__name__}')
    with reading_arguments():
        subject: str | list[str] = canonical_subject(namespace, None if namespaces is None else list(namespaces))
    return subject


class Closes:
    """Counts a client's calls of `close`. Each stops the consumers that have started, with one exception: the end of a
    blocking client's `with` block spares those of its own thread, because it is not meant to interrupt them."""

    count = 0
    # All calls since this count have ended `with` blocks of this thread.
    _exits: tuple[int, int | None] = 0, None

    def add(self, exiting_thread: int | None) -> None:
        if exiting_thread != self._exits[1]:
            self._exits = self.count, exiting_thread
        self.count += 1

    def have_stopped(self, thread: int | None, count_before: int) -> bool:
        since, exiting_thread = self._exits
        is_spared = thread is not None and thread == exiting_thread and since <= count_before
        return self.count != count_before and not is_spared


class Reading:
    """Nothing runs between two pages, so the next one may be read on another event loop, as after a fork."""

    def __init__(
        self,
        trust: Trust,
        nodes: list[Node],
        closes: Closes,
        subject: str | list[str],
        cursor: Cursor | None,
        first: int | Literal['latest'],
        since: date | int | None,
        last: int | Literal['latest'] | None,
        senders: str | os.PathLike[str] | None,
    ) -> None:
        is_first_valid = first == 'latest' or (isinstance(first, int) and first >= 0)
        if not is_first_valid or not (last in (None, 'latest') or isinstance(last, int)):
            raise ValueError("first and last: expected block heights, or 'latest'")
        since = time_of(since or 0)
        if not isinstance(cursor, dict | None):
            raise TypeError(f"cursor: expected an item's cursor, got {type(cursor).__name__}; JSON needs json.loads")
        with reading_arguments():
            listed = None if senders is None else read_file(os.fspath(senders), read_senders)
        arguments = cursor, first, math.inf if last is None else last, listed, trust._checkpoint
        warn = once_a_minute(_warn)
        self._start = partial(Consumer, trust._genesis, nodes, subject, *arguments, warn, since)
        self._consumer: Any = None
        self._contact = wanted_contact.get()
        self._is_endless, self._closes, self._closes_before = last is None, closes, 0
        self.thread: int | None = None
        """The one that reads, for the blocking client."""

    async def next_page(self, calls: Calls) -> Iterator[Item] | None:
        """Its items are checked as they are taken, by the thread that takes them. None at the end."""
        with checking():
            if self._consumer is None:
                self._consumer, self._closes_before = self._start(), self._closes.count
                if self._contact:
                    self._contact.attach(self._consumer)
            try:
                page = None if self._is_stopped() else await calls.run(self._consumer.next_page())
            except AbortedError:
                if not self._is_endless:
                    raise
                return None
        return self._items_of(page) if page else None

    def _items_of(self, page: object) -> Iterator[Item]:
        for item in self._consumer.items(page):
            if self._is_stopped():
                return
            yield item_of(item)

    def _is_stopped(self) -> bool:
        """A range raises instead, because a quiet end would pass for its whole content."""
        is_closed = self._closes.have_stopped(self.thread, self._closes_before)
        if is_closed and not self._is_endless:
            raise aborted()
        return is_closed


def _warn(url: str, refusal: Refused) -> None:
    log(logging.WARNING, f'{url}: {sentence_of(refusal, *refusal.args)}')
