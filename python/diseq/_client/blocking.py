"""The blocking client. It runs an AsyncClient in the background, and the user's iterables in the user's thread."""

import math
import os
import ssl
import sys
import threading
from collections.abc import Callable, Generator, Iterable, Mapping, Sequence
from datetime import date
from typing import Any, Literal, Self, overload

from .._errors import waiting
from .._items import Cursor, Item
from .._messages import Message, Position, Sent, require_message
from .._proofs.delivery import Delivery
from .._proofs.trust import Trust
from .._reading.reading import subject_of
from .._runtime.background import background
from .._sending.signing import Sender
from .._sending.submission import Stream, Submission
from .._verifier.iterators import ResumableIterator
from .asynchronous import AsyncClient, with_expiry


class Client:
    """A connection to a network. Create one and share it between threads and forks. Durations are in seconds.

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
        self._core = AsyncClient(
            nodes,
            trust=trust,
            token=token,
            token_file=token_file,
            timeout=timeout,
            busy_timeout=busy_timeout,
            ssl_context=ssl_context,
            repeats_are_retries=repeats_are_retries,
        )
        # The threads that are leaving a `with` block, each with its exception.
        self._exiting: dict[int, BaseException | None] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _traceback: object) -> None:
        self._exiting[threading.get_ident()] = error
        try:
            self.close()
        finally:
            self._exiting.pop(threading.get_ident(), None)

    def close(self) -> None:
        """Delivers the queued messages, waits until they are final, and closes the connections. A later call opens new
        ones. Running sends finish, but take nothing more from an iterable. Other calls end with AbortedError, and a
        consumer without `last` ends without an error.

        Raises an Error with `ids` if messages cannot become final, or if none has for `busy_timeout` (at least 10 s).
        """
        # No other call can be running by then.
        if not sys.is_finalizing():
            thread = threading.get_ident()
            background().run(self._core._close(thread if thread in self._exiting else None, self._exiting.get(thread)))

    def send(self, message: Message, *, timeout: float = math.inf) -> Sent:
        """Returns once the message is on a node's disk. It becomes final after the earlier ones of its namespace.

        Raises DuplicateError if it is unsigned and repeats an earlier message.
        """
        return self._send(Submission(self._core._failover, [message], timeout))[0]

    def send_many(
        self, messages: Iterable[Message], *, quota_timeout: float | None = math.inf, timeout: float = math.inf
    ) -> list[Sent]:
        """Sends any number of messages, in order within each namespace, and stops at the first that fails.

        Each request waits for the account's quota for up to `quota_timeout`, or `busy_timeout` if that is longer.
        """
        thread = background()
        sending = self._core._session(thread.loop)

        def advance(stream: Stream) -> None:
            thread.loop.call_soon_threadsafe(sending.advance, stream)

        with Stream(self._core._failover, timeout, quota_timeout, advance) as stream:
            try:
                advance(stream)
                for stream.slots[-1] in messages:
                    if stream.put():
                        thread.run(sending.room(stream))
                    # A slow source may not block this call for hours, and warnings cannot wait that long.
                    elif thread.records:
                        thread.emit_records()
                return thread.run(sending.send(stream))
            except BaseException as error:
                del messages  # As in AsyncClient.
                thread.run(sending.salvage(stream, error))
                raise

    def send_group(self, messages: Iterable[Message], *, timeout: float = math.inf) -> list[Sent]:
        """Sends messages atomically: one block has all of them, adjacent and in this order, or none has any.

        A message that is also sent outside the group may split it. `wait_many` checks the result for that.
        """
        return self._send(Submission(self._core._failover, messages, timeout, is_group=True))

    def wait(self, message: Sent | Message | str, *, timeout: float = 60) -> Position:
        """The position of a message or id, once it is final. With `trust`, it is proven.

        Raises WaitTimeoutError, or OutcomeUnknownError if it has expired or the nodes refuse it.
        """
        return self.wait_many([message], timeout=timeout)[0]

    def wait_many(self, messages: Iterable[Sent | Message | str], *, timeout: float = 60) -> list[Position]:
        """As `wait`, for all of the messages. Raises RefusedError if results of `send_group` are final, but apart."""
        listed = list(messages)
        with waiting():
            return background().run(self._core.wait_many(listed, timeout=timeout))

    def sign(self, message: Message, sender: Sender, *, timeout: float = math.inf) -> Message:
        """The signed message. To retry, send the result again: signing again makes a second message.

        A message without `expires_at` gets that of `expiry`, and a new timestamp unless it has one. One with
        `expires_at` needs a timestamp of its own.
        """
        trust = self._core._require_proofs('sign').trust
        if require_message(message).expires_at is None:
            message = with_expiry(message, self.expiry(timeout=timeout))
        return sender.sign(message, trust)

    def expiry(self, *, timeout: float = math.inf) -> int:
        """An `expires_at` for a signed message: 4,096 above a final height.

        That height is proven, or a node could inflate it, withhold the message, and submit it much later.
        """
        recent = self._core._require_proofs('expiry').recent_expiry()
        return recent or background().run(self._core.expiry(timeout=timeout))

    def proof(self, message: Position | Sent | Message | str, *, timeout: float = math.inf) -> dict[str, Any]:
        """The verified proof of a final message, as JSON that anybody can check with the genesis file.

        Given a Position, it proves that position. Raises RefusedError if no node has the message as final.
        """
        return background().run(self._core.proof(message, timeout=timeout))

    @overload
    def check_delivery(self, message: Message, *, timeout: float = ...) -> Delivery: ...
    @overload
    def check_delivery(self, message: Iterable[Message], *, timeout: float = ...) -> list[Delivery]: ...
    def check_delivery(
        self, message: Message | Iterable[Message], *, timeout: float = math.inf
    ) -> Delivery | list[Delivery]:
        """Proves whether a signed message, or each of a list, is `final`, is still `pending`, will `never` be final, or
        cannot be judged because its blocks are `pruned`. It sends nothing, and trusts no node.

        Only `never` permits signing again. Raises ValueError without a namespace or a valid signature, or while the
        message is final too early to count.
        """
        # The caller's iterable may belong to this thread, as a database cursor does.
        messages = [message] if isinstance(message, Message) else list(message)
        deliveries = background().run(self._core.check_delivery(messages, timeout=timeout))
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
    ) -> Generator[Item]:
        """Yields a namespace's messages, verified and without gaps. Store each item's cursor with its effects.

        Instead of `namespace`, `namespaces` selects several in the chain's order: up to 32 names, in which a final `*`
        matches any rest.

        Starts after `cursor`; or else at block `first`, after the `'latest'` one, or at the time `since`, which is a
        datetime with a time zone, a date in UTC, or an item's `time`. Ends after block `last`, or before the time
        `until`, an end that a later block must prove already; or else waits for more until `close`.
        `senders` is the path of a list of senders, reread for each page; the messages of all others are `Skipped`.

        After a timeout, an interruption or an error, the next call continues with the same item.
        """
        reading = self._core._reading(subject_of(namespace, namespaces), cursor, first, since, last, until, senders)

        def read(count: int) -> list[Item]:
            reading.thread = threading.get_ident()
            while (items := reading.items_after(count)) is None:
                background().run(self._core._next_page(reading))
            return items

        return ResumableIterator(read, reading.cancel)

    def get(
        self, path: str, params: Mapping[str, object] | None = None, *, timeout: float = math.inf
    ) -> dict[str, Any]:
        """The unverified JSON of any route, such as `/v1/status`, with the client's tokens and failover."""
        return background().run(self._core.get(path, dict(params or {}), timeout=timeout))

    def _send(self, submission: Submission) -> list[Sent]:
        thread = background()
        sending = self._core._session(thread.loop)

        def start(on_end: Callable[[], object]) -> None:
            submission.on_end = on_end
            sending.complete(submission)

        with submission:
            thread.block(start, lambda: sending.abandon(submission))
            return submission.result()
