"""Whether a waiting reader has a node that would give it the next block. Without one, its lag is unknown."""

import asyncio
from collections.abc import Awaitable, Callable, Generator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from .._verifier.consumer import Consumer
from .._verifier.pacing import Attempt
from .._verifier.refusals import Refused

type _Ask = Callable[[Attempt], Awaitable[Any]]
# A frozen node stops counting after this time, long before its request times out.
_OVERDUE_SECONDS = 5

wanted_contact: ContextVar[Contact | None] = ContextVar('contact', default=None)


class Contact:
    def __init__(self) -> None:
        self.is_lost = False
        """Any thread may read it."""
        # The nodes that responded when last asked, have the reader's blocks, and are ready: neither behind nor cut off.
        self._current: set[object] = set()

    @contextmanager
    def of_new_consumer(self) -> Generator[None]:
        """Follows the `consume` that is called in this block."""
        token = wanted_contact.set(self)
        try:
            yield
        finally:
            wanted_contact.reset(token)

    def attach(self, consumer: Consumer) -> None:
        watched = consumer.watched
        consumer.watched = lambda ask: lambda attempt: self._watch(consumer, watched(ask), attempt)

    async def _watch(self, consumer: Consumer, ask: _Ask, attempt: Attempt) -> Any:
        self.is_lost = self.is_lost and not self._current
        # A held request would hide that a node is back.
        if self.is_lost:
            attempt.hold_seconds = 0
        loop = asyncio.get_running_loop()
        timer = loop.call_later(attempt.hold_seconds + _OVERDUE_SECONDS, self._note, attempt.node, False)
        try:
            page = await ask(attempt)
            if page is None or attempt.node not in self._current:
                self._note(attempt.node, await _is_current(consumer, attempt))
        except Refused:
            self._note(attempt.node, False)
            raise
        finally:
            timer.cancel()
        return page

    def _note(self, node: object, is_current: bool) -> None:
        """A node's return shows only at the next request, when the reader has taken its page and has a new lag."""
        (self._current.add if is_current else self._current.discard)(node)
        self.is_lost = self.is_lost or not self._current


async def _is_current(consumer: Consumer, attempt: Attempt) -> bool:
    try:
        report = await attempt.node.report(consumer.trust)
    except Refused:
        # A proxy may serve only proofs, and a node that has just gone down fails the next request.
        return not attempt.node.was_not_ready
    return bool(report.is_ready and not report.behind and report.height >= consumer.anchor.checkpoint['height'])
