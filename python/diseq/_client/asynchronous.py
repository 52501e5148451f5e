"""The client for asyncio. The blocking client is a face of it."""

import asyncio
import itertools
import math
import os
import secrets
import ssl
import time
from collections.abc import AsyncGenerator, AsyncIterable, Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import date
from functools import cache, partial, wraps
from inspect import isasyncgen, markcoroutinefunction
from typing import Any, Literal, Self, overload
from weakref import WeakSet

from .._errors import reading_arguments, timed_out, waiting
from .._items import Cursor, Item
from .._messages import MAX_REQUEST_MESSAGES, Message, Position, Sent, id_of, require_message
from .._proofs.delivery import Delivery, check_deliveries
from .._proofs.proofs import Proofs
from .._proofs.trust import Trust
from .._reading.reading import Closes, Reading, is_for_replica, subject_of
from .._runtime.async_iterator import AsyncResumableIterator
from .._runtime.tasks import require_timeout
from .._sending.groups import require_whole_groups
from .._sending.queue import Queue
from .._sending.sending import LINGER_SECONDS, Sending
from .._sending.signing import Sender
from .._sending.submission import Stream, Submission
from .._transport.failover import POLL_SECONDS, Failover
from .._transport.node import Node, Request
from .._verifier.tasks import stop
from .._verifier.tokens import nodes_with_tokens

# How many messages a call takes before it lets the event loop's other tasks run.
_SLICE_MESSAGES = 500
# A cancellation finishes a generator that is waiting. Another call would find it empty, and report success.
_cancelled_generators: WeakSet[object] = WeakSet()


def _copies_lists[**P, R](method: Callable[P, R]) -> Callable[P, R]:
    """Copies list arguments at the call. A coroutine starts later, when its caller may already have refilled them."""

    def copy(value: Any) -> Any:
        return list(value) if isinstance(value, list) else value

    @wraps(method)
    def call(*args: P.args, **kwargs: P.kwargs) -> R:
        return method(*map(copy, args), **{name: copy(value) for name, value in kwargs.items()})

    return markcoroutinefunction(call)


