"""The part of a client that belongs to one event loop: its running calls, which add to the queue and then only wait."""

import asyncio
import math
import time
from collections.abc import Callable, Sequence

from .._errors import Error, WaitTimeoutError, aborted, copy_of, timed_out
from .._messages import Position, Sent, in_requests
from .._proofs.positions import Verifier
from .._proofs.proofs import Proofs
from .._runtime.tasks import Calls
from .._transport.failover import Failover, warn_of_ids
from .._transport.node import Node
from .entry import QueueEntry
from .link import Anchor
from .lookups import Lookups
from .queue import Queue
from .submission import Stream, Submission
from .turns import Turn, Turns
from .waiting import Waits
from .writer import Writer

# How long a source has to fill a request.
LINGER_SECONDS = 0.1
# How long Ctrl-C waits for messages that a healthy node is about to acknowledge.
GRACE_SECONDS = 0.5
# `close` outlasts one move to another node, however short `busy_timeout` is.
_MIN_CLOSE_SECONDS = 10


class Sending:
    def __init__(self, failover: Failover, proofs: Proofs | None, queue: Queue, anchor: Anchor | None) -> None:
        self.queue, self.calls, self._failover = queue, Calls(failover.url_awaited_by), failover
        self.anchor = anchor or Anchor(failover, Verifier(failover, proofs.trust) if proofs else None)
        lookups = Lookups(failover, queue, self.anchor)
        self._writer = Writer(failover, queue, self.anchor, lookups)
        self._waits = Waits(failover, queue, self.anchor, lookups)
        self.turns = Turns()

    async def send(self, call: Submission) -> list[Sent]:
        """Sends all that the call has, and ends it. Cancellation withdraws what no node can have."""
        self.complete(call)
        await self._await_sent(call, math.inf)
        return call.result()

    async def send_in_turn(self, call: Submission) -> list[Sent]:
        """Like `send`, but after the earlier calls of its namespaces that have yet to queue their messages."""
        if self.turns.must_wait(messages := call.slots[:-1]):
            call.take_turn(self.turns.for_send(messages))
        return await self.send(call)

    def complete(self, call: Submission) -> None:
        """Like `send`, for a caller that waits for `on_end`."""
        call.is_complete, call.due_count = True, call.count
        self.advance(call)

    async def flush(self, call: Submission) -> None:
        call.due_count = call.count
        self.advance(call)
        await self._await_sent(call, call.due_count)

    async def room(self, stream: Stream) -> None:
        """After a repeat or `close`, the source is not read any more. The call fails once all it has read is sent."""
        self.advance(stream)
        await self._await_sent(stream, stream.awaited_count)
        if stream.duplicates or stream.is_cut_off:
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
        if call.queued_count < call.due_count and not self._holds(call):
            if call.linger:
                call.linger.cancel()
            call.linger, due = None, call.slots[call.queued_count : call.due_count]
            for messages in in_requests(due) if isinstance(call, Stream) else [due]:
                self.queue.add(call, messages)
        if call.turn and call.is_complete and call.queued_count == call.count:
            call.turn.end()
        if call.is_done or (call.duplicates and not isinstance(call, Stream)):
            self.queue.end(call)
        elif call.queued_count < call.count and call.linger is None and not call.is_held:
            call.linger = loop.call_later(LINGER_SECONDS, self._stop_lingering, call)
        self._writer.wake()

    def _holds(self, call: Submission) -> bool:
        """Whether its due messages must wait for earlier calls. It advances again after those."""

        def resume(done: asyncio.Future[None]) -> None:
            call.is_held = False
            call.earlier = {namespace: each for namespace, each in call.earlier.items() if each is not done}
            self.advance(call)

        if call.earlier and not call.is_held:
            earlier = (call.earlier.get(each.namespace) for each in call.slots[call.queued_count : call.due_count])
            # Even if the future is done, the tasks that were woken with it may not have run yet.
            if pending := next(filter(None, earlier), None):
                call.is_held = True
                pending.add_done_callback(resume)
        return call.is_held

    def abandon(self, call: Submission) -> None:
        """Its caller was interrupted, and may retry it even if a node has just acknowledged it."""
        if call.has_ended and not call.error:
            self.queue.duplicates.note_acknowledged(call)
        self.queue.end(call)

    async def positions_of(self, ids: list[str], timeout: float) -> list[Position]:
        self._writer.wake()
        return await self._waits.positions_of(ids, timeout)

    async def close(self, cause: BaseException | None, stop_replicas: Callable[[], object] = lambda: None) -> None:
        """`cause` is the exception that is leaving a `with` block. It takes precedence, so failures are only logged."""
        queue, running = self.queue, list(self.queue.calls)
        is_interrupted = isinstance(cause, KeyboardInterrupt | asyncio.CancelledError)
        patience = GRACE_SECONDS if is_interrupted else max(self._failover.busy_timeout, _MIN_CLOSE_SECONDS)
        entries = list(queue.entries)
        try:
            try:
                unfinished = await self._await_turns(running, patience, is_interrupted)
            finally:
                stop_replicas()
            await self.calls.abort()
            has_stalled = unfinished is not None or await self._await_ends(running, patience, is_interrupted)
            failure = self._end_calls(running, patience) or unfinished
            entries = [each for each in queue.entries if each.call is None]
            await self._flush(entries, GRACE_SECONDS if has_stalled else patience, failure)
        except Error as error:
            if cause is None or isinstance(cause, SystemExit | GeneratorExit):
                raise
            warn_of_ids(str(error), error.ids)
        finally:
            for call in running:
                queue.end(call, aborted())
            for entry in entries:
                if entry.call is None:
                    queue.remove(entry)
            if not queue.entries:
                await self._writer.stop()
            for node in self._failover.nodes:
                await node.connections.close()

    async def _await_turns(self, running: list[Submission], patience: float, is_interrupted: bool) -> Error | None:
        """Cuts off the running calls, and lets `sign` and `submit` finish, which need other calls and the replica.
        Adds the calls that have started meanwhile to `running`. Returns an error if it gives up."""
        for call in running:
            self._cut_off(call, is_interrupted)
        has_stalled = await self._await_ends(list(self.turns.unfinished), patience, is_interrupted)
        for call in self.queue.calls.difference(running):
            running.append(call)
            self._cut_off(call, is_interrupted)
        why = f'a running sign or submit has not finished after {patience:g} s without progress'
        return WaitTimeoutError(why, code='timeout', node=self._node.url) if has_stalled else None

    def _cut_off(self, call: Submission, is_interrupted: bool) -> None:
        """Queues all that the call has taken, and stops its source. Only an interruption stops a list."""
        if call.is_finite and not is_interrupted:
            return
        if not call.is_complete:
            call.is_cut_off = True
            # This cancels the wait for an async source.
            if call.on_end:
                call.on_end()
        self.complete(call)

    async def _await_ends(self, calls: Sequence[Submission | Turn], patience: float, is_interrupted: bool) -> bool:
        """Returns True if it gives up, after `patience` seconds without progress. After an interruption, progress does
        not extend that time."""
        started_at = time.monotonic()
        for call in calls:
            while not call.has_ended:
                since = started_at if is_interrupted else max(started_at, self.queue.progress_at)
                if time.monotonic() >= since + patience:
                    return True
                await asyncio.sleep(0.01)
        return False

    def _end_calls(self, calls: list[Submission], patience: float) -> Error | None:
        """Aborts those that are still running. Returns an error with the `ids` that no node has acknowledged, except
        for calls that the program has cancelled."""
        failure: Error | None = None
        ids: list[str] = []
        for call in calls:
            cause = call.error if call.has_ended else self._stalled(patience)
            self.queue.end(call, aborted())
            unsent = [call.slots[at].id for at in range(call.sent_count, call.count) if at not in call.duplicates]
            if cause and unsent:
                failure = failure or (copy_of(cause) if isinstance(cause, Error) else aborted())
                ids += unsent
        if failure:
            failure.ids, failure.may_become_final = ids, True
            failure.args = (f'{len(ids)} queued messages (`ids`) are not known to be stored: {failure}',)
        return failure

    def _stalled(self, patience: float) -> Error:
        why = f'no node has acknowledged them after {patience:g} s without progress'
        return WaitTimeoutError(why, code='timeout', node=self._node.url)

    async def _flush(self, entries: list[QueueEntry], patience: float, failure: Error | None) -> None:
        """Waits for finality, and then raises one error with its own `ids` and those of `failure`."""
        self._writer.wake()
        try:
            await self._waits.flush([each for each in entries if each.blocks_close], patience)
        except Error as error:
            if failure:
                error.ids = list(dict.fromkeys([*error.ids, *failure.ids]))
                error.args = (f'{error}; {failure}',)
            raise
        if failure:
            raise failure

    async def _await_sent(self, call: Submission, count: float) -> None:
        while call.sent_count < count and not call.has_ended:
            call.waiter = asyncio.get_running_loop().create_future()
            try:
                await call.waiter
            except asyncio.CancelledError:
                # `close` has cancelled the source, and delivers what that gave.
                if not call.is_cut_off:
                    self.abandon(call)
                raise
        if call.error:
            raise call.error

    def _stop_lingering(self, call: Submission) -> None:
        call.linger, call.due_count = None, call.count
        self.advance(call)

    def _expire(self, call: Submission) -> None:
        self._writer.report_failures()
        self.queue.end(call, timed_out(call.timeout, self._node.url))

    @property
    def _node(self) -> Node:
        return self.queue.link.node if self.queue.link else self._failover.nodes[0]
