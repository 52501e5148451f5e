"""Delivers a client's messages in order, although nodes fail (docs/protocol.md, rules O5 and CL13).

- The *queue* holds each call's messages as *entries*, until they are final or have expired.
- A *link* is a connection to one run of one node. The writer posts the queue over it, one request at a time, and the
  watcher asks what is final. After any failure the link ends, and the next one starts at the head of the queue again.
- The *anchor* is the latest final block that the client has seen. A write names it, so that no node sequences a resend
  twice.
- An acknowledgement has a *ticket*, which is a sequence number. A node's *watermark* says up to which ticket it has
  settled all messages.

A message has one of three outcomes: final; never stored, if no request can have stored it; or else unknown. The client
does not guess what has become of an unknown message. It stops the namespace until the message is final, has expired,
or is accepted.

Callers only add entries and wait. Their timeouts cancel no request, so recovery goes on without them.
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
from .._messages import MAX_REQUEST_BYTES, to_json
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

# An old anchor is safe, but a pruning node may refuse a resend that names it. Every node keeps far more than this.
_FRESH_SECONDS = 10
# The longest pause between two sweeps, and the pause before another handshake while nobody waits.
_BACKGROUND_SECONDS = 1
# A review visits every entry that is due, so a long backlog is reviewed less often.
_REVIEW_SECONDS_PER_ENTRY = 0.0004
_MAY_MISS_REPEATS = (
    'may lack the latest blocks, so it cannot tell whether an unsigned message is a repeat; '
    'use another node, or set repeats_are_retries'
)


class Writer:
    """Its two tasks belong to one event loop, and end when the queue is empty."""

    def __init__(self, failover: Failover, queue: Queue, anchor: Anchor, lookups: Lookups) -> None:
        self._failover, self._queue, self._anchor, self._lookups = failover, queue, anchor, lookups
        self._watcher = Watcher(queue, anchor, lookups)
        self._refusals = Refusals(failover, queue)
        self._writing: asyncio.Task[None] | None = None
        self._watching: asyncio.Task[None] | None = None
        self._bell: asyncio.Future[None] | None = None
        self._suspended: Link | None = None
        """The last link, if it has ended only because its node may lack blocks."""
        self._review_at = math.inf
        self._turn = asyncio.Lock()
        # A handshake holds up the writes, so a frozen node is tried less often while they work.
        self._shunned_until: dict[Node, float] = {}

    def wake(self) -> None:
        if self._writing is None and self._queue.entries:
            self._review_at, self._writing = time.monotonic() + POLL_SECONDS, self._start(self._write_all())
        elif self._bell and not self._bell.done():
            self._bell.set_result(None)

    def report_failures(self) -> None:
        self._failover.report(list(self._refusals.failures.values()))

    async def stop(self) -> None:
        tasks = [each for each in (self._writing, self._watching) if each]
        self._writing = self._watching = self._queue.link = None
        self._refusals.failures.clear()
        await stop(tasks)

    def _start(self, work: Work[None]) -> asyncio.Task[None]:
        # Not by the loop's factory, which may start it eagerly, before other calls of this turn can join.
        task = asyncio.Task(work)
        task.add_done_callback(self._on_done)
        # A loop that is closed by hand leaves it pending. The next loop continues the queue.
        task._log_destroy_pending = False  # type: ignore[attr-defined]
        return task

    def _on_done(self, task: asyncio.Task[None]) -> None:
        """A task that ends by itself has already given up its place."""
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
            if link and link.held and self._watching is None:
                self._watching = self._start(self._watch())
            if time.monotonic() >= self._review_at:
                interval = _REVIEW_SECONDS_PER_ENTRY * len(link.due if link else queue.entries)
                self._review_at = time.monotonic() + min(max(POLL_SECONDS, interval), STALL_SECONDS)
                await self._review()
            elif link is None:
                nodes = [each for each in self._failover.nodes if self._may_try(each)]
                await (self._move(nodes[:1]) if nodes else self._pause())
            elif not link.held and link.has_unproven_rejection:
                self._leave(link)
            elif time.monotonic() > link.checked_at + _FRESH_SECONDS:
                # A link holds entries for so long without a sweep only if the event loop has not been running.
                queue.link = link if link.held else None
                await self._sweep(link)
            elif link.has_old_anchor and not all(each.copies for each in link.due):
                await self._renew(link)
            elif request := queue.next_request(link):
                await self._write(link, request)
            elif not link.is_at_tip and any(map(queue.needs_verdict, link.due)):
                self._suspended = link
                self._end(link, BusyError(f'{link.node.url} {_MAY_MISS_REPEATS}', code='behind', node=link.node.url))
            else:
                await self._pause()
        self._writing = None

    async def _pause(self) -> None:
        loop = asyncio.get_running_loop()
        self._bell = loop.create_future()
        timer = loop.call_later(min(POLL_SECONDS, self._review_at - time.monotonic()), self.wake)
        try:
            await self._bell
        finally:
            timer.cancel()

    async def _watch(self) -> None:
        while (link := self._queue.link) and link.held:
            await asyncio.sleep(min(max(POLL_SECONDS, (time.monotonic() - link.progress_at) / 4), _BACKGROUND_SECONDS))
            await self._sweep(link)
            self.wake()
        self._watching = None

    async def _sweep(self, link: Link) -> None:
        try:
            async with self._turn_at(link):
                await self._watcher.sweep(link)
        except Error as error:
            # A node that is too busy to respond is left only if nothing settles there.
            if not (error.status == 429 or (error.status == 503 and error.code)):
                self._end(link, error)

    def _turn_at(self, link: Link) -> AbstractAsyncContextManager[None]:
        """Behind a round-robin load balancer, a sweep and a write could keep taking each other's turn at the node."""
        return self._turn if link.node.is_balanced() else nullcontext()

    async def _review(self) -> None:
        queue = self._queue
        self._refusals.review()
        if not queue.calls and queue.entries:
            self.report_failures()
        if (link := queue.link) is None:
            return
        if link.held and time.monotonic() > link.progress_at + queue.stall_seconds:
            # The node may be cut off. Behind a load balancer, its own address may lead to another.
            queue.stall_seconds, queue.left[link.identity] = (
                min(2 * queue.stall_seconds, MAX_STALL_SECONDS),
                time.monotonic(),
            )
            await self._move([*(each for each in self._failover.nodes if each is not link.node), link.node])
            link.progress_at = time.monotonic()
        elif better := [each for each in self._refusals.better_nodes(link) if self._may_try(each)]:
            await self._move([each for each in better if time.monotonic() >= self._shunned_until.get(each, 0)])

    def _may_try(self, node: Node) -> bool:
        error, is_awaited = self._refusals.failures.get(node), self._queue.calls or self._queue.awaited
        pause = POLL_SECONDS if is_awaited else _BACKGROUND_SECONDS
        return error is None or time.monotonic() >= retry_time_of(error, pause)

    async def _move(self, nodes: Sequence[Node]) -> None:
        """Links to the first node whose handshake succeeds. Until then, the present link stays."""
        for node in nodes:
            started_at = time.monotonic()
            try:
                link = await self._handshake(node)
            except Error as error:
                self._note_failure(node, error)
                if error.code == 'unreachable' and time.monotonic() - started_at > _BACKGROUND_SECONDS:
                    self._shunned_until[node] = time.monotonic() + STALL_SECONDS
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
        """Behind a load balancer, it looks for a node that has the anchor, and that the client has not just left."""
        links: list[Link] = []
        failures: list[Error] = []
        for _ in range(BALANCER_TRIES):
            try:
                links.append(await self._anchor.handshake(node))
            except (BusyError, VerificationError) as error:
                if error.status or error._is_permanent:
                    raise
                failures.append(error)
            if (links and links[-1].identity not in self._queue.left) or not node.may_be_balanced():
                break
        if not links:
            raise failures[-1]
        # A later handshake may have moved the anchor.
        current = [each for each in links if each.tip_height >= self._anchor.height] or links[-1:]
        return min(current, key=lambda each: self._queue.left.get(each.identity, -math.inf))

    async def _renew(self, link: Link) -> None:
        """A message keeps the age of the anchor at its first write, and a pruning node refuses one that looks old."""
        link.has_old_anchor = False
        try:
            link.is_at_tip = (await self._anchor.handshake(link.node, link.identity)).is_at_tip
        except Error as error:
            self._end(link, error)

    def _leave(self, link: Link) -> None:
        self._queue.link, self._queue.left[link.identity] = None, time.monotonic()
        self._failover.demote(link.node)

    def _end(self, link: Link, error: Error) -> None:
        if link is not self._queue.link:
            return
        # The same address gets another link at once if its node has restarted or needs a newer anchor, or if it has
        # other nodes. Without progress that is limited, or a faulty node could keep the others from getting a turn.
        left, url = self._queue.left, link.node.url
        is_outdated = (error.code == 'other-node' or error._min_since) and url not in left
        if is_outdated or self._queue.may_try_sibling(link, error):
            self._queue.link = None
            left.update(dict.fromkeys([link.identity, url] if is_outdated else [link.identity], time.monotonic()))
        else:
            self._leave(link)
            self._note_failure(link.node, error)

    def _note_failure(self, node: Node, error: Error) -> None:
        # A client of one unknown node does not wait for it to find a network.
        is_unknown = (
            len(self._failover.nodes) == 1 and not self._anchor.verifier and self._queue.progress_at == -math.inf
        )
        if is_unknown and error.code == 'no-validator' and not error._is_recovering:
            error._is_permanent = True
        self._failover.note_failure(node, error)
        self._failover.demote(node)
        self._refusals.failures[node], self._review_at = error, -math.inf

    async def _write(self, link: Link, entries: list[QueueEntry]) -> None:
        if not all(map(self._is_intact, entries)):
            return
        for entry in entries:
            entry.since = entry.since if entry.copies else self._anchor.height + 1
            self._queue.add_copies(entry, 1)
        query = {
            'since': min(each.lowest_since for each in entries),
            **({'group': 'true'} if entries[0].is_group else {}),
        }
        messages = [*entry.messages for entry in entries]
        request = Request('messages', query, list(map(to_json, messages)), link.identity, is_urgent=True)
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
        """Counts each repeat as a copy: a proxy's, which the node marks, and the client's own after another node's
        refusal, because a proxy may have tried the named node first."""
        statuses: list[int] = []
        request, repeat_count = replace(request, statuses=statuses, id=next(link.request_ids)), 0
        try:
            async with self._turn_at(link):
                response = await self._failover.respond(link.node, request)
            repeat_count = int('diseq-repeated' in response.headers)
            return response
        finally:
            repeat_count += sum(each != 401 for each in statuses[:-1])
            for entry in entries if repeat_count else ():
                self._queue.add_copies(entry, repeat_count)

    def _is_intact(self, entry: QueueEntry) -> bool:
        """A client without a genesis file can check signatures only once a node has named its chain."""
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
            # A refused message may be final or expired, and then the node may take the rest.
            is_lasting = error._min_since or isinstance(error, RefusedError) or error.code == 'over-quota'
            if is_lasting and any(each.copies for each in entries) and await self._watcher.reconcile(link, link.due):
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
            self._anchor.note(link, response)
        for entry in filter(self._queue.entries.__contains__, entries):
            call = entry.call
            if entry.refusals:
                self._failover.report(list(entry.refusals.values()))
            self._queue.acknowledge(link, entry, ticket)
            if call:
                entry.listed = {entry.messages[at].id for at in marks[entry]} if marks else ()
                self._tell(call, entry, marks.get(entry, []) if entry.copies == 1 else [], repeats.get(entry, []))
        # The callers that were just woken get to join the next request.
        await asyncio.sleep(0)

    def _tell(self, call: Submission, entry: QueueEntry, marks: list[int], repeats: list[int]) -> None:
        # A repeat within the entry has the id of a message that was stored.
        foreign = [entry.messages[at].id for at in repeats if entry.start + at not in call.duplicates]
        call.duplicates.update(entry.start + at for at in repeats)
        call.may_have_stored_repeat |= bool(repeats) and entry.copies > 1
        call.acknowledge(len(entry.messages), {*marks, *repeats}, int(entry.lowest_since))
        if foreign or not entry.open:
            self._queue.settle([entry], foreign)
        if call.is_done:
            self._queue.end(call)
        else:
            call.wake()

    async def _repeats_of(
        self, link: Link, marks: dict[QueueEntry, list[int]], min_height: float
    ) -> dict[QueueEntry, list[int]]:
        """Which of the messages that an acknowledgement lists as duplicates fail their calls."""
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
