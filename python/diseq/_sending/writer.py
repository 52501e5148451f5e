"""Delivers a client's messages in order, even if nodes fail (docs/protocol.md, rules O5 and CL13).

The model: the client keeps each message until it is final, and resends whatever a node may have lost. For example, node
A acknowledges m1 and m2, and crashes when only m1 is final. The program then sends m3. The writer connects to node B,
and posts m2 again before m3, so the order holds. If A's copy of m2 survives too, the chain includes m2 only once.

- The *queue* holds the messages of each call as *entries*. A message is *settled*, and leaves the queue, once it needs
  no more resends, usually because it is final.
- A *link* is a connection to one run of one node, from its start to its next restart. The *writer* posts the queue over
  the link, one request at a time. The *watcher* asks the node which messages are final; one such check is a *sweep*.
  Any failure ends the link, and the next link starts at the head of the queue again.
- The *anchor* is the latest final block that the client has seen. The block after the anchor at a message's first write
  is the message's `since`: no earlier block can contain that write. Every resend states it, so that a node which has
  pruned those blocks refuses the resend instead of sequencing the message twice.
- A node numbers its acknowledgements with *tickets*. Its *watermark* is the ticket up to which none of its messages is
  pending any more.
- A *refusal* is a node's error response to a write. A *rejection* is its later report that a message which it has
  acknowledged cannot become final. A periodic *review* fails the calls that no node can serve.
- A *repeat* is a message that the program has sent before, in contrast to the client's own resend.

A message has one of three outcomes: *final*; *never stored*, if no request can have stored it; or else *unknown*. The
client does not guess what has become of an unknown message. It fails later calls in that namespace until the message is
final, has expired, or is accepted by a node.

Callers only add entries and wait. A caller's timeout cancels no request, so recovery continues without the caller.
"""

import asyncio
import logging
import math
import re
import time
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import replace
from typing import Any

from .._errors import BusyError, Error, RefusedError, VerificationError, aborted
from .._messages import MAX_REQUEST_BYTES, request_body_of
from .._runtime.background import log
from .._runtime.tasks import Work
from .._transport.failover import MAX_STALL_SECONDS, POLL_SECONDS, STALL_SECONDS, Failover, is_invalid, retry_time_of
from .._transport.node import BALANCER_TRIES, Node, Request
from .._verifier.responses import Response
from .._verifier.tasks import stop
from .entry import QueueEntry
from .link import Anchor, Link
from .lookups import Lookups
from .queue import Queue
from .refusals import Refusals
from .submission import Submission
from .watcher import Watcher

# A link that has had no sweep for this long is swept or replaced, which renews the anchor. An old anchor is safe, but a
# pruning node may refuse a resend whose `since` is old. Every node keeps blocks for far longer than this.
_FRESH_SECONDS = 10
# The longest pause between two sweeps. While no caller is waiting, also the pause before a failed node is retried.
_BACKGROUND_SECONDS = 1
# A review visits every unacknowledged entry, so the interval between reviews grows with the backlog.
_REVIEW_SECONDS_PER_ENTRY = 0.0004
_MAY_MISS_REPEATS = (
    'may lack the latest blocks, so it cannot tell whether an unsigned message is a repeat; '
    'use another node, or set repeats_are_retries'
)