class AsyncClient:
    """A connection to a network, for asyncio. Create one and share it between tasks. Durations are in seconds.

    nodes: a URL or several, in failover order; or a mapping from each URL to its token.
    trust: required by `sign`, `proof` and `consume`. With it, `wait` and `close` succeed only with a proof.
    token: an account's token, for a single node.
    token_file: one token, or a line `URL TOKEN` for each node. It is reread after a rotation.
    timeout: how long a node may be silent. A call's own `timeout` limits the whole call instead.
    busy_timeout: how long to retry while nodes are busy, or are down after one has responded.
    ssl_context: for a client certificate or a private authority.
    repeats_are_retries: an unsigned message that repeats an earlier one succeeds, and is sequenced once.
        By default it raises DuplicateError.
    """

    def __init__(
        self,
        nodes: str | Iterable[str] | Mapping[str, str],
        *,
        trust: Trust | None = None,
        token: str | None = None,
        token_file: str | os.PathLike[str] | None = None,
        timeout: float = 30,
        busy_timeout: float = 60,
        ssl_context: ssl.SSLContext | None = None,
        repeats_are_retries: bool = False,
    ) -> None:
        urls = [nodes] if isinstance(nodes, str) else list(dict.fromkeys(nodes))
        if not urls or not all(isinstance(url, str) for url in urls):
            raise ValueError('nodes: expected at least one URL, such as http://127.0.0.1:8080')
        if not (timeout > 0 and busy_timeout >= 0):
            raise ValueError('timeout must be positive, and busy_timeout not negative')
        if trust is not None and not isinstance(trust, Trust):
            raise TypeError('trust: expected diseq.Trust(genesis)')
        if isinstance(nodes, Mapping) + (token is not None) + (token_file is not None) > 1:
            raise ValueError('pass only one of token, token_file and a mapping of URLs to tokens')
        if not isinstance(repeats_are_retries, bool):
            raise TypeError('repeats_are_retries: expected True or False')
        if token_file == '':
            raise ValueError('token_file: expected a file name')
        # Loading the system's certificates is slow.
        make = partial(Node, timeout=timeout, tls=cache(lambda: ssl_context or ssl.create_default_context()))
        with reading_arguments():
            self._nodes: list[Node] = (
                [nodes_with_tokens([url], nodes[url] or '', None, make)[0] for url in urls]
                if isinstance(nodes, Mapping)
                else nodes_with_tokens(urls, token or '', token_file and os.fspath(token_file), make)
            )
        genesis_hash = trust.genesis_hash if trust else None
        self._failover = Failover(self._nodes, busy_timeout=busy_timeout, genesis_hash=genesis_hash)
        self._proofs = Proofs(self._failover, trust) if trust else None
        self._repeats_are_retries = repeats_are_retries
        self._sessions: dict[asyncio.AbstractEventLoop, Sending] = {}
        # `close` stops the program's consumers at once, and replicas after their running calls of `submit`.
        self._consumer_closes, self._replica_closes = Closes(), Closes()
        # The last block in which a message of this client is final. 'latest' is never below it, even if a load
        # balancer passes a read to a node that lags.
        self._written_height = 0

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        await self._close(None, error)

    async def close(self) -> None:
        """Delivers the queued messages, waits until they are final, and closes the connections. A later call opens new
        ones.

        Consumers end at once: with AbortedError if they have `last` or `until`, and otherwise without an error. Running
        sends finish, but take nothing more from an iterable other than a list or a tuple. A running `sign` finishes
        too, with the `send` of its result, and so does a replica's `submit`. Then replicas close, and all other calls
        end with AbortedError.

        Raises an Error with `ids` if messages cannot become final, or if none has for `busy_timeout` (at least 10 s).
        """
        await self._close(None, None)

    async def send(self, message: Message, *, timeout: float = math.inf) -> Sent:
        """Returns once the message is on a node's disk. It becomes final after the earlier ones of its namespace.

        Raises DuplicateError if it is unsigned and repeats an earlier message.
        """
        with Submission(self._failover, [message], timeout) as submission:
            return (await self._session().send_in_turn(submission))[0]

    @_copies_lists
    async def send_many(
        self,
        messages: Iterable[Message] | AsyncIterable[Message],
        *,
        quota_timeout: float | None = math.inf,
        timeout: float = math.inf,
    ) -> list[Sent]:
        """Sends any number of messages in order, as they come, and stops at the first that fails.

        Each request waits for the account's quota for up to `quota_timeout`, or `busy_timeout` if that is longer.
        """
        sending = self._session()
        with Stream(self._failover, timeout, quota_timeout, sending.advance) as stream:
            # Any other iterable may never end, so later calls cannot wait for it, and `close` cuts it off.
            if isinstance(messages, list | tuple):
                stream.is_finite = True
                valid = [each for each in messages if isinstance(each, Message)]
                stream.take_turn(sending.turns.for_send(valid, is_long=True))
            else:
                stream.earlier = sending.turns.snapshot()
            sending.advance(stream)
            try:
                if isinstance(messages, AsyncIterable):
                    await _feed_async(sending, stream, messages)
                else:
                    await _feed(sending, stream, messages)
                return await sending.send(stream)
            except BaseException as error:
                # The error keeps this frame alive. Without the name, a generator that only this call has is closed at
                # once. One that the caller has too stays open, so that it can be continued after `unsent`.
                del messages
                await sending.salvage(stream, error)
                raise

    @_copies_lists
    async def send_group(self, messages: Iterable[Message], *, timeout: float = math.inf) -> list[Sent]:
        """Sends messages atomically: one block has all of them, adjacent and in this order, or none has any.

        A message that is also sent outside the group may split it. `wait_many` checks the result for that.
        """
        with Submission(self._failover, messages, timeout, is_group=True) as submission:
            return await self._session().send_in_turn(submission)

    async def wait(self, message: Sent | Message | str, *, timeout: float = 60) -> Position:
        """The position of a message or id, once it is final. With `trust`, it is proven.

        Raises WaitTimeoutError, or OutcomeUnknownError if it has expired or the nodes refuse it.
        """
        return (await self.wait_many([message], timeout=timeout))[0]

    @_copies_lists
    async def wait_many(self, messages: Iterable[Sent | Message | str], *, timeout: float = 60) -> list[Position]:
        """As `wait`, for all of the messages. Raises RefusedError if results of `send_group` are final, but apart."""
        require_timeout(timeout)
        listed, session = list(messages), self._session()
        ids = [id_of(each) for each in listed]
        # The last lookup ends at the timeout, and its response takes time. A timeout of 0 still allows one.
        grace = max(POLL_SECONDS, 1 - timeout) + len(ids) / MAX_REQUEST_MESSAGES
        with waiting():
            positions = await session.calls.run(session.positions_of(ids, timeout), timeout, grace=grace)
            self._note_written(each.height for each in positions)
            require_whole_groups(listed, positions)
            return positions

    async def sign(self, message: Message, sender: Sender, *, timeout: float = math.inf) -> Message:
        """The signed message. To retry, send the result again: signing again makes a second message.

        A message without `expires_at` gets that of `expiry`, and a new timestamp unless it has one. One with
        `expires_at` needs a timestamp of its own. The calls of a namespace return in the order in which they were made,
        so tasks that sign and then send keep their order.
        """
        trust = self._require_proofs('sign').trust
        deadline = time.monotonic() + require_timeout(timeout)
        turns = self._session().turns
        with turns.delaying_close(), turns.for_sign(require_message(message)) as turn:
            if message.expires_at is None:
                message = with_expiry(message, await self.expiry(timeout=timeout))
            if not await turn.ready(deadline - time.monotonic()):
                raise timed_out(timeout, self._nodes[0].url)
            return turns.note_signed(turn, sender.sign(message, trust))

    async def expiry(self, *, timeout: float = math.inf) -> int:
        """An `expires_at` for a signed message: 4,096 above a final height.

        That height is proven, or a node could inflate it, withhold the message, and submit it much later.
        """
        proofs = self._require_proofs('expiry')
        require_timeout(timeout)
        return proofs.recent_expiry() or await self._session().calls.run(proofs.expiry(), timeout)

    async def proof(self, message: Position | Sent | Message | str, *, timeout: float = math.inf) -> dict[str, Any]:
        """The verified proof of a final message, as JSON that anybody can check with the genesis file.

        Given a Position, it proves that position. Raises RefusedError if no node has the message as final, or
        BusyError if the nodes are still catching up after `busy_timeout`.
        """
        proofs, position = self._require_proofs('proof'), message if isinstance(message, Position) else None
        require_timeout(timeout)
        proof, position = await self._session().calls.run(proofs.of_message(id_of(message), position), timeout)
        self._note_written([position.height])
        return proof

    @overload
    async def check_delivery(self, message: Message, *, timeout: float = ...) -> Delivery: ...
    @overload
    async def check_delivery(self, message: Iterable[Message], *, timeout: float = ...) -> list[Delivery]: ...
    @_copies_lists
    async def check_delivery(
        self, message: Message | Iterable[Message], *, timeout: float = math.inf
    ) -> Delivery | list[Delivery]:
        """Proves whether a signed message, or each of a list, is `final`, is still `pending`, will `never` be final, or
        cannot be judged because its blocks are `pruned`. It sends nothing, and trusts no node.

        Only `never` permits signing again. Raises ValueError without a namespace or a valid signature, or while the
        message is final too early to count.
        """
        proofs = self._require_proofs('check_delivery')
        messages = [message] if isinstance(message, Message) else list(message)
        require_timeout(timeout)
        deliveries = await self._session().calls.run(check_deliveries(proofs, self.consume, messages), timeout)
        self._note_written(each.height or 0 for each in deliveries)
        return deliveries[0] if isinstance(message, Message) else deliveries

    def consume(
        self,
        namespace: str | None = None,
        *,
        namespaces: Sequence[str] | None = None,
        cursor: Cursor | None = None,
        first: int | Literal['latest'] = 1,
        since: date | int | None = None,
        last: int | Literal['latest'] | None = None,
        until: date | int | None = None,
        senders: str | os.PathLike[str] | None = None,
    ) -> AsyncGenerator[Item]:
        """Yields a namespace's messages, verified and without gaps. Store each item's cursor with its effects.

        Instead of `namespace`, `namespaces` selects several in the chain's order: up to 32 names, in which a final `*`
        matches any rest.

        Starts after `cursor`; or else at block `first`, after the `'latest'` one, or at the time `since`, which is a
        datetime with a time zone, a date in UTC, or an item's `time`. Ends after block `last`, or before the time
        `until`, an end that a later block must prove already; or else waits for more until `close`.
        `senders` is the path of a list of senders, reread for each page; the messages of all others are `Skipped`.

        After a timeout, an interruption or an error, the next call continues with the same item.
        """
        reading = self._reading(subject_of(namespace, namespaces), cursor, first, since, last, until, senders)

        async def read(count: int) -> list[Item]:
            while (items := reading.items_after(count)) is None:
                await self._next_page(reading)
            return items

        return AsyncResumableIterator(read, reading.stop)

    async def get(
        self, path: str, params: Mapping[str, object] | None = None, *, timeout: float = math.inf
    ) -> dict[str, Any]:
        """The unverified JSON of any route, such as `/v1/status`, with the client's tokens and failover."""
        if not path.startswith('/v1/'):
            raise ValueError(f'path: expected a route that starts with /v1/, got {path!r}')
        require_timeout(timeout)
        given = {name: value for name, value in (params or {}).items() if value is not None}
        if given.get('namespace') in ([], ()):
            raise ValueError('namespace: expected at least one name; omit it to select everything')
        query = {name: str(value).lower() if isinstance(value, bool) else value for name, value in given.items()}
        ask = partial(self._failover.call, request=Request(path.removeprefix('/v1/'), query))
        return await self._session().calls.run(self._failover.run(ask), timeout)

    async def _close(self, exiting_thread: int | None, cause: BaseException | None) -> None:
        # Tasks that were created before this call get to queue their messages.
        await asyncio.sleep(0)
        session = self._session()
        self._consumer_closes.add(exiting_thread)
        session.calls.cancel_reads()
        await session.close(cause, partial(self._replica_closes.add, None))
        self._note_written([session.anchor.height])
        while ended := self._take_ended_session():
            await Sending(self._failover, self._proofs, ended.queue, ended.anchor).close(cause)
            self._note_written([ended.anchor.height])

    def _note_written(self, heights: Iterable[int]) -> None:
        self._written_height = max([self._written_height, *heights])

    def _session(self, loop: asyncio.AbstractEventLoop | None = None) -> Sending:
        """A forked child has another loop, and starts afresh. A loop that follows a closed one continues its queue."""
        loop = loop or asyncio.get_running_loop()
        if session := self._sessions.get(loop):
            return session
        last = self._take_ended_session()
        queue = last.queue if last else Queue(repeats_are_retries=self._repeats_are_retries)
        return self._sessions.setdefault(
            loop, Sending(self._failover, self._proofs, queue, last.anchor if last else None)
        )

    def _take_ended_session(self) -> Sending | None:
        """Loops that ran side by side each leave a queue. The others stay for later loops, or for `close`."""
        ended = (self._sessions.pop(each, None) for each in list(self._sessions) if each.is_closed())
        return next(filter(None, ended), None)

    def _reading(
        self,
        subject: str | list[str],
        cursor: Cursor | None,
        first: int | Literal['latest'],
        since: date | int | None,
        last: int | Literal['latest'] | None,
        until: date | int | None,
        senders: str | os.PathLike[str] | None,
    ) -> Reading:
        trust = self._require_proofs('consume').trust
        closes = self._replica_closes if is_for_replica.get() else self._consumer_closes
        return Reading(trust, self._nodes, closes, subject, cursor, first, since, last, until, senders)

    async def _next_page(self, reading: Reading) -> None:
        await reading.next_page(self._session().calls, self._written_height)

    def _require_proofs(self, method: str) -> Proofs:
        if self._proofs is None:
            raise ValueError(f'{method} needs the genesis file: pass trust=diseq.Trust(genesis) to Client')
        return self._proofs


