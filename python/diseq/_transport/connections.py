"""The connections to one address. They belong to an event loop, so a forked child never uses those of its parent."""

import asyncio
import math
import socket
import ssl
import sys
import time
from collections.abc import AsyncGenerator, Iterable
from contextlib import asynccontextmanager, nullcontext, suppress
from functools import partial
from typing import Any
from weakref import WeakSet

import aiohttp
from aiohttp.abc import AbstractResolver, ResolveResult

from .._verifier.tasks import in_thread, stop

# Servers close idle connections after a few seconds, and a request that meets the close fails.
_IDLE_SECONDS = 1
# For each address and event loop. Sends, probes and consumers come on top.
MAX_CONNECTIONS = 100


class Connections:
    def __init__(self, tls: ssl.SSLContext | None) -> None:
        self._tls = tls
        self._pools: dict[asyncio.AbstractEventLoop, _Pool] = {}
        # Not the connector's limit: a retired pool keeps its requests, and a wait for it would count as silence.
        self._slots: dict[asyncio.AbstractEventLoop, asyncio.Semaphore] = {}
        self._answered_at = -math.inf

    @asynccontextmanager
    async def session(self, silence: float | None) -> AsyncGenerator[aiohttp.ClientSession]:
        """For one request. If that fails, the other connections may be dead too, so later requests get new ones.

        Unless `silence` is None, it queues for a connection. It times out if no request succeeds for that long.
        """
        loop, queued_at = asyncio.get_running_loop(), time.monotonic()
        if loop not in self._slots:
            await self._forget_closed_loops()
        slots = self._slots.get(loop) or self._slots.setdefault(loop, asyncio.Semaphore(MAX_CONNECTIONS))
        async with nullcontext() if silence is None else slots:
            if silence is not None and time.monotonic() - max(queued_at, self._answered_at) >= silence:
                raise TimeoutError
            pool = self._pools.get(loop)
            if pool is None:
                pool = self._pools[loop] = _Pool(self._tls, self._pools)
            pool.users += 1
            try:
                yield pool.session
                self._answered_at = time.monotonic()
            except BaseException:
                pool.retire()
                raise
            finally:
                pool.leave()

    async def _forget_closed_loops(self) -> None:
        """Unlike `asyncio.run`, a plain `loop.close()` does not let a pool close itself."""
        for loop in [each for each in list(self._slots) if each.is_closed()]:
            self._slots.pop(loop, None)
            if pool := self._pools.pop(loop, None):
                await pool.close_without_loop()

    async def close(self) -> None:
        await self._forget_closed_loops()
        if pool := self._pools.get(asyncio.get_running_loop()):
            pool.retire()
            await stop([] if pool.users else [pool.keeper])


class _Pool:
    """Closes itself once it is idle or its loop ends, so that a client that is never closed leaks nothing."""

    def __init__(self, tls: ssl.SSLContext | None, current: dict[asyncio.AbstractEventLoop, _Pool]) -> None:
        self._sockets: WeakSet[socket.socket] = WeakSet()
        connector = aiohttp.TCPConnector(
            ssl=tls or True,
            limit=0,
            keepalive_timeout=_IDLE_SECONDS,
            resolver=_Resolver(),
            use_dns_cache=False,
            socket_factory=self._open,
        )
        self.session = aiohttp.ClientSession(
            connector=connector, cookie_jar=aiohttp.DummyCookieJar(), auto_decompress=False, max_field_size=2**16
        )
        self.users = 0
        self._used_at, self._current, self._loop = time.monotonic(), current, asyncio.get_running_loop()
        self.keeper = asyncio.create_task(self._keep())

    def retire(self) -> None:
        if self._current.get(self._loop) is self:
            del self._current[self._loop]

    def leave(self) -> None:
        self.users -= 1
        self._used_at = time.monotonic()
        if not self.users and self._current.get(self._loop) is not self:
            # A task that is cancelled before its first step would skip its `finally`.
            self._loop.call_soon(self.keeper.cancel)

    async def close_without_loop(self) -> None:
        await self.session.close()
        for each in list(self._sockets):
            each.close()
        # It can no longer be cancelled, and asyncio would log that.
        self.keeper._log_destroy_pending = False  # type: ignore[attr-defined]

    def _open(self, address: aiohttp.AddrInfoType) -> socket.socket:
        self._sockets.add(opened := _Socket(*address[:3]))
        return opened

    async def _keep(self) -> None:
        try:
            while self.users or time.monotonic() < self._used_at + _IDLE_SECONDS:
                await asyncio.sleep(_IDLE_SECONDS)
        finally:
            self.retire()
            await self.session.close()


class _Socket(socket.socket):
    """A server that refuses a large request may respond and close before it has read all of it. After a failed write,
    asyncio would discard that response, and the request would be repeated in vain. The next read notices the close."""

    def send(self, data: Any, *options: Any) -> int:
        with suppress(BrokenPipeError, ConnectionResetError):
            return super().send(data, *options)
        return len(data)

    def sendmsg(self, buffers: Iterable[Any], *options: Any) -> int:
        parts = list(buffers)
        with suppress(BrokenPipeError, ConnectionResetError):
            return super().sendmsg(parts, *options)
        return sum(map(len, parts))


class _Resolver(AbstractResolver):
    """aiohttp's own resolver uses the loop's executor, which refuses work once the main thread has ended."""

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET
    ) -> list[ResolveResult]:
        look_up = partial(socket.getaddrinfo, host, port, family, socket.SOCK_STREAM)
        found = look_up() if sys.is_finalizing() else await in_thread(look_up)
        flags = socket.AI_NUMERICHOST | socket.AI_NUMERICSERV
        return [
            ResolveResult(hostname=host, host=str(address[0]), port=port, family=kind, proto=proto, flags=flags)
            for kind, _, proto, _, address in found
        ]

    async def close(self) -> None:
        """It holds nothing."""