class Writer:
    """Runs two tasks on one event loop: one posts entries, and one sweeps. Both end when the queue is empty."""

    def __init__(self, failover: Failover, queue: Queue, anchor: Anchor, lookups: Lookups) -> None:
        self._failover, self._queue, self._anchor, self._lookups = failover, queue, anchor, lookups
        self._watcher = Watcher(queue, anchor, lookups)
        self._refusals = Refusals(failover, queue)
        self._writing: asyncio.Task[None] | None = None
        self._watching: asyncio.Task[None] | None = None
        self._wakeup: asyncio.Future[None] | None = None
        self._suspended: Link | None = None
        """The previous link, if it ended only because its node may lack the latest blocks. If the next link leads to
        the same run of that node, the entries that it has acknowledged need no resend."""
        self._review_at = math.inf
        self._balancer_lock = asyncio.Lock()
        # A handshake delays the writes on the working link, so a node whose handshake has hung is avoided for a while.
        self._avoided_until: dict[Node, float] = {}

    def wake(self) -> None:
        if self._writing is None and self._queue.entries:
            self._review_at, self._writing = time.monotonic() + POLL_SECONDS, self._start(self._write_all())
        elif self._wakeup and not self._wakeup.done():
            self._wakeup.set_result(None)

    def report_failures(self) -> None:
        self._failover.report(list(self._refusals.failures.values()))

    async def stop(self) -> None:
        tasks = [each for each in (self._writing, self._watching) if each]
        self._writing = self._watching = self._queue.link = None
        self._refusals.failures.clear()
        await stop(tasks)

    def _start(self, work: Work[None]) -> asyncio.Task[None]:
        # `create_task` could start the task eagerly, before concurrent calls have queued their messages for the same
        # request.
        task = asyncio.Task(work)
        task.add_done_callback(self._on_done)
        # A plain `loop.close()` leaves the task pending. That needs no warning: the next loop continues the queue.
        task._log_destroy_pending = False  # type: ignore[attr-defined]
        return task

    def _on_done(self, task: asyncio.Task[None]) -> None:
        """Fails the waiting calls if a task has crashed or was cancelled. A task that ends normally clears its own
        field first, and so is ignored here."""
        error = aborted() if task.cancelled() else task.exception()
        if task in (self._writing, self._watching):
            self._writing, self._watching = (None if each is task else each for each in (self._writing, self._watching))
            if not self._queue.calls and not task.cancelled():
                log(logging.ERROR, f'resending is suspended until the next call: {error!r}')
            for call in list(self._queue.calls):
                self._queue.end(call, error if isinstance(error, Exception) else aborted())

    async def _write_all(self) -> None:
        queue = self._queue
        while queue.entries:
            link = queue.link
            if link and link.acknowledged and self._watching is None:
                self._watching = self._start(self._watch())
            if time.monotonic() >= self._review_at:
                interval = _REVIEW_SECONDS_PER_ENTRY * len(link.unacknowledged if link else queue.entries)
                self._review_at = time.monotonic() + min(max(POLL_SECONDS, interval), STALL_SECONDS)
                await self._review()
            elif link is None:
                nodes = [each for each in self._failover.nodes if self._may_try(each)]
                await (self._move(nodes[:1]) if nodes else self._pause())
            elif not link.acknowledged and link.has_unproven_rejection:
                self._leave(link)
            elif time.monotonic() > link.checked_at + _FRESH_SECONDS:
                # The link is idle, or the event loop was paused. An idle link is dropped, so that a new handshake
                # renews the anchor.
                queue.link = link if link.acknowledged else None
                await self._sweep(link)
            elif link.has_old_anchor and not all(each.copies for each in link.unacknowledged):
                await self._renew(link)
            elif request := queue.next_request(link):
                await self._write(link, request)
            elif not link.is_at_tip and any(map(queue.needs_repeat_check, link.unacknowledged)):
                self._suspended = link
                self._end(link, BusyError(f'{link.node.url} {_MAY_MISS_REPEATS}', code='behind', node=link.node.url))
            else:
                await self._pause()
        self._writing = None

    async def _pause(self) -> None:
        loop = asyncio.get_running_loop()
        self._wakeup = loop.create_future()
        timer = loop.call_later(min(POLL_SECONDS, self._review_at - time.monotonic()), self.wake)
        try:
            await self._wakeup
        finally:
            timer.cancel()

    async def _watch(self) -> None:
        while (link := self._queue.link) and link.acknowledged:
            await asyncio.sleep(min(max(POLL_SECONDS, (time.monotonic() - link.progress_at) / 4), _BACKGROUND_SECONDS))
            await self._sweep(link)
            self.wake()
        self._watching = None

    async def _sweep(self, link: Link) -> None:
        try:
            async with self._lock_if_balanced(link):
                await self._watcher.sweep(link)
        except Error as error:
            # An overloaded node keeps its link. `_review` still moves to another node if no message becomes final.
            if not (error.status == 429 or (error.status == 503 and error.code)):
                self._end(link, error)

    def _lock_if_balanced(self, link: Link) -> AbstractAsyncContextManager[None]:
        """Serializes sweeps and writes behind a load balancer. If they ran concurrently, round-robin routing could keep
        sending each of them to the wrong node."""
        return self._balancer_lock if link.node.is_balanced() else nullcontext()

    async def _review(self) -> None:
        """Fails the calls that no node can serve, and moves to another node if the current one has stalled or refuses
        an entry."""
        queue = self._queue
        self._refusals.review()
        if not queue.calls and queue.entries:
            self.report_failures()
        if (link := queue.link) is None:
            return
        if link.acknowledged and time.monotonic() > link.progress_at + queue.stall_seconds:
            # The node may be partitioned from the network, so try the others. Its own address comes last, because a
            # load balancer there may lead to another node.
            queue.stall_seconds, queue.left_at[link.identity] = (
                min(2 * queue.stall_seconds, MAX_STALL_SECONDS),
                time.monotonic(),
            )
            await self._move([*(each for each in self._failover.nodes if each is not link.node), link.node])
            link.progress_at = time.monotonic()
        elif better := [each for each in self._refusals.better_nodes(link) if self._may_try(each)]:
            await self._move([each for each in better if time.monotonic() >= self._avoided_until.get(each, 0)])

    def _may_try(self, node: Node) -> bool:
        error, is_awaited = self._refusals.failures.get(node), self._queue.calls or self._queue.awaited
        pause = POLL_SECONDS if is_awaited else _BACKGROUND_SECONDS
        return error is None or time.monotonic() >= retry_time_of(error, pause)

    async def _move(self, nodes: Sequence[Node]) -> None:
        """Starts a link to the first of these nodes whose handshake succeeds. If none does, the current link stays."""
        for node in nodes:
            started_at = time.monotonic()
            try:
                link = await self._handshake(node)
            except Error as error:
                self._note_failure(node, error)
                if error.code == 'unreachable' and time.monotonic() - started_at > _BACKGROUND_SECONDS:
                    self._avoided_until[node] = time.monotonic() + STALL_SECONDS
                continue
            if (old := self._queue.link) is None or (old.node, old.identity) != (node, link.identity):
                if old:
                    self._failover.demote(old.node)
                earlier, self._suspended = self._suspended, None
                is_same = earlier and earlier.identity and (earlier.node, earlier.identity) == (node, link.identity)
                self._queue.start(link, earlier if is_same else None)
                self._failover.prefer(node)
                self._refusals.failures.pop(node, None)
                self.report_failures()
                return

    async def _handshake(self, node: Node) -> Link:
        """Returns a new link to this address. Behind a load balancer, it repeats the handshake to find a node that has
        the anchor block and that the client has not just left."""
        links: list[Link] = []
        failures: list[Error] = []
        for _ in range(BALANCER_TRIES):
            try:
                links.append(await self._anchor.handshake(node))
            except (BusyError, VerificationError) as error:
                if error.status or error._is_permanent:
                    raise
                failures.append(error)
            if (links and links[-1].identity not in self._queue.left_at) or not node.may_be_balanced():
                break
        if not links:
            raise failures[-1]
        # A later handshake in the loop may have advanced the anchor beyond the nodes that responded earlier.
        current = [each for each in links if each.tip_height >= self._anchor.height] or links[-1:]
        return min(current, key=lambda each: self._queue.left_at.get(each.identity, -math.inf))

    async def _renew(self, link: Link) -> None:
        """Repeats the handshake to advance the anchor before new messages are written. A message's `since` is fixed at
        its first write, and a pruning node refuses a message whose `since` is too old."""
        link.has_old_anchor = False
        try:
            link.is_at_tip = (await self._anchor.handshake(link.node, link.identity)).is_at_tip
        except Error as error:
            self._end(link, error)

    def _leave(self, link: Link) -> None:
        self._queue.link, self._queue.left_at[link.identity] = None, time.monotonic()
        self._failover.demote(link.node)

    def _end(self, link: Link, error: Error) -> None:
        if link is not self._queue.link:
            return
        # Reconnect to the same address at once if its node has restarted, if it needs a newer anchor, or if a load
        # balancer there has other nodes. These retries are limited until a message becomes final.
        # Otherwise a faulty node could keep the client from ever trying the other addresses.
        left, url = self._queue.left_at, link.node.url
        is_outdated = (error.code == 'other-node' or error._min_since) and url not in left
        if is_outdated or self._queue.may_retry_balancer(link, error):
            self._queue.link = None
            left.update(dict.fromkeys([link.identity, url] if is_outdated else [link.identity], time.monotonic()))
        else:
            self._leave(link)
            self._note_failure(link.node, error)

    def _note_failure(self, node: Node, error: Error) -> None:
        # Fail at once if the only node cannot reach a validator, the client has no genesis file, and no write has ever
        # succeeded. The address is then probably wrong, so waiting would not help.
        is_untested = (
            len(self._failover.nodes) == 1 and not self._anchor.verifier and self._queue.progress_at == -math.inf
        )
        if is_untested and error.code == 'no-validator' and not error._is_recovering:
            error._is_permanent = True
        self._failover.note_failure(node, error)
        self._failover.demote(node)
        self._refusals.failures[node], self._review_at = error, -math.inf

    async def _write(self, link: Link, entries: list[QueueEntry]) -> None:
        if not all(map(self._check_signatures, entries)):
            return
        for entry in entries:
            entry.since = entry.since if entry.copies else self._anchor.height + 1
            self._queue.add_copies(entry, 1)
        query = {
            'since': min(each.lowest_since for each in entries),
            **({'group': 'true'} if entries[0].is_group else {}),
        }
        messages = [*entry.messages for entry in entries]
        request = Request('messages', query, request_body_of(messages), link.identity, is_urgent=True)
        try:
            response = await self._post(link, request, entries)
            body = link.node.body_of(request, response)
        except Error as error:
            for entry in entries if error._is_undelivered else ():
                self._queue.add_copies(entry, -1)
            await self._on_refusal(link, entries, error)
            return
        try:
            if body.get('ids') != [each.id for each in messages]:
                raise link.node.bad_reply('acknowledged other messages than it was sent')
            await self._on_acknowledged(link, entries, response, body)
        except Error as error:
            self._end(link, error)

    async def _post(self, link: Link, request: Request, entries: list[QueueEntry]) -> Response:
        """Posts the request, and adds to `copies` of its entries each extra attempt that may have stored them.

        A proxy may have replayed the request, which the node reports in the header `diseq-repeated`. The client also
        retries if a load balancer reaches the wrong node, and the balancer may have tried the right node before that
        one.
        """
        statuses: list[int] = []
        request, repeat_count = replace(request, statuses=statuses, id=next(link.request_ids)), 0
        try:
            async with self._lock_if_balanced(link):
                response = await self._failover.respond(link.node, request)
            repeat_count = int('diseq-repeated' in response.headers)
            return response
        finally:
            repeat_count += sum(each != 401 for each in statuses[:-1])
            for entry in entries if repeat_count else ():
                self._queue.add_copies(entry, repeat_count)

    def _check_signatures(self, entry: QueueEntry) -> bool:
        """Verifies the signatures that the call could not check at its start, and fails the call if one is invalid.
        Without a genesis file, the client learns the genesis hash that signatures cover only from its first
        response."""
        if (call := entry.call) and call.has_unchecked:
            try:
                call.check(entry.messages)
            except ValueError as error:
                self._queue.end(call, error)
                return False
        return True

    async def _on_refusal(self, link: Link, entries: list[QueueEntry], error: Error) -> None:
        self._review_at = -math.inf
        if link is not self._queue.link:
            return
        link.has_unproven_rejection |= self._anchor.verifier is not None and is_invalid(error)
        try:
            # If an earlier write may have stored these messages, the refused one may be final or expired by now. It
            # then leaves the queue, and the node may accept the rest.
            is_lasting = error._min_since or isinstance(error, RefusedError) or error.code == 'over-quota'
            if (
                is_lasting
                and any(each.copies for each in entries)
                and await self._watcher.reconcile(link, link.unacknowledged)
            ):
                return
            if link is self._queue.link:
                self._refusals.note(link, entries, error)
        except Error as failure:
            self._end(link, failure)

    async def _on_acknowledged(self, link: Link, entries: list[QueueEntry], response: Response, body: Any) -> None:
        listed = body.get('duplicates')
        indexes = {each for each in listed if isinstance(each, int)} if isinstance(listed, list) else set()
        marks, start = {}, 0
        for entry in entries if indexes else ():
            marks[entry] = [at for at in range(len(entry.messages)) if start + at in indexes]
            start += len(entry.messages)
        repeats = await self._repeats_of(link, marks, _number_of(response, 'diseq-min-height', 0))
        ticket = _number_of(response, 'diseq-ticket', math.inf)
        link.has_old_anchor = not link.is_at_tip
        link.max_bytes = min(1.1 * link.max_bytes, MAX_REQUEST_BYTES)
        link.has_unproven_rejection |= self._anchor.verifier is not None and any(repeats.values())
        if link is self._queue.link:
            self._anchor.note_watermark(link, response)
        for entry in filter(self._queue.entries.__contains__, entries):
            call = entry.call
            if entry.refusals:
                self._failover.report(list(entry.refusals.values()))
            self._queue.acknowledge(link, entry, ticket)
            if call:
                entry.listed_duplicates = {entry.messages[at].id for at in marks[entry]} if marks else ()
                self._acknowledge_call(
                    call, entry, marks.get(entry, []) if entry.copies == 1 else [], repeats.get(entry, [])
                )
        # Yield, so that the callers which were just woken can add their next messages to the next request.
        await asyncio.sleep(0)

    def _acknowledge_call(self, call: Submission, entry: QueueEntry, marks: list[int], repeats: list[int]) -> None:
        """Passes an acknowledgement on to the entry's call.

        `marks` and `repeats` are offsets in the entry: of the messages whose result gets `is_duplicate`, and of those
        that fail the call with DuplicateError.
        """
        # A message that occurs twice in this entry shares its id with its first occurrence, which must stay in the
        # queue. Only repeats of other calls' messages are removed.
        foreign = [entry.messages[at].id for at in repeats if entry.start + at not in call.duplicates]
        call.duplicates.update(entry.start + at for at in repeats)
        call.may_have_stored_repeat |= bool(repeats) and entry.copies > 1
        call.acknowledge(len(entry.messages), {*marks, *repeats}, int(entry.lowest_since))
        if foreign or not entry.unsettled:
            self._queue.settle([entry], foreign)
        if call.is_done:
            self._queue.end(call)
        else:
            call.wake()

    async def _repeats_of(
        self, link: Link, marks: dict[QueueEntry, list[int]], min_height: float
    ) -> dict[QueueEntry, list[int]]:
        """Of the messages that an acknowledgement lists as duplicates (`marks`), returns those that the program has
        really sent before. The others are only the client's own resends or retries."""
        bounds = {
            (entry, at): self._queue.duplicates.bound_of(entry, entry.messages[at], is_listed=True)
            for entry, offsets in marks.items()
            for at in (offsets if entry.call else ())
        }
        ids = {entry.messages[at].id for (entry, at), bound in bounds.items() if min_height < bound < math.inf}
        states = await self._lookups.at_link(link, list(ids))
        repeats: dict[QueueEntry, list[int]] = {}
        for (entry, at), bound in bounds.items():
            state = states.get(entry.messages[at].id, {})
            if bound == math.inf or (state.get('state') == 'final' and state['height'] < bound):
                repeats.setdefault(entry, []).append(at)
        return repeats


def _number_of(response: Response, header: str, default: float) -> float:
    text = response.headers.get(header, '')
    return int(text) if re.fullmatch('[0-9]{1,15}', text) else default