def with_expiry(message: Message, expires_at: int) -> Message:
    nonce = message.timestamp or 1 + next(_nonces_of(os.getpid())) % (2**32 - 1)
    return replace(message, expires_at=expires_at, timestamp=nonce)


@cache
def _nonces_of(_process_id: int) -> Iterator[int]:
    """Counts from a random start, because random nonces would soon collide. A forked child gets a start of its own."""
    return itertools.count(secrets.randbits(32))


async def _feed(sending: Sending, stream: Stream, messages: Iterable[Message]) -> None:
    taken_at = time.monotonic()
    try:
        for stream.slots[-1] in messages:
            must_wait = stream.put()
            # This source blocks the event loop, so what it gave must be sent before it is asked again.
            if time.monotonic() - taken_at >= LINGER_SECONDS and not isinstance(messages, list | tuple):
                await sending.flush(stream)
                taken_at = time.monotonic()
            elif must_wait:
                await sending.room(stream)
                taken_at = time.monotonic()
            elif stream.count % _SLICE_MESSAGES == 0:
                await asyncio.sleep(0)
            if stream.is_cut_off:
                return
    finally:
        del messages  # As in `send_many`.


async def _feed_async(sending: Sending, stream: Stream, messages: AsyncIterable[Message]) -> None:
    """In a task, so that an error, the deadline or `close` also ends a wait for the source."""

    async def feed(sources: list[AsyncIterable[Message]]) -> None:
        async for stream.slots[-1] in sources.pop():
            if stream.put():
                await sending.room(stream)
            elif stream.count % _SLICE_MESSAGES == 0:
                await asyncio.sleep(0)

    if isasyncgen(messages) and messages in _cancelled_generators:
        raise ValueError(
            'messages: an earlier send_many ended while it was waiting for this generator, and had to cancel it; '
            'send `unsent` of that error, and then a new one that skips both `sent` and `unsent`'
        )
    # As in `send_many`, no frame keeps a name for the source.
    generators = WeakSet([messages] if isasyncgen(messages) else [])
    task = asyncio.create_task(feed([messages]))
    del messages
    stream.on_end = task.cancel
    try:
        await asyncio.wait([task])
        # A timeout or a task group in the source can cancel the task too, which ends the stream without an error.
        if stream.error is None and not (stream.is_cut_off and task.cancelled()):
            task.result()
    finally:
        await stop([task])
        if task.cancelled():
            _cancelled_generators.update(each for each in generators if each.ag_frame is None)
