"""The part of a client that belongs to one event loop: its running calls, which add to the queue and then only wait."""

import asyncio
import math
import time

from ._errors import Error, aborted, timed_out
from ._failover import Failover, warn_of_ids
from ._link import Anchor
from ._lookups import Lookups
from ._messages import Position, Sent, in_requests
from ._positions import Verifier
from ._proofs import Proofs
from ._queue import Queue
from ._submission import Stream, Submission
from ._tasks import Calls
from ._waiting import Waits
from ._writer import Writer

# How long a source has to fill a request.
LINGER_SECONDS = 0.1
# How long `close` and Ctrl-C wait for messages that a healthy node is about to acknowledge.
GRACE_SECONDS = 0.5
# `close` outlasts one move to another node, however short `busy_timeout` is.
_MIN_CLOSE_SECONDS = 10


class Sending:
    def __init__(self, failover: Failover, proofs: Proofs | None, queue: Queue, anchor: Anchor | None) -> None:
        self.queue, self.calls, self._failover = queue, Calls(failover.url_awaited_by), failover
        self.anchor = anchor or Anchor(failover, Verifier(failover, proofs.trust) if proofs else None)
        lookups = Lookups(failover, queue, self.anchor, proofs)
        self._writer = Writer(failover, queue, self.anchor, lookups)
        self._waits = Waits(failover, queue, self.anchor, lookups)

    async def send(self, call: Submission) -> list[Sent]:
        """Sends all that the call has, and ends it. Cancellation withdraws what no node can have."""
        self.complete(call)
        await self._await_sent(call, math.inf)
        return call.result()

    def complete(self, call: Submission) -> None:
        """Like `send`, for a caller that waits for `on_end`."""
        call.is_complete, call.due_count = True, call.count
        self.advance(call)

    async def flush(self, call: Submission) -> None:
        call.due_count = call.count
        self.advance(call)
        await self._await_sent(call, call.due_count)

    async def room(self, stream: Stream) -> None:
        """After a repeat, the source is not read any more, and the call fails once all that it has read is sent."""
        self.advance(stream)
        await self._await_sent(stream, stream.awaited_count)
        if stream.duplicates:
            await self.send(stream)

    async def salvage(self, stream: Stream, cause: BaseException) -> None:
        """Sends what a source gave before it raised `cause`. After an interruption, it tries only briefly."""
        if stream.has_ended:
            return
        loop = asyncio.get_running_loop()
        timer = None if isinstance(cause, Exception) else loop.call_later(GRACE_SECONDS, self.queue.end, stream)
        try:
            await self.send(stream)
            self.queue.duplicates.note_acknowledged(stream)
        except Error:
            if timer is None:
                raise
        finally:
            if timer:
                timer.cancel()

    def advance(self, call: Submission) -> None:
        """Queues the call's messages, now or once it has had time for more."""
        if call.has_ended:
            return
        loop = asyncio.get_running_loop()
        if call not in self.queue.calls:
            self.queue.calls.add(call)
            if call.deadline < math.inf:
                call.timer = loop.call_later(call.deadline - time.monotonic(), self._expire, call)
        if call.queued_count < call.due_count:
            if call.linger:
                call.linger.cancel()
            call.linger, due = None, call.slots[call.queued_count : call.due_count]
            for messages in in_requests(due) if isinstance(call, Stream) else [due]:
                self.queue.add(call, messages)
        if call.is_done or (call.duplicates and not isinstance(call, Stream)):
            self.queue.end(call)
        elif call.queued_count < call.count and call.linger is None:
            call.linger = loop.call_later(LINGER_SECONDS, self._stop_lingering, call)
        self._writer.wake()

    def abandon(self, call: Submission) -> None:
        """Its caller was interrupted, and may retry it even if a node has just acknowledged it."""
        if call.has_ended and not call.error:
            self.queue.duplicates.note_acknowledged(call)
        self.queue.end(call)

    async def positions_of(self, ids: list[str], timeout: float) -> list[Position]:
        self._writer.wake()
        return await self._waits.positions_of(ids, timeout)

    async def close(self, cause: BaseException | None) -> None:
        """`cause` is the exception that is leaving a `with` block. It takes precedence, so failures are only logged."""
        queue = self.queue
        await self.calls.abort()
        running, deadline = list(queue.calls), time.monotonic() + GRACE_SECONDS
        entries = list(queue.entries)
        try:
            for call in running:
                self._stop_lingering(call)
            while any(each.queued for each in running) and time.monotonic() < deadline:
                await asyncio.sleep(0.01)
            for call in running:
                queue.end(call, aborted())
            entries = [each for each in queue.entries if each.call is None]
            is_interrupted = isinstance(cause, KeyboardInterrupt | asyncio.CancelledError)
            patience = GRACE_SECONDS if is_interrupted else max(self._failover.busy_timeout, _MIN_CLOSE_SECONDS)
            self._writer.wake()
            await self._waits.flush([each for each in entries if each.is_acknowledged or each.is_owed], patience)
        except Error as error:
            if cause is None or isinstance(cause, SystemExit | GeneratorExit):
                raise
            warn_of_ids(str(error), error.ids)
        finally:
            for entry in entries:
                if entry.call is None:
                    queue.remove(entry)
            if not queue.entries:
                await self._writer.stop()
            for node in self._failover.nodes:
                await node.connections.close()

    async def _await_sent(self, call: Submission, count: float) -> None:
        while call.sent_count < count and not call.has_ended:
            call.waiter = asyncio.get_running_loop().create_future()
            try:
                await call.waiter
            except asyncio.CancelledError:
                self.abandon(call)
                raise
        if call.error:
            raise call.error

    def _stop_lingering(self, call: Submission) -> None:
        call.linger, call.due_count = None, call.count
        self.advance(call)

    def _expire(self, call: Submission) -> None:
        self._writer.report_failures()
        node = self.queue.link.node if self.queue.link else self._failover.nodes[0]
        self.queue.end(call, timed_out(call.timeout, node.url))
