"""A link is one run of one node. The client links only to nodes that have its anchor, the latest final block that it
has heard of, so that it notices a rollback and can say how old each message is (docs/protocol.md, CL4 and CL8)."""

import hashlib
import itertools
import re
import secrets
import time
from collections import OrderedDict
from typing import Any, NamedTuple

from .._errors import DeniedError, RefusedError, VerificationError, busy, checking
from .._messages import MAX_REQUEST_BYTES
from .._proofs.positions import Verifier
from .._transport.failover import Failover
from .._transport.node import Node, Request, identity_of
from .._verifier.refusals import demand
from .._verifier.responses import Response, is_not_there
from .._verifier.strict_json import base64_of, list_of
from .entry import QueueEntry


class Watermark(NamedTuple):
    """As of this block, the messages of all tickets above `dropped` and up to `ticket` are final."""

    ticket: int
    height: int
    block_id: str
    dropped: int


class Link:
    watermark: Watermark | None = None
    max_bytes: float = MAX_REQUEST_BYTES
    """Of a request. A refusal that names no message halves it."""
    is_at_tip = True
    """The node knew that it had the latest blocks. Any other may take a repeat for a new message."""
    has_old_anchor = False
    """The node was not at the tip, and may have caught up since its handshake."""
    has_unproven_rejection = False
    """With a genesis file: set after an unproven rejection, so that the next call goes to another node."""
    has_pruned = False
    """The node says that it lacks the first blocks."""

    def __init__(self, node: Node, identity: str | None, tip_height: int) -> None:
        self.node, self.identity, self.tip_height = node, identity, tip_height
        self.due: OrderedDict[QueueEntry, None] = OrderedDict()
        """The entries that the node has yet to acknowledge, in order."""
        self.held: OrderedDict[QueueEntry, float] = OrderedDict()
        """The others, with their tickets. The ticket is infinite if the node has given none."""
        self.started_at = self.progress_at = self.checked_at = time.monotonic()
        self.request_ids = map(f'{secrets.token_hex(8)}/{{}}'.format, itertools.count(1))
        """They name its writes, so that the node can tell if a proxy repeats one."""


class Anchor:
    height = 0
    _id: str | None = None

    def __init__(self, failover: Failover, verifier: Verifier | None) -> None:
        self._failover, self.verifier = failover, verifier

    def advance(self, height: int, block_id: str | None) -> None:
        """To a block of the current link's node. With a genesis file, it must be verified."""
        if height > self.height or (height == self.height and self._id is None):
            self.height, self._id = height, block_id

    def note(self, link: Link, response: Response) -> None:
        """Takes the watermark of a response of the current link's node."""
        text = response.headers.get('diseq-settled', '')
        if match := re.fullmatch('([0-9]{1,15})/([0-9]{1,15})/([0-9a-f]{64})/([0-9]{1,15})', text):
            link.watermark = Watermark(int(match[1]), int(match[2]), match[3], int(match[4]))
            if self.verifier is None:
                self.advance(link.watermark.height, link.watermark.block_id)

    async def handshake(self, node: Node, identity: str | None = None) -> Link:
        """Raises Error unless the node has the anchor. Its tip becomes the next one."""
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
        if self.verifier and 'diseq-settled' not in response.headers:
            await self._require_read_right(link)
        return link

    async def height_of(self, link: Link) -> int:
        return _tip_of(link.node, await self._ask(link, 'status', {}))[0]

    async def id_at(self, link: Link, height: int) -> str:
        """Of the node's block. It is verified if the client has the genesis file."""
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

    async def _require_read_right(self, link: Link) -> None:
        """The proofs of release 0.9.0 contain the messages. A node that gives none must get no message, because any
        node can claim to be of that release (CL11)."""
        node, request = link.node, Request('account', node_id=link.identity, is_urgent=True)
        response = await self._failover.respond(node, request)
        # A proxy may hide the account. The proofs then show whether the node serves them.
        if response.status not in (401, 403, 404) and node.body_of(request, response).get('read') == 'none':
            why = 'proves messages only to accounts that may read them'
            remedy = 'upgrade it to 0.10.0, or give the account "read: own"'
            denial = DeniedError(f'{node.url} {why}: {remedy}', code='forbidden', node=node.url, status=403)
            denial._is_permanent = True
            raise denial

    async def _ask(self, link: Link, path: str, query: dict[str, int]) -> dict[str, Any]:
        request = Request(path, query, node_id=link.identity, is_urgent=True)
        response = await self._failover.respond(link.node, request)
        if response.status == 404 and is_not_there(response.body):
            raise link.node.bad_reply('lacks a block that it reports as final')
        return link.node.body_of(request, response)


def _tip_of(node: Node, status: dict[str, Any]) -> tuple[int, str | None]:
    """Raises Error."""
    height, block_id = status.get('finalHeight'), status.get('finalBlockId')
    if not (isinstance(height, int) and 0 <= height < 2**53):
        raise node.bad_reply()
    return height, block_id if isinstance(block_id, str) else None
