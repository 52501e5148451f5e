"""Chooses among a client's nodes: stays with one until it fails, and retries while any may recover."""

import logging
import math
import queue
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from enum import IntEnum
from typing import TypeGuard, TypeVar

from ._errors import BusyError, DeniedError, Error, RefusedError, UnavailableError, VerificationError
from ._node import Node, Reply, Request

T = TypeVar('T')

log = logging.getLogger('diseq')

POLL_SECONDS = 0.25
# A node is probed after this much silence, and has this long to respond.
_SILENCE_SECONDS, _PROBE_SECONDS = 0.6, 0.8
# A node that asks for a longer pause is left, because another may have room or quota.
_SHORT_PAUSE_SECONDS = 2
# An operator may raise a quota, so a long pause is cut short.
_MAX_PAUSE_SECONDS = 30


class _Health(IntEnum):
    SILENT = 0
    NOT_READY = 1
    READY = 2


class Failover:
    def __init__(self, nodes: Sequence[Node], *, busy_timeout: float, genesis_hash: str | None) -> None:
        self.nodes = list(nodes)
        """In failover order. The list is replaced, never changed, so threads may iterate over it."""
        self.busy_timeout = busy_timeout
        # Without a genesis file, that of the first node to respond.
        self._genesis_hash = genesis_hash
        self._has_answered = False

    def run(
        self,
        action: Callable[[Node], T],
        *,
        lock: AbstractContextManager[object] | None = None,
        last: Sequence[Node] = (),
        timeout: float = math.inf,
        quota_timeout: float = 0,
    ) -> T:
        """The result of the first node at which `action` succeeds. Raises the most telling Error.

        Holds `lock` except while it pauses. Tries the nodes of `last` after the others. Retries for `busy_timeout` but
        at most `timeout`, and waits for a quota until `quota_timeout` if that is later.
        """
        started = time.monotonic()
        deadline = started + min(self.busy_timeout, timeout)
        while True:
            errors: list[Error] = []
            with lock or nullcontext():
                for node in dict.fromkeys([*(each for each in self.nodes if each not in last), *last]):
                    try:
                        return action(node)
                    except Error as error:
                        if is_invalid(error):
                            raise
                        errors.append(error)
                        if _is_short_pause(error, deadline):
                            break
                        self.failed(node, error)
            now = time.monotonic()
            pauses = [error.retry_after for error in errors if _is_over_quota(error)]
            pauses = [pause for pause in pauses if now + pause <= started + quota_timeout]
            if pauses:
                deadline = now + min(*pauses, _MAX_PAUSE_SECONDS) + self.busy_timeout
            pauses += [pause for pause in self._pauses_after(errors) if pause < deadline - now]
            if not pauses:
                raise min(errors, key=_rank)
            time.sleep(max(POLL_SECONDS, min(*pauses, _MAX_PAUSE_SECONDS)))

    def failed(self, node: Node, error: Error) -> None:
        # A node that lacks something is only behind.
        if error.status != 404:
            log.info('%s', error)
            node.failures += 1
            self.nodes = sorted(self.nodes, key=lambda each: each is node)

    def prefer(self, node: Node) -> None:
        self.nodes = sorted(self.nodes, key=lambda each: each is not node)

    def call(self, node: Node, request: Request) -> Reply:
        """One request, which is abandoned if the node is frozen or stalled while another one is not."""
        reply = node.call(request) if len(self.nodes) == 1 else self._call_watched(node, request)
        self._has_answered = True
        self._genesis_hash = self._genesis_hash or reply.genesis_hash
        if reply.genesis_hash not in (None, self._genesis_hash):
            genesis = f'it has genesis {reply.genesis_hash}, not {self._genesis_hash}'
            raise VerificationError(
                f'{node.url} belongs to another network: {genesis}', code='other-chain', node=node.url
            )
        return reply

    def _call_watched(self, node: Node, request: Request) -> Reply:
        results: queue.SimpleQueue[Reply | Exception] = queue.SimpleQueue()

        def work() -> None:
            try:
                results.put(node.call(request))
            except Exception as error:
                results.put(error)

        threading.Thread(target=work, daemon=True).start()
        while True:
            with suppress(queue.Empty):
                result = results.get(timeout=_SILENCE_SECONDS)
                if isinstance(result, Exception):
                    raise result
                return result
            # Only a comparison shows that the node is at fault, and not the line or the whole network.
            own = _probe(node, if_refused=_Health.READY)
            others = (_probe(each, if_refused=_Health.SILENT) for each in self.nodes if each is not node)
            if own < _Health.READY and any(other > own for other in others) and results.empty():
                why = 'has stopped responding' if own is _Health.SILENT else 'is not ready, and does not respond'
                raise UnavailableError(f'{node.url} {why}', code='unreachable', node=node.url)

    def _pauses_after(self, errors: Sequence[Error]) -> Iterator[float]:
        """When each node that is worth waiting for may have recovered."""
        # An address that has never worked is probably wrong, and one node's refusal is probably that of all.
        may_restart = self._has_answered and all(isinstance(error, UnavailableError) for error in errors)
        for error in errors:
            if isinstance(error, BusyError) and error.code != 'no-validator':
                yield error.retry_after
            elif may_restart and _is_down(error):
                yield POLL_SECONDS


def is_invalid(error: Error) -> bool:
    """Whether every node would refuse the request, so that failover does not help."""
    return isinstance(error, RefusedError) and not isinstance(error, DeniedError) and error.status not in (404, 410)


def _is_down(error: Error) -> bool:
    return error.code == 'unreachable' or error.status in (502, 503, 504)


def _is_over_quota(error: Error) -> TypeGuard[BusyError]:
    return isinstance(error, BusyError) and error.code == 'over-quota'


def _is_short_pause(error: Error, deadline: float) -> bool:
    if not isinstance(error, BusyError) or error.code in ('no-validator', 'not-ready'):
        return False
    return error.retry_after <= _SHORT_PAUSE_SECONDS and time.monotonic() + error.retry_after + POLL_SECONDS < deadline


def _rank(error: Error) -> tuple[bool, bool, bool]:
    """A wrong network is permanent, so it comes first. Then come the errors of nodes that did respond."""
    return error.code != 'other-chain', not isinstance(error, BusyError), _is_down(error)


def _probe(node: Node, *, if_refused: _Health) -> _Health:
    try:
        status = node.call(Request('status', timeout=_PROBE_SECONDS)).body
    except Error as error:
        return _Health.SILENT if error.code == 'unreachable' else if_refused
    return _Health.NOT_READY if status.get('isReady') is False else _Health.READY
