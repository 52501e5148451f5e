"""Finds out which entries of the queue are final, have expired, or were rejected. The watcher never resends. If the
node has lost a message, the watcher raises an error, which ends the link. The next link then resends the whole
queue."""

import time
from collections.abc import Collection, Iterable, Sequence
from itertools import accumulate, takewhile

from .._errors import Error, RefusedError, busy, rejection
from .._messages import MAX_REQUEST_MESSAGES
from .entry import QueueEntry
from .link import Anchor, Link
from .lookups import Lookups, States, is_rejected
from .queue import Queue, is_expired


class Watcher:
    """Its methods raise Error if the link's node fails."""

    def __init__(self, queue: Queue, anchor: Anchor, lookups: Lookups) -> None:
        self._queue, self._anchor, self._lookups = queue, anchor, lookups

    async def sweep(self, link: Link) -> None:
        """Removes final entries from the queue, oldest first. Without a genesis file, the node's watermark settles
        entries without any request. If it does not cover the oldest entry, or if proofs are required, the messages are
        looked up by id."""
        link.checked_at, max_count = time.monotonic(), 1
        while link is self._queue.link and (oldest := next(iter(link.acknowledged), None)):
            if (mark := link.watermark) and not self._anchor.verifier:
                self._queue.settle(
                    entry for entry, ticket in link.acknowledged.items() if mark.dropped < ticket <= mark.ticket
                )
            if oldest not in link.acknowledged:
                return
            await self._look_up(link, _first(link.acknowledged, max_count))
            if oldest in link.acknowledged:
                return
            link.checked_at, max_count = time.monotonic(), MAX_REQUEST_MESSAGES

    async def reconcile(self, link: Link, candidates: Iterable[QueueEntry]) -> bool:
        """Checks entries that may be stored, after a refusal, a rejection or an expiry suggests that they will not
        become final (docs/protocol.md, rule CL13).

        Final messages are settled. Expired messages leave the queue with an unknown outcome. If the node rejects any
        other message, that is recorded as its refusal of the entry. Returns whether any message has left the queue.
        """
        entries = _first([each for each in candidates if each.copies], MAX_REQUEST_MESSAGES)
        ids, pruned = _unsettled_ids(entries), None
        # The height is read before the lookup, so that the lookup covers every block up to it.
        height = await self._anchor.height_of(link)
        await self._advance_anchor(link, height)
        try:
            states = await self._lookups.at_link(link, ids, is_proven=True)
        except RefusedError as error:
            # A node keeps ids for longer than blocks, so it may report messages as final that it can no longer prove.
            if error.status != 410 or not _ids_with(states := await self._lookups.at_link(link, ids), 'final'):
                raise
            pruned = error
        if link is not self._queue.link:
            return False
        self._queue.settle(entries, [] if pruned else _ids_with(states, 'final'))
        kept = set(_ids_with(states, 'unproven') if pruned else _ids_with(states, 'unproven', 'final'))
        entries = [each for each in entries if each in self._queue.entries]
        self._queue.expire(entries, set(ids) - kept, min(height, self._anchor.height), link.node.url)
        entries = [each for each in entries if each in self._queue.entries]
        self._queue.revoke(link, {each: why for each in entries if (why := _rejection_of(link, each, states, pruned))})
        return len(_unsettled_ids(entries)) < len(ids)

    async def _look_up(self, link: Link, entries: Sequence[QueueEntry]) -> None:
        try:
            states = await self._lookups.at_link(link, _unsettled_ids(entries), is_proven=True)
        except RefusedError as error:
            if error.status != 410:
                raise
            await self.reconcile(link, entries)
            return
        await self._retire_final(link, entries, states)
        if any(
            is_rejected(states[key]) or (states[key]['state'] != 'final' and is_expired(each, self._anchor.height))
            for entry in entries
            for key, each in entry.unsettled.items()
        ):
            await self.reconcile(link, entries)
        if not set(_ids_with(states, 'unknown')).isdisjoint(
            _unsettled_ids(each for each in entries if each in link.acknowledged)
        ):
            raise busy(link.node.url, 'has lost messages that it had acknowledged', 'busy')

    async def _retire_final(self, link: Link, entries: Sequence[QueueEntry], states: States) -> None:
        """Settles the final messages. With a genesis file, an entry that a `wait` is waiting for stays in the queue
        until that `wait` has verified the proof itself."""
        final = _ids_with(states, 'final')
        if final and self._anchor.verifier:
            await self._advance_anchor(link, max(states[each]['height'] for each in final))
            entries = [each for each in entries if self._queue.awaited.keys().isdisjoint(each.unsettled.keys())]
        if final and link is self._queue.link:
            self._queue.settle(entries, final)

    async def _advance_anchor(self, link: Link, height: int) -> None:
        if height > self._anchor.height:
            block_id = await self._anchor.id_at(link, height)
            if link is self._queue.link:
                self._anchor.advance(height, block_id)


def _rejection_of(link: Link, entry: QueueEntry, states: States, pruned: Error | None) -> Error | None:
    """The reason why the node will not make this entry final, or None. `pruned` is its 410 error, if it reports
    messages as final but has pruned the blocks that would prove that."""
    if pruned and (final := [each for each in entry.unsettled if states[each]['state'] == 'final']):
        # The node acknowledged these messages as duplicates, so their first copy may be in any earlier block. Resend
        # them with `since` 1.
        # Otherwise a node that has pruned their ids too would sequence them a second time.
        entry.earlier.update((each, 1) for each in final if link.has_pruned and each in entry.listed_duplicates)
        return pruned
    return next((rejection(link.node.url, states[each]) for each in entry.unsettled if is_rejected(states[each])), None)


def _first(entries: Collection[QueueEntry], max_count: int) -> list[QueueEntry]:
    """The leading entries, up to and including the one at which they total `max_count` unsettled messages."""
    counts = accumulate((len(each.unsettled) for each in entries), initial=0)
    return [entry for entry, _ in zip(entries, takewhile(max_count.__gt__, counts), strict=False)]


def _unsettled_ids(entries: Iterable[QueueEntry]) -> list[str]:
    return list({**entry.unsettled for entry in entries})


def _ids_with(states: States, *names: str) -> list[str]:
    return [each for each, state in states.items() if state['state'] in names]
