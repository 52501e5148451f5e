"""Chooses among a client's nodes: stays with one until it fails, and retries while any may recover.

It also reports the failures that no call raises (docs/protocol.md, rule CL5). The consumer does not use it:
`_verifier/failover.py` races the nodes for each page (N6), which would reorder writes (O5).
"""

import asyncio
import logging
import math
import time
from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum
from typing import Any, TypeGuard

from .._errors import BusyError, DeniedError, Error, RefusedError, UnavailableError, VerificationError
from .._runtime.background import log
from .._runtime.tasks import Sharing
from .._verifier.refusals import printable
from .._verifier.responses import Response
from .._verifier.tasks import stop
from .node import Node, Request

POLL_SECONDS = 0.25
# The sender tries another node if nothing settles for this long. The time doubles with each such move.
STALL_SECONDS, MAX_STALL_SECONDS = 5.0, 60.0
# A node is probed after this much silence. It counts as frozen if it has not responded by the time that another node
# has, which is asked later by the head start. So a slow link or a busy client makes no node look frozen.
_SILENCE_SECONDS, _HEAD_START_SECONDS, _PROBE_SECONDS = 0.6, 0.8, 5
# A node that asks for a longer pause is left, because another may have room or quota.
SHORT_PAUSE_SECONDS = 2
# An operator may raise a quota, so a long pause is cut short.
_MAX_PAUSE_SECONDS = 30
# How long a call retries in silence, and the time between such warnings.
_QUIET_SECONDS, _WARNING_INTERVAL_SECONDS = 10, 60
_IDS_PER_WARNING = 1_000


class _Health(IntEnum):
    SILENT = 0
    NOT_READY = 1
    READY = 2


@dataclass
class Patience:
    """Until when a call retries. These and all other times are those of `time.monotonic`."""

    until: float
    for_quota_until: float = -math.inf
    leave_busy_node_at: float = math.inf
    """Halfway to the deadline, so that the other nodes have a turn."""
    failing_since: float = math.inf


class RoundError(Exception):
    """No node has succeeded."""

    def __init__(self, errors: Sequence[Error]) -> None:
        self.errors, self.at = errors, time.monotonic()
        self.most_telling = min(errors, key=_rank)


