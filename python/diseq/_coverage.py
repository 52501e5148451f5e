"""Decides what a node's "unknown" is worth before a message is sent again (docs/protocol.md, rules CL7 and CL8).

With eras, a node that lacks a message's block would sequence the message a second time. Behind a load balancer,
the node that answers must be the one that gets the message, so `node_id` names it.
"""

import asyncio
import math
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Literal, NamedTuple

from ._balancers import call_named
from ._errors import Error, RefusedError, UnavailableError
from ._failover import Failover
from ._node import Node, Request
from ._states import OPEN_STATES, States, states_of
from ._verifier.refusals import printable
from ._verifier.tasks import stop

# These give a lower bound on an era's duration.
_MIN_BLOCK_SECONDS, _MIN_ERA_BLOCKS = 0.005, 8_192
# How long the other nodes have to say what one node cannot.
_SURVEY_SECONDS = 3

Unsafe = dict[str, Literal['settled', 'uncertain']]


class Age(NamedTuple):
    """How far back in the chain a message may be."""

    min_height: int
    """No earlier block contains it."""
    sent_at: float = -math.inf
    """The `time.time` of its first attempt. Omitted if a node has named `min_height`, which needs no assumption."""


class Coverage(NamedTuple):
    """The blocks that a node has, by its status."""

    final_height: int
    first_height: int
    era_blocks: int
    lag: str
    """Why it may lack recent blocks, if it does."""
    may_skip: bool
    """Whether it may use state sync. With eras, so may an archive node that turns out to be stranded."""

    @classmethod
    def of(cls, node: Node, status: Mapping[str, Any]) -> 'Coverage':
        final, first, era = (status.get(name) or 0 for name in ('finalHeight', 'firstHeight', 'eraBlocks'))
        if not all(isinstance(each, int) for each in (final, first, era)):
            raise node.bad_reply()
        is_lagging = status.get('reasonCode') in ('catching-up', 'no-validators')
        lag = str(status.get('reason') or status['reasonCode']) if is_lagging else ''
        return cls(final, first, era, lag, era > 0 or status.get('usesStateSync') is not False)

    def covers(self, age: Age) -> bool:
        """Every node keeps an era's ids (E7). One that lags may not know of eras yet, and may skip blocks (E8)."""
        if time.time() - age.sent_at <= (self.era_blocks or _MIN_ERA_BLOCKS) * _MIN_BLOCK_SECONDS:
            return True
        oldest = min(self.first_height, max(2, self.final_height + 2 - self.era_blocks)) if self.era_blocks else 1
        return not (self.lag and self.may_skip) and age.min_height >= oldest

    def require_current(self, node: Node) -> None:
        """Writers treat a node that lags as one that is still starting."""
        if self.lag:
            raise _undelivered(node, f'may be behind the chain: {printable(self.lag)}', 'behind', 503)


async def coverage_of(failover: Failover, node: Node, node_id: str | None) -> Coverage:
    """A proxy may allow only writes."""
    try:
        return await _read_coverage(failover, node, node_id)
    except Error as error:
        if isinstance(error, RefusedError) or error.code == 'bad-reply':
            return Coverage.of(node, {})
        raise


async def look_up(
    failover: Failover, node: Node, node_id: str | None, ages: Mapping[str, Age]
) -> tuple[States, Unsafe]:
    """Also returns the unknown messages that the node must not get, because it may lack their blocks.

    Raises UnavailableError if it may be able to tell once it has caught up.
    """
    states, own = await _covered_states(failover, node, node_id, list(ages))
    doubted = [each for each, age in ages.items() if states[each]['state'] == 'unknown' and not own.covers(age)]
    others = await _survey(failover, [each for each in failover.nodes if each is not node], doubted)
    # Another node's "unknown" helps only if its blocks reach up to this node's.
    join_height = min(own.first_height, own.final_height)
    witnesses = [each for _, each in others if not each.lag and each.final_height >= join_height]
    unsafe: Unsafe = {}
    for each in doubted:
        if any(found[each]['state'] not in OPEN_STATES for found, _ in others):
            unsafe[each] = 'settled'
        elif not any(coverage.covers(ages[each]) for coverage in witnesses):
            own.require_current(node)
            unsafe[each] = 'uncertain'
    return states, unsafe


async def require_repeatable(failover: Failover, node: Node, node_id: str | None, ages: Mapping[str, Age]) -> None:
    """Call before a request is repeated that a node may have stored long ago. Raises Error."""
    if all(map((await coverage_of(failover, node, node_id)).covers, ages.values())):
        return
    _, unsafe = await look_up(failover, node, node_id, ages)
    if unsafe:
        why = 'lacks blocks in which an earlier attempt may have made messages final; look them up at an archive node'
        raise _undelivered(node, f'{why}: {" ".join(unsafe)}', 'pruned', 410)


async def _read_coverage(failover: Failover, node: Node, node_id: str | None) -> Coverage:
    return Coverage.of(node, await call_named(failover, node, Request('status', node_id=node_id, is_urgent=True)))


async def _covered_states(
    failover: Failover, node: Node, node_id: str | None, ids: Sequence[str]
) -> tuple[States, Coverage]:
    """The status comes last, because the node may prune or skip blocks meanwhile."""
    return await states_of(failover, node, ids, node_id=node_id), await _read_coverage(failover, node, node_id)


async def _survey(failover: Failover, nodes: Sequence[Node], ids: Sequence[str]) -> list[tuple[States, Coverage]]:
    answers: list[tuple[States, Coverage]] = []

    async def ask(node: Node) -> None:
        with suppress(Error):
            node_id = (await failover.respond(node, Request('status', is_urgent=True))).headers.get('diseq-node')
            answers.append(await _covered_states(failover, node, node_id, ids))

    if tasks := [asyncio.create_task(ask(node)) for node in nodes if ids]:
        try:
            await asyncio.wait(tasks, timeout=_SURVEY_SECONDS)
        finally:
            await stop(tasks)
    return answers


def _undelivered(node: Node, why: str, code: str, status: int) -> Error:
    error = UnavailableError(f'{node.url} {why}', code=code, node=node.url, status=status)
    error._is_undelivered = True
    return error
