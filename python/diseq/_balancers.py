"""Gets a request to one node, although a load balancer may have several at its address (docs/protocol.md, rule CL4)."""

from typing import Any

from ._errors import BusyError
from ._failover import Failover
from ._node import Node, Request
from ._verifier.responses import Response

_MAX_BALANCED_NODES = 16


class OtherNodeError(BusyError):
    """The address leads to another node now. It has stored nothing."""

    retry_after = 0
    node_id: str | None = None


async def respond_named(failover: Failover, node: Node, request: Request) -> Response:
    """Any response of the node that the request names, if it names one. Raises Error."""
    # A balancer that takes its nodes in turn gets back to that one before it repeats another.
    others: set[str | None] = set()
    while (response := await failover.respond(node, request)).status == 412 and request.node_id:
        other = response.headers.get('diseq-node')
        if other in others or len(others) == _MAX_BALANCED_NODES:
            moved = OtherNodeError(f'{node.url} leads to another node now', code='other-node', node=node.url)
            moved.node_id, moved._is_undelivered = other, True
            raise moved
        others.add(other)
    return response


async def call_named(failover: Failover, node: Node, request: Request) -> dict[str, Any]:
    """The JSON of such a response, if it is successful. Raises Error."""
    return node.body_of(request, await respond_named(failover, node, request))