class Failover:
    """Has no state that belongs to an event loop, so all threads and forks of a program may share it."""

    def __init__(self, nodes: Sequence[Node], *, busy_timeout: float, genesis_hash: str | None) -> None:
        self.nodes = list(nodes)
        """In failover order. The list is replaced, never changed, so calls may iterate over it."""
        self.busy_timeout = busy_timeout
        self.genesis_hash = genesis_hash
        """Without a genesis file, that of the first node to respond."""
        self._answered: set[str] = set()
        self._reported: set[tuple[str | None, str]] = set()
        self._warned_at = -math.inf
        self._asked: dict[asyncio.Task[Any] | None, Node] = {}
        self._probes = Sharing()

    def patience(self, deadline: float = math.inf, quota_timeout: float = 0) -> Patience:
        now = time.monotonic()
        halfway = (now + deadline) / 2 if len(self.nodes) > 1 else math.inf
        return Patience(min(now + self.busy_timeout, deadline), min(now + quota_timeout, deadline), halfway)

    async def run[T](
        self, action: Callable[[Node], Awaitable[T]], *, last: Sequence[Node] = (), deadline: float = math.inf
    ) -> T:
        """Repeats rounds for `busy_timeout`, but not beyond `deadline`. Raises the most telling Error."""
        patience = self.patience(deadline)
        while True:
            try:
                return await self.round(action, patience, last=last)
            except RoundError as error:
                failure = error
            retry_at = self.retry_time(failure, patience)
            if retry_at is None:
                raise failure.most_telling
            await asyncio.sleep(retry_at - time.monotonic())

    async def round[T](
        self, action: Callable[[Node], Awaitable[T]], patience: Patience, last: Sequence[Node] = ()
    ) -> T:
        """The result of the first node at which `action` succeeds. Tries the nodes of `last` after the others."""
        errors: list[Error] = []
        task = asyncio.current_task()
        for node in dict.fromkeys([*(each for each in self.nodes if each not in last), *last]):
            self._asked[task] = node
            try:
                result = await action(node)
            except Error as error:
                if is_invalid(error):
                    self.report(errors)
                    raise RoundError([error]) from None
                errors.append(error)
                # A node that lacks something is only behind.
                if error.status == 404:
                    continue
                self.note_failure(node, error)
                if _is_short_pause(error, min(patience.until, patience.leave_busy_node_at)):
                    break
                self.demote(node)
            except asyncio.CancelledError:
                self.report(errors)
                raise
            else:
                self.report(errors)
                return result
            finally:
                del self._asked[task]
        failure = RoundError(errors)
        self.report([error for error in errors if error is not failure.most_telling])
        raise failure

    def note_failure(self, node: Node, error: Error) -> None:
        log(logging.INFO, str(error))
        # It may yet go down for a moment, as when it ends a state sync, and the call must outlast that.
        if error._is_recovering:
            self._answered.add(node.url)

    def url_awaited_by(self, task: asyncio.Task[Any] | None) -> str:
        """Of the node that a task is asking, or else of the one that it would ask next."""
        return str(self._asked.get(task, self.nodes[0]).url)

    def retry_time(self, failure: RoundError, patience: Patience) -> float | None:
        """When the next round is due, or None if the call gives up. Waiting for a quota costs no patience."""
        pauses = [_pause_left(error) for error in failure.errors if _is_over_quota(error)]
        pauses = [pause for pause in pauses if failure.at + pause <= patience.for_quota_until]
        if pauses:
            patience.until = failure.at + min(*pauses, _MAX_PAUSE_SECONDS) + self.busy_timeout
        pauses += [pause for pause in self._pauses_after(failure.errors) if failure.at + pause < patience.until]
        if not pauses:
            return None
        self.report(failure.errors)
        retry_at = failure.at + max(POLL_SECONDS, min(*pauses, _MAX_PAUSE_SECONDS))
        if not any(map(_is_over_quota, failure.errors)):
            patience.failing_since = min(patience.failing_since, failure.at)
            self._report_delay(failure, retry_at - patience.failing_since)
        return retry_at

    def prefer(self, node: Node) -> None:
        self.nodes = sorted(self.nodes, key=lambda each: each is not node)

    async def call(self, node: Node, request: Request) -> dict[str, Any]:
        """The JSON of a successful response. Raises Error."""
        return node.body_of(request, await self.respond(node, request))

    async def respond(self, node: Node, request: Request) -> Response:
        """Any response that is not from another chain. Raises Error."""
        started = time.monotonic()
        try:
            is_alone = len(self.nodes) == 1
            response = await (
                node.respond(request, self.genesis_hash) if is_alone else self._respond_watched(node, request)
            )
        except asyncio.CancelledError:
            # Otherwise, calls with short deadlines would all go to a frozen node.
            if time.monotonic() - started > request.hold_seconds + POLL_SECONDS:
                self.demote(node)
            raise
        genesis_hash = response.headers.get('diseq-genesis-hash')
        self.genesis_hash = self.genesis_hash or genesis_hash
        if genesis_hash not in (None, self.genesis_hash):
            why = printable(f'belongs to another network: it has genesis {genesis_hash}, not {self.genesis_hash}')
            error = VerificationError(f'{node.url} {why}', code='other-chain', node=node.url)
            error._is_permanent = True
            raise error
        if response.status < 300:
            self._answered.add(node.url)
        return response

    async def _respond_watched(self, node: Node, request: Request) -> Response:
        """Abandons the request if the node is frozen or stalled while another one is not."""
        loop, caller = asyncio.get_running_loop(), asyncio.current_task()
        assert caller is not None
        watch: list[asyncio.Task[str]] = []

        async def abandon_if_failed() -> str:
            why = await self._await_failure(node)
            caller.cancel()
            return why

        timer = loop.call_later(_SILENCE_SECONDS, lambda: watch.append(loop.create_task(abandon_if_failed())))
        try:
            return await node.respond(request, self.genesis_hash)
        except asyncio.CancelledError:
            is_abandoned = watch and watch[0].done() and not watch[0].cancelled()
            if not is_abandoned or caller.uncancel():
                raise
            raise UnavailableError(f'{node.url} {watch[0].result()}', code='unreachable', node=node.url) from None
        finally:
            timer.cancel()
            if watch:
                await stop(watch)

    async def _await_failure(self, node: Node) -> str:
        while (why := await self._compare_with_others(node)) is None:
            await asyncio.sleep(_SILENCE_SECONDS)
        return why

    async def _compare_with_others(self, node: Node) -> str | None:
        """Only a comparison shows that the node is at fault, and not the link, this process or the whole network."""
        own = asyncio.create_task(self._health_of(node, if_refused=_Health.READY))
        others: list[asyncio.Task[_Health]] = []

        def own_health() -> _Health:
            return own.result() if own.done() else _Health.SILENT

        try:
            await asyncio.wait([own], timeout=_HEAD_START_SECONDS)
            for other in self.nodes if own_health() < _Health.READY else ():
                if other is not node:
                    others.append(asyncio.create_task(self._health_of(other, if_refused=_Health.SILENT)))
            for response in asyncio.as_completed(others):
                if await response > own_health():
                    return 'is not ready, and does not respond' if own_health() else 'has stopped responding'
            return None
        finally:
            await stop([own, *others])

    async def _health_of(self, node: Node, *, if_refused: _Health) -> _Health:
        request = Request('status', timeout=_PROBE_SECONDS, is_urgent=True)
        try:
            response = await self._probes.join(node, lambda: node.respond(request, self.genesis_hash))
            status = node.body_of(request, response)
        except Error as error:
            return _Health.SILENT if error.code == 'unreachable' else if_refused
        if response.headers.get('diseq-genesis-hash') not in (None, self.genesis_hash) and self.genesis_hash:
            return _Health.SILENT
        return _Health.NOT_READY if status.get('isReady') is False else _Health.READY

    def demote(self, node: Node) -> None:
        self.nodes = sorted(self.nodes, key=lambda each: each is node)

    def report(self, errors: Sequence[Error]) -> None:
        """Warns once of each error that cannot heal, and that the call does not raise."""
        for error in errors:
            if error._is_lasting and (error.node, error.code) not in self._reported:
                self._reported.add((error.node, error.code))
                log(logging.WARNING, str(error))

    def _report_delay(self, failure: RoundError, seconds: float) -> None:
        if seconds >= _QUIET_SECONDS and failure.at >= self._warned_at + _WARNING_INTERVAL_SECONDS:
            self._warned_at = failure.at
            log(logging.WARNING, f'{failure.most_telling}; still retrying')

    def _pauses_after(self, errors: Sequence[Error]) -> Iterator[float]:
        """When each node that is worth waiting for may have recovered."""
        # Addresses are probably wrong while none has ever worked. A node that refuses counts as if it were not listed.
        known = self._answered - {error.node for error in errors if isinstance(error, RefusedError)}
        # A node's "not found" is an answer, not a failure.
        may_restart = known and all(error.status != 404 or error.code == 'bad-reply' for error in errors)
        for error in errors:
            if isinstance(error, BusyError) and error.code != 'no-validator':
                yield _pause_left(error)
            elif error._is_recovering or (may_restart and _is_down(error)):
                yield POLL_SECONDS


