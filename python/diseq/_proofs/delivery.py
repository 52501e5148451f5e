"""Decides from proofs alone what has become of a signed message, so that its sender knows whether to send it again, to
sign it again, or neither (protocol N9). src/client/consumer/delivery.ts has the same rules."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Collection, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from functools import partial
from typing import Literal, NamedTuple

from .._errors import BusyError, Error, aborted
from .._items import Item, Progress
from .._messages import Message, Position, encode, require_message
from .._verifier.refusals import Refused
from .._verifier.senders import verify_sender
from .._verifier.subjects import escape_name
from .proofs import SIGNED_LIFE_BLOCKS, Proofs

type Items = AsyncGenerator[Item]

# How many proofs of single messages are requested at a time.
_MAX_LOOKUPS = 16


@dataclass(frozen=True)
class Delivery:
    """What has become of a signed message."""

    state: Literal['final', 'pending', 'never', 'pruned']
    """A `pending` one may still become final, so send it again. Only `never` permits signing its content again.
    `pruned` means that it may be final in a block that no node has any more."""
    id: str
    height: int | None = None
    """Only for `final`, like `index`."""
    index: int | None = None


class _Signed(NamedTuple):
    expires_at: int
    namespace: str
    id: str


def first_valid_block(expires_at: int) -> int:
    """The first block in which a signature with this expiry counts."""
    return max(1, expires_at - SIGNED_LIFE_BLOCKS + 1)


class Search:
    """Reads a consumer until it has shown all of `ids`, or every block up to `last`. So unless `is_pruned`, a message
    that is missing from `found` is in none of those blocks."""

    def __init__(self, ids: Collection[str], last: int) -> None:
        self._ids, self._last = ids, last
        self.found: dict[str, Position] = {}
        self.is_pruned = False

    async def read(self, consume: Callable[[], Items]) -> None:
        try:
            async with aclosing(consume()) as items:
                async for item in items:
                    if self._ends_at(item):
                        return
            raise aborted()
        except Error as error:
            if error.code != 'pruned':
                raise
            self.is_pruned = True

    def _ends_at(self, item: Item) -> bool:
        if isinstance(item, Progress):
            return item.height >= self._last
        if item.id in self._ids:
            self.found[item.id] = Position(item.height, item.index, item.id)
        return len(self.found) == len(self._ids)


async def check_deliveries(
    proofs: Proofs, consume: Callable[..., Items], messages: Sequence[Message]
) -> list[Delivery]:
    signed = [_signed_of(proofs, each) for each in messages]
    found = await _look_up(proofs, [each.id for each in signed])
    # A node may deny that it has a message, so the blocks that could hold the others are read.
    unjudged = sorted(each for each in signed if not _is_in_window(each, found.get(each.id)))
    latest = 0
    if unjudged:
        async with aclosing(consume(unjudged[0].namespace, first='latest', last='latest')) as items:
            latest = max([item.height async for item in items], default=0)
    pruned: set[str] = set()
    while unjudged:
        expires_at, namespace, _ = unjudged[0]
        # Messages whose windows overlap share one search, or a backlog would cost thousands of blocks for each.
        shared = [
            each
            for each in unjudged
            if each.namespace == namespace and first_valid_block(each.expires_at) <= expires_at
        ]
        first, last = first_valid_block(expires_at), min(shared[-1].expires_at, latest)
        ids = {each.id for each in shared}
        search = Search(ids, last)
        if first <= last:
            await search.read(partial(consume, namespace, first=first, last=last))
        if search.is_pruned:
            # The nodes may still have the blocks of a later window.
            ids = {each.id for each in shared if each.expires_at == expires_at}
            pruned |= ids
        found |= search.found
        # The search may have ended at a copy before a later window, which then needs a search of its own.
        ids -= {each.id for each in shared if each.id in search.found and not _is_in_window(each, found[each.id])}
        unjudged = [each for each in unjudged if each.id not in ids]
    return [_delivery_of(each, found.get(each.id), latest, each.id in pruned) for each in signed]


def _signed_of(proofs: Proofs, message: Message) -> _Signed:
    """A message that has changed since it was signed has another id, which no block has. Calling it `never` would
    make the sender sign a second copy of one that may be final."""
    namespace, expires_at = require_message(message).namespace, message.expires_at or 0
    if namespace is None:
        raise ValueError('namespace: only in a namespace can the absence of a message be proven')
    try:
        verify_sender(proofs.trust._genesis, encode(message), expires_at)
    except Refused:
        raise ValueError('message: it is not signed, has changed since, or was signed for another network') from None
    return _Signed(expires_at, escape_name(namespace), message.id)


async def _look_up(proofs: Proofs, ids: list[str]) -> dict[str, Position]:
    """The positions that nodes prove for single messages, which is much cheaper than reading thousands of blocks."""
    found: dict[str, Position] = {}
    for at in range(0, len(ids), _MAX_LOOKUPS):
        lookups = (proofs.of_message(each, None) for each in ids[at : at + _MAX_LOOKUPS])
        for result in await asyncio.gather(*lookups, return_exceptions=True):
            if isinstance(result, tuple):
                found[result[1].id] = result[1]
            # Any other error may be that of one faulty node, and the search of the blocks does not depend on it.
            elif not isinstance(result, Error) or isinstance(result, BusyError) or result.code == 'unreachable':
                raise result
    return found


def _is_in_window(message: _Signed, position: Position | None) -> bool:
    return position is not None and position.height >= first_valid_block(message.expires_at)


def _delivery_of(message: _Signed, position: Position | None, latest: int, is_pruned: bool) -> Delivery:
    if position is not None and _is_in_window(message, position):
        return Delivery('final', message.id, position.height, position.index)
    if latest >= message.expires_at:
        return Delivery('pruned' if is_pruned else 'never', message.id)
    if position is None:
        return Delivery('pending', message.id)
    # Nodes take a resend for a duplicate, so `pending` would stall the sender in silence. `never` has no proof yet.
    raise ValueError(
        f'message {message.id} is final in block {position.height}, but readers ignore its signature, because its '
        f'expires_at was {SIGNED_LIFE_BLOCKS} or more blocks ahead, as after a rollback of the chain; ask again after '
        f'block {message.expires_at}, or sign its content again now and have readers skip repeats'
    )
