"""The consumer's choice among nodes."""

import math
from time import monotonic

from .limits import (
    CROSS_CHECK_SECONDS,
    DEMOTION_SECONDS,
    HEDGE_SECONDS,
    HOLD_SECONDS,
    INVALID_SECONDS,
    POLL_SECONDS,
    TURN_SECONDS,
)
from .pacing import Attempt, Yielded
from .refusals import Refused, naming
from .responses import is_permanent
from .tasks import sleep, stop


class Failover:
    """Reads from whichever node answers first (N6)."""

    def __init__(self, nodes: list, on_failure) -> None:
        self.nodes, self.on_failure = nodes, on_failure
        self.turn, self.turn_since = 0, monotonic()
        # Until no node has had an answer, a held request would only delay the one to a node that is further ahead.
        self.is_live = self.has_had_nothing = False

    async def first_answer(self, ask, if_caught_up=None):
        """Polls until `ask(attempt)` has an answer. Gives up only if no node can help. Returns `if_caught_up`, if that is
        given, the first time that no node has one."""
        import asyncio

        running, errors, invalid_since, started = [], {}, math.inf, monotonic()
        self.has_had_nothing = False
        # From time to time the next node is asked first, because this one may be slow. It may be behind, so it does not hold.
        newcomer = None
        if monotonic() - self.turn_since >= TURN_SECONDS and len(self.nodes) > 1:
            self.turn, self.turn_since = (self.turn + 1) % len(self.nodes), monotonic()
            newcomer = self.nodes[self.turn]
        try:
            while True:
                nodes = self.nodes[self.turn :] + self.nodes[: self.turn]
                for node in sorted(nodes, key=lambda each: monotonic() - each.failed_at < DEMOTION_SECONDS):
                    is_asked = any(each.node is node for each in running)
                    if is_asked or monotonic() < node.paused_until or Attempt.is_line_taken(node, running):
                        continue
                    # If all nodes held a request, all would send the page.
                    may_hold = self.is_live and node is not newcomer and not any(each.hold_seconds for each in running)
                    attempt = Attempt(node, running, HOLD_SECONDS if may_hold else 0)
                    running.append(attempt)
                    errors.pop(node, None)
                    attempt.task = asyncio.create_task(self.run(ask, attempt))
                    if (answer := await self.collect(running, errors, HEDGE_SECONDS, attempt)) is not None:
                        return answer
                is_first_lull = not self.is_live and self.has_had_nothing and not Attempt.flowing(running)
                self.is_live, newcomer = self.is_live or is_first_lull, None
                if (answer := await self.collect(running, errors, 0 if is_first_lull else POLL_SECONDS)) is not None:
                    return answer
                if is_first_lull and if_caught_up:
                    return if_caught_up
                invalid_since = self.raise_if_all_nodes_failed(errors, invalid_since)
                holder = next((each for each in running if each.hold_seconds), None)
                # The holder may be cut off. The longer the chain has been idle, the less likely that is the reason.
                pause = min((monotonic() - started) / 4, CROSS_CHECK_SECONDS)
                if holder and (answer := await self.collect(running, errors, pause, holder)) is not None:
                    return answer
        finally:
            await stop([each.task for each in running])

    async def run(self, ask, attempt: Attempt):
        """The answer, a refusal, or None."""
        try:
            while True:
                asked_at, answer = monotonic(), await ask(attempt)
                self.has_had_nothing = self.has_had_nothing or answer is None
                # A node that does not wait is polled.
                has_held = attempt.hold_seconds and monotonic() - asked_at >= HEDGE_SECONDS
                if answer is not None or not has_held:
                    return answer
        except Yielded:
            return None
        except Refused as refusal:
            return refusal

    async def collect(self, running: list, errors: dict, seconds: float, awaited=None):
        """The answer that arrives within this time, and before the awaited attempt ends; otherwise None."""
        import asyncio

        deadline = monotonic() + seconds
        while awaited is None or awaited in running:
            left, tasks = max(0, deadline - monotonic()), [each.task for each in running]
            await (asyncio.wait(tasks, timeout=left, return_when=asyncio.FIRST_COMPLETED) if tasks else sleep(left))
            attempt = next((each for each in running if each.task.done()), None)
            if attempt is None:
                break
            result = attempt.task.result()
            if isinstance(result, Refused):
                errors[attempt.node], attempt.node.failed_at = result, monotonic()
                self.on_failure(attempt.node.url, result)
            elif result is not None:
                for loser in running[: running.index(attempt)]:
                    loser.node.failed_at = monotonic()
                self.turn = self.nodes.index(attempt.node)
                return result
            running.remove(attempt)
        return None

    def raise_if_all_nodes_failed(self, errors: dict, invalid_since: float) -> float:
        """Raises once no node can help. Returns since when all of them have sent only invalid responses."""
        reasons = {error.args[0] for error in errors.values() if not is_permanent(error)}
        if len(errors) < len(self.nodes) or reasons & {'unreachable', 'behind'}:
            return math.inf
        invalid_since = min(invalid_since, monotonic())
        # Another node behind the same address may have a pruned block, a later release, or the right chain.
        is_final = not reasons and not any(error.args[0] in ('pruned', 'other-chain') and node.is_balanced() for node, error in errors.items())
        if is_final or monotonic() - invalid_since >= INVALID_SECONDS:
            with naming('every node failed'), naming(self.nodes[0].url):
                raise errors[self.nodes[0]]
        return invalid_since


def once_a_minute(report):
    """An `on_failure` that reports a node's failure at most once a minute, and a permanent one only once."""
    quiet_until = {}

    def on_failure(url: str, refusal: Refused) -> None:
        key = url, refusal.args if refusal.args[0] == 'no-pattern' else refusal.args[0], is_permanent(refusal)
        if monotonic() >= quiet_until.get(key, -math.inf):
            quiet_until[key] = math.inf if is_permanent(refusal) else monotonic() + 60
            report(url, refusal)

    return on_failure
