"""Links, and the handshake that starts one. A link is a connection to one run of one node, and ends if that restarts.

The client links only to a node that has its anchor, which is the latest final block that the client has seen. This lets
it detect a rollback of the chain, and tell nodes how old each resent message is (docs/protocol.md, rules CL4 and CL8).
"""

import hashlib
import itertools
import re
import secrets
import time
from collections import OrderedDict
from typing import Any, NamedTuple

from .._errors import RefusedError, VerificationError, busy, checking
from .._messages import MAX_REQUEST_BYTES
from .._proofs.positions import Verifier
from .._transport.failover import Failover
from .._transport.node import Node, Request, identity_of
from .._verifier.refusals import demand
from .._verifier.responses import Response, is_not_there
from .._verifier.strict_json import base64_of, list_of
from .entry import QueueEntry


class Watermark(NamedTuple):
    """A node's report on its acknowledgements, which it numbers with tickets. As of block `height`, all messages with a
    ticket above `dropped` and up to `ticket` are final."""

    ticket: int
    height: int
    block_id: str
    dropped: int


class Link:
    watermark: Watermark | None = None
    max_bytes: float = MAX_REQUEST_BYTES
    """The size limit for the next write. It is halved after a refusal that names no message, to isolate the culprit."""
    is_at_tip = True
    """Whether the node reported at the handshake that it has the latest blocks. A node that lags may accept a repeat as
    a new message."""
    has_old_anchor = False
    """Set after a write to a node that was lagging at its handshake. The node may have caught up since, so the
    handshake is repeated before new messages are written."""
    has_unproven_rejection = False
    """Set if the client has a genesis file, and the node has failed a call without giving a proof. The node may be
    faulty, so the next call goes to another one."""
    has_pruned = False
    """Whether the node reports that it no longer has the oldest blocks."""

    def __init__(self, node: Node, identity: str | None, tip_height: int) -> None:
        self.node, self.identity, self.tip_height = node, identity, tip_height
        self.unacknowledged: OrderedDict[QueueEntry, None] = OrderedDict()
        """The entries that the node has yet to acknowledge, in order."""
        self.acknowledged: OrderedDict[QueueEntry, float] = OrderedDict()
        """The unsettled entries that the node has acknowledged, each with its ticket. The ticket is infinite if the
        response had none."""
        self.started_at = self.progress_at = self.checked_at = time.monotonic()
        self.request_ids = map(f'{secrets.token_hex(8)}/{{}}'.format, itertools.count(1))
        """Unique ids for this link's writes, by which the node can detect that a proxy has replayed one."""


class Anchor:
    """The latest final block that the client has seen. It only moves forward."""

    height = 0
    _id: str | None = None

    def __init__(self, failover: Failover, verifier: Verifier | None) -> None:
        self._failover, self.verifier = failover, verifier

    def advance(self, height: int, block_id: str | None) -> None:
        """Moves the anchor to a later block, which must come from the current link's node. With a genesis file, the
        caller must have verified the block."""
        if height > self.height or (height == self.height and self._id is None):
            self.height, self._id = height, block_id

    def note_watermark(self, link: Link, response: Response) -> None:
        """Stores the watermark from a response of the current link's node. Without a genesis file, the client trusts
        the node, so the watermark's block also advances the anchor."""
        text = response.headers.get('diseq-settled', '')
        if match := re.fullmatch('([0-9]{1,15})/([0-9]{1,15})/([0-9a-f]{64})/([0-9]{1,15})', text):
            link.watermark = Watermark(int(match[1]), int(match[2]), match[3], int(match[4]))
            if self.verifier is None:
                self.advance(link.watermark.height, link.watermark.block_id)

    async def handshake(self, node: Node, identity: str | None = None) -> Link:
        """Returns a new link, and advances the anchor to the node's latest block. Raises Error if the node lacks the
        current anchor block."""
        request = Request('status', node_id=identity, is_urgent=True)
        response = await self._failover.respond(node, request)
        status = node.body_of(request, response)
        height, block_id = _tip_of(node, status)
        link = Link(node, identity_of(response), height)
        link.is_at_tip = status.get('isAtTip', status.get('isReady')) is not False
        link.has_pruned = status.get('firstHeight', 1) != 1
        if height >= self.height > 0 and self._id is not None and (height, block_id) != (self.height, self._id):
            await self._require_anchor(link)
        if self.verifier and height > self.height:
            block_id = await self.id_at(link, height)
        if height < self.height:
            why = f'lacks final block {self.height}: it lags, or the chain was rolled back'
            raise busy(node.url, why, 'behind')
        self.advance(height, block_id)
        return link

    async def height_of(self, link: Link) -> int:
        return _tip_of(link.node, await self._ask(link, 'status', {}))[0]

    async def id_at(self, link: Link, height: int) -> str:
        """The id of the node's block at this height. With a genesis file, a block above the anchor is verified to be
        final."""
        is_new = height > self.height
        proof = await self._ask(link, 'headers', {'from': height, 'limit': 1})
        with checking(link.node.url):
            headers = list_of(proof.get('headers'), 1)
            demand(headers, 'malformed', 'no headers')
            if self.verifier and is_new:
                header = await self.verifier.final_header(link.node, headers[0], proof.get('finalization'))
                demand(header['height'] == height, 'other-height')
            return hashlib.sha256(base64_of(headers[0])).hexdigest()

    async def _require_anchor(self, link: Link) -> None:
        height, block_id, url = self.height, self._id, link.node.url
        try:
            is_other = await self.id_at(link, height) != block_id
        except RefusedError as error:
            if error.status != 410:
                raise
            return
        if is_other:
            why = f'has another block {height} than this client has seen as final: the chain was rolled back'
            refusal = VerificationError(f'{url} {why}', code='other-chain', node=url)
            refusal._is_permanent = True
            raise refusal

    async def _ask(self, link: Link, path: str, query: dict[str, int]) -> dict[str, Any]:
        request = Request(path, query, node_id=link.identity, is_urgent=True)
        response = await self._failover.respond(link.node, request)
        if response.status == 404 and is_not_there(response.body):
            raise link.node.bad_reply('lacks a block that it reports as final')
        return link.node.body_of(request, response)


def _tip_of(node: Node, status: dict[str, Any]) -> tuple[int, str | None]:
    """The height and id of the latest final block in a node's status. Raises Error if the status is malformed."""
    height, block_id = status.get('finalHeight'), status.get('finalBlockId')
    if not (isinstance(height, int) and 0 <= height < 2**53):
        raise node.bad_reply()
    return height, block_id if isinstance(block_id, str) else None