def retry_time_of(error: Error, pause: float) -> float:
    """When a node may be asked again: as it has said if it is busy, and otherwise `pause` seconds after the error."""
    if isinstance(error, BusyError):
        pause = max(POLL_SECONDS, min(error.retry_after, _MAX_PAUSE_SECONDS))
    return error._at + pause


def _pause_left(error: BusyError) -> float:
    return max(0, error._at + error.retry_after - time.monotonic())


def warn_of_ids(sentence: str, ids: Sequence[str]) -> None:
    for at in range(0, len(ids), _IDS_PER_WARNING):
        listed = ' '.join(ids[at : at + _IDS_PER_WARNING])
        log(logging.WARNING, f'{sentence}: {listed}')


def is_invalid(error: Error) -> bool:
    """Whether every node would refuse the request. A proxy's refusal has no code, and holds only for its address."""
    is_of_node = isinstance(error, RefusedError) and error.code != ''
    return is_of_node and not isinstance(error, DeniedError) and error.status not in (404, 410)


def _is_down(error: Error) -> bool:
    return not error._is_permanent and (error.code == 'unreachable' or error.status in (502, 503, 504))


def _is_over_quota(error: Error) -> TypeGuard[BusyError]:
    return isinstance(error, BusyError) and error.code == 'over-quota'


def _is_short_pause(error: Error, deadline: float) -> bool:
    if not isinstance(error, BusyError) or error.code in ('no-validator', 'not-ready'):
        return False
    return error.retry_after <= SHORT_PAUSE_SECONDS and time.monotonic() + error.retry_after + POLL_SECONDS < deadline


def _rank(error: Error) -> tuple[bool, bool, bool]:
    """A wrong network is permanent, so it comes first. Then come the errors of nodes that did respond."""
    return error.code != 'other-chain', not isinstance(error, BusyError), _is_down(error)
