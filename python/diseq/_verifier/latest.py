"""Finds the latest block, and the nodes that lag."""

from contextlib import suppress
from time import monotonic

from .cursors import Pin
from .limits import CATCH_UP_SECONDS, HEDGE_SECONDS, LAG_SECONDS, OVERLOAD_SECONDS, POLL_SECONDS, PROOF_SECONDS
from .node import Report
from .pacing import Attempt
from .refusals import Refused, demand, naming
from .tasks import sleep, stop
from .trust import Trust


async def survey(nodes: list, trust: Trust) -> tuple:
    """The nodes' reports, and the other nodes' refusals by node. After the first report, the others have a second."""
    import asyncio

    tasks, reports, deadline = {asyncio.create_task(node.report(trust)): node for node in nodes}, [], None
    errors = {node: Refused('unreachable', 'it did not respond in time') for node in nodes}
    try:
        while tasks and (deadline is None or monotonic() < deadline):
            await asyncio.wait(tasks, timeout=deadline and deadline - monotonic(), return_when=asyncio.FIRST_COMPLETED)
            for task in [each for each in tasks if each.done()]:
                node = tasks.pop(task)
                try:
                    reports.append(task.result())
                    deadline = deadline or monotonic() + HEDGE_SECONDS
                    del errors[node]
                except Refused as refusal:
                    errors[node] = refusal
    finally:
        await stop(list(tasks))
    return reports, errors


class CatchUp:
    """One call's wait for nodes that are catching up. A node that stops or restarts no longer says that it is behind, so once
    the wait has begun, only a ready node with at least that node's blocks ends it."""

    awaited = None

    def decisive(self, reports: list) -> Report:
        """The report of the node that the call must wait for, or else the highest."""
        # Only a ready node at the same height overrules one that is catching up.
        top = max(reports, key=lambda each: (each.height, each.is_ready and not each.behind, bool(each.behind)))
        height = self.awaited.height if self.awaited else 0
        if top.behind and top.height >= height:
            self.awaited = top
        elif any(each.is_ready and not each.behind and each.height >= height for each in reports):
            self.awaited = None
        return self.awaited or top


async def latest_height(nodes: list, anchor: Trust, namespace: str, known: Pin, on_failure, catch_up=None) -> int:
    """The latest block that any node can prove (N7). Waits while the nodes are catching up or lack the known block.
    A caller that repeats this after an error passes its own `CatchUp`."""
    started, catch_up = monotonic(), catch_up or CatchUp()
    while True:
        (claims, errors), reports = await survey(nodes, anchor), []
        # No proof would end the wait, and it would take the turn of the other node behind a round-robin load balancer.
        # The lowest claim counts, because the call then waits for a later block, and a faulty node must not raise that.
        are_behind, ranked = all(each.behind for each in claims), sorted(claims, key=lambda each: -each.height)
        for claim in ranked[-1:] if are_behind else ranked:
            try:
                is_lower = any(each.height >= claim.height for each in reports)
                reports.append(claim if is_lower or are_behind else claim._replace(height=await claim.node.proven_height(anchor, namespace, claim)))
            except Refused as refusal:
                errors[claim.node] = refusal
        paused_until = min((node.paused_until for node in nodes if node.paused_until > monotonic()), default=None)
        if not reports and paused_until and monotonic() - started < OVERLOAD_SECONDS:
            await sleep(max(0, paused_until - monotonic()))
            continue
        if not reports:
            with naming('every node failed'), naming(nodes[0].url):
                raise errors[nodes[0]]
        for node, refusal in errors.items():
            node.failed_at = monotonic()
            on_failure(node.url, refusal)
        top = catch_up.decisive(reports)
        try:
            with naming(top.node.url):
                demand(not top.behind, 'behind', 'it has blocks up to %d, and is not ready (%s)' % (top.height, top.behind))
                demand_reached(top, known)
            return top.height
        except Refused:
            if monotonic() - started >= (CATCH_UP_SECONDS if top.behind else LAG_SECONDS):
                raise
        await sleep(POLL_SECONDS)


async def highest_above(nodes: list, anchor: Trust, namespace: str) -> int:
    """The highest block after the anchor that a node proves right now, or 0 (N5). A mere claim does not count, or one
    faulty node could keep a consumer from ever catching up."""
    import asyncio

    claims, _ = await survey(nodes, anchor)
    for claim in sorted(claims, key=lambda each: -each.height):
        if claim.height > anchor.checkpoint['height']:
            with suppress(Refused, TimeoutError):
                return await asyncio.wait_for(claim.node.proven_height(anchor, namespace, claim), PROOF_SECONDS)
    return 0


def demand_reached(report: Report, known: Pin) -> None:
    why = 'it has blocks up to %d, but %s is at block %d' % (report.height, known.source, known.height)
    demand(report.height >= known.height, 'behind', why)


def watching_lag(trust: Trust, known: Pin):
    """Wraps an `ask`, so that a node that lacks the known block fails instead of looking like one with nothing new."""
    current = set()

    def wrap(ask):
        async def watched(attempt: Attempt):
            node, answer, report = attempt.node, await ask(attempt), None
            if answer is None and known.height and node not in current:
                with suppress(Refused):
                    report = await node.report(trust)
            if report:
                demand_reached(report, known)
            current.add(node)
            return answer

        return watched

    return wrap
