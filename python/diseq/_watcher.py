"""Finds out which entries of the queue are settled, and retires them. It never resends: if the node has lost a message,
the link ends, and the next one starts at the head of the queue."""

import math
import time
from collections.abc import Mapping, Sequence
from itertools import accumulate, takewhile

from ._errors import Error, RefusedError, busy, not_sequenced, unconfirmed
from ._link import Anchor, Link
from ._lookups import OPEN_STATES, Lookups, States
from ._messages import MAX_REQUEST_MESSAGES
from ._queue import Queue, QueueEntry


class Watcher:
    """Its methods that take a link raise Error if that node fails."""

    def __init__(self, queue: Queue, anchor: Anchor, lookups: Lookups) -> None:
        self._queue, self._anchor, self._lookups = queue, anchor, lookups

    async def sweep(self, link: Link) -> None:
        """Without a genesis file, the watermark retires entries at no cost. If it does not cover the oldest, or proofs
        are needed, they are looked up by id."""
        link.checked_at, max_count = time.monotonic(), 1
        while link is self._queue.link and (oldest := next(iter(link.held), None)):
            if (mark := link.watermark) and not self._anchor.verifier:
                self._queue.settle(entry for entry, ticket in link.held.items() if mark.dropped < ticket <= mark.ticket)
            if oldest not in link.held:
                return
            counts = accumulate((len(each.open) for each in link.held), initial=0)
            asked = zip(link.held, takewhile(max_count.__gt__, counts), strict=False)
            await self._look_up(link, [entry for entry, _ in asked])
            if oldest in link.held:
                return
            link.checked_at, max_count = time.monotonic(), MAX_REQUEST_MESSAGES

    async def drop_expired(self, link: Link, expires_at: int) -> None:
        """The node has refused a resend with this expiry. So it also knows the fate of all later ones up to its tip."""
        entries = [each for each in link.due if each.call is None and not each.is_group]
        heights = range(expires_at, self._anchor.height + 1)
        ids = [key for entry in entries for key, each in entry.open.items() if (each.expires_at or 0) in heights]
        await self._expire(entries, dict.fromkeys(ids, not_sequenced(link.node.url, {'state': 'expired'})))

    async def retire_final(self, link: Link, entries: Sequence[QueueEntry]) -> States:
        """Returns the states of the entries' messages. With a genesis file, a message retires only with a proof, and an
        awaited one stays until its wait has had that."""
        ids = list({each: None for entry in entries for each in entry.open})
        states = await self._lookups.at_link(link, ids, is_proven=True)
        final = _ids_with(states, 'final')
        if final and self._anchor.verifier:
            await self._reach(link, max(states[each]['height'] for each in final))
            entries = [each for each in entries if self._queue.awaited.keys().isdisjoint(each.open.keys())]
        if final and link is self._queue.link:
            self._queue.settle(entries, final)
        return states

    async def give_up(self, entries: Sequence[QueueEntry], errors: Mapping[str, Error]) -> None:
        """Asks all nodes first: a final message counts as sent, and later ones must not overtake a pending one."""
        self._give_up(entries, errors, await self._lookups.everywhere(list(errors), self._queue.link))

    async def _expire(self, entries: Sequence[QueueEntry], errors: Mapping[str, Error]) -> None:
        """With a genesis file, a message counts as expired only if two nodes with all the blocks that could hold it
        lack it, because the program may then sign it again."""
        if not (self._anchor.verifier and errors):
            await self.give_up(entries, errors)
            return
        histories = await self._lookups.histories(self._anchor.height)
        states, credible = await self._lookups.everywhere(list(errors), self._queue.link), dict(errors)
        for entry in entries:
            for each in filter(errors.__contains__, entry.open):
                since, expires_at = entry.lowest_since, entry.open[each].expires_at or math.inf
                nodes = {node for node, blocks in histories if blocks.start <= since and expires_at < blocks.stop}
                if len(nodes & states[each]['lackedBy']) < self._lookups.witnesses_needed:
                    credible[each] = unconfirmed(errors[each])
        self._give_up(entries, credible, states)

    def _give_up(self, entries: Sequence[QueueEntry], errors: Mapping[str, Error], states: States) -> None:
        height = self._anchor.height
        final = {each for each in _ids_with(states, 'final') if states[each]['height'] <= height}
        if len(final) < len(_ids_with(states, 'final')):
            # The next handshake brings the anchor up to date.
            self._queue.link = None
        self._queue.settle(entries, final)
        expired = {
            key for entry in entries for key, each in entry.open.items() if (each.expires_at or math.inf) <= height
        }
        kept = {*_ids_with(states, 'final', 'unproven'), *(set(_ids_with(states, 'pending')) - expired)}
        self._queue.lose(entries, {each: error for each, error in errors.items() if each not in kept})

    async def _look_up(self, link: Link, entries: Sequence[QueueEntry]) -> None:
        messages = {key: each for entry in entries for key, each in entry.open.items()}
        try:
            states = await self.retire_final(link, entries)
        except RefusedError as error:
            if error.status != 410:
                raise
            await self._settle_unprovable(link, entries, error)
            return
        if _ids_with(states, 'unknown'):
            raise busy(link.node.url, 'has lost messages that it had acknowledged', 'busy')
        failed = {each: state for each, state in states.items() if state['state'] not in ('final', *OPEN_STATES)}
        errors = {each: not_sequenced(link.node.url, state) for each, state in failed.items()}
        doubted: dict[str, Error] = {}
        if failed and self._anchor.verifier:
            # A false verdict would make a program sign the message again. Only an expiry can be checked.
            await self._reach(link, await self._anchor.height_of(link))
            for each, state in failed.items():
                if state['state'] != 'expired':
                    doubted[each] = errors.pop(each)
                elif (messages[each].expires_at or math.inf) > self._anchor.height:
                    doubted[each] = unconfirmed(errors.pop(each))
        if errors:
            await self._expire(entries, errors)
        if doubted:
            self._offer_to_others(link, entries, doubted)

    async def _settle_unprovable(self, link: Link, entries: Sequence[QueueEntry], error: Error) -> None:
        """A node keeps ids for longer than blocks, so it may report messages as final that it can no longer prove. They
        are given up if no node has their blocks. Otherwise they are resent, with the client's own `since` (CL8)."""
        claims = await self._lookups.at_link(link, [each for entry in entries for each in entry.open])
        if not (heights := {each: claims[each]['height'] for each in _ids_with(claims, 'final')}):
            raise error
        first_kept, pruned = await self._lookups.first_kept_height(), set[str]()
        for entry in entries:
            for each in filter(heights.__contains__, entry.open):
                # Only a duplicate can be below the entry's `since`.
                lowest = heights[each] if each in entry.listed else max(heights[each], entry.lowest_since)
                if lowest < first_kept:
                    pruned.add(each)
        link.is_doubted = link.is_doubted or bool(pruned)
        self._queue.lose(entries, dict.fromkeys(pruned, error))
        if kept := heights.keys() - pruned:
            self._offer_to_others(link, entries, dict.fromkeys(kept, error))

    def _offer_to_others(self, link: Link, entries: Sequence[QueueEntry], errors: Mapping[str, Error]) -> None:
        for entry in entries:
            if error := next(filter(None, map(errors.get, entry.open)), None):
                entry.refusals[link.node] = entry.rejections[link.node] = error
                entry.refused_at = error._at
        raise busy(link.node.url, 'has rejected messages that it had acknowledged', 'busy')

    async def _reach(self, link: Link, height: int) -> None:
        if height > self._anchor.height:
            block_id = await self._anchor.id_at(link, height)
            if link is self._queue.link:
                self._anchor.advance(height, block_id)


def _ids_with(states: States, *names: str) -> list[str]:
    return [each for each, state in states.items() if state['state'] in names]
