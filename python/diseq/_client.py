"""The client: everything that talks to nodes."""

import itertools
import math
import os
import re
import secrets
import ssl
import time
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cache, partial
from typing import Any, Literal

import diseq_verify

from ._errors import (
    Error,
    NotSequencedError,
    RefusedError,
    VerificationError,
    WaitTimeoutError,
    checking,
    reading_arguments,
    sentence_of,
)
from ._failover import POLL_SECONDS, Failover, log
from ._items import Cursor, Item, item_of
from ._messages import Message, Position, Sent, in_requests, require_message, require_namespace
from ._node import Node, Request
from ._outbox import OPEN_STATES, OVERDUE_SECONDS, Outbox
from ._signing import Sender
from ._verify import Trust, text_of

# Half of the window in which a signed message counts.
_SIGNED_LIFE_BLOCKS = 4_096
_EXPIRY_CACHE_SECONDS = 1
_WARNING_INTERVAL_SECONDS = 60


class Client:
    """A connection to a network. Create one per process and share it between threads. Durations are in seconds.

    nodes: a URL or several, in failover order; or a mapping from each URL to its token.
    trust: required by `sign`, `proof` and `consume`.
    token: an account's token, for a single node.
    token_file: one token, or a line `URL TOKEN` for each node. It is reread after a rotation.
    timeout: how long a node may be silent.
    busy_timeout: how long to retry while nodes are busy, or are down after one has responded.
    ssl_context: for a client certificate or a private authority.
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
        if token_file == '':
            raise ValueError('token_file: expected a file name')
        # Loading the system's certificates is slow.
        make = partial(Node, timeout=timeout, tls=cache(lambda: ssl_context or ssl.create_default_context()))
        with reading_arguments():
            self._nodes: list[Node] = (
                [diseq_verify.nodes_with_tokens([url], nodes[url] or '', None, make)[0] for url in urls]
                if isinstance(nodes, Mapping)
                else diseq_verify.nodes_with_tokens(urls, token or '', token_file and os.fspath(token_file), make)
            )
        self._trust = trust
        genesis_hash = trust.genesis_hash if trust else None
        self._failover = Failover(self._nodes, busy_timeout=busy_timeout, genesis_hash=genesis_hash)
        self._outbox = Outbox(self._failover)
        self._expiry, self._expiry_until = 0, -math.inf

    def __enter__(self) -> 'Client':
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes idle connections. Nothing is buffered, so no message depends on this."""
        for node in self._nodes:
            node.close()

    def send(self, message: Message) -> Sent:
        """Returns once the message is on a node's disk. It becomes final after the earlier ones of its namespace."""
        return self._outbox.send([require_message(message)])[0]

    def send_many(self, messages: Iterable[Message], *, quota_timeout: float = math.inf) -> list[Sent]:
        """Sends any number of messages in order, in requests of about 1 MB, and stops at the first that fails.

        Each request waits for the account's quota for up to `quota_timeout`, or `busy_timeout` if that is longer.
        """
        sent: list[Sent] = []

        def send_bisecting(request: list[Message]) -> None:
            try:
                sent.extend(self._outbox.send(request, quota_timeout=quota_timeout))
            except RefusedError as error:
                if len(request) == 1 or error.status not in (403, 413, 422):
                    raise
            else:
                return
            send_bisecting(request[: len(request) // 2])
            send_bisecting(request[len(request) // 2 :])

        try:
            for request in in_requests(messages):
                send_bisecting(request)
        except Error as error:
            error.sent = sent
            raise
        return sent

    def send_group(self, messages: Iterable[Message]) -> list[Sent]:
        """Sends messages atomically: one block has all of them, adjacent and in this order, or none has any."""
        group = [require_message(each) for each in messages]
        return self._outbox.send(group, is_group=True) if group else []

    def wait(self, message: Sent | Message | str, *, timeout: float = 60) -> Position:
        """The position of a message or id, once a node reports it as final. Resends it if its node has lost it.

        Raises WaitTimeoutError, or NotSequencedError if it can no longer become final.
        """
        return self.wait_many([message], timeout=timeout)[0]

    def wait_many(self, messages: Iterable[Sent | Message | str], *, timeout: float = 60) -> list[Position]:
        """As `wait`, for all of the messages."""
        if not timeout >= 0:
            raise ValueError('timeout: expected a number of seconds, or math.inf')
        ids = [_id_of(each) for each in messages]
        deadline = time.monotonic() + timeout
        positions: dict[str, Position] = {}
        turns = itertools.count()
        # A node that leaves messages pending may be cut off, so each of the others gets a turn before it does again.
        asked: list[Node] = []

        def poll(node: Node) -> dict[str, dict[str, Any]]:
            if next(turns):
                states = self._outbox.states(node, pending, deadline=deadline)
                if lost := [each for each, state in states.items() if state['state'] == 'unknown']:
                    self._outbox.resend_lost(node, lost)
            asked[:] = [*(each for each in asked if each is not node), node]
            return self._outbox.states(node, pending, OVERDUE_SECONDS, deadline)

        while pending := [each for each in dict.fromkeys(ids) if each not in positions]:
            polled_at = time.monotonic()
            states = self._failover.run(poll, last=asked, timeout=deadline - polled_at)
            positions.update((each, _position_of(s)) for each, s in states.items() if s['state'] not in OPEN_STATES)
            if late := next((each for each in pending if each not in positions), None):
                if time.monotonic() >= deadline:
                    why = f'is not final after {timeout:g} s: it is {states[late]["state"]}'
                    raise WaitTimeoutError(f'message {late} {why}', code='timeout')
                time.sleep(max(0, polled_at + POLL_SECONDS - time.monotonic()))
        return [positions[each] for each in ids]

    def sign(self, message: Message, sender: Sender) -> Message:
        """The signed message. To retry, send the result again: signing again makes a second message.

        A message without `expires_at` gets that of `expiry`, and a random timestamp unless it has one.
        """
        trust = self._require_trust('sign')
        if require_message(message).expires_at is None:
            message = replace(message, expires_at=self.expiry(), timestamp=message.timestamp or secrets.randbits(32))
        return sender.sign(message, trust)

    def expiry(self) -> int:
        """An `expires_at` for a signed message: 4,096 above a final height.

        That height is proven, or a node could inflate it, withhold the message, and submit it much later.
        """
        trust = self._require_trust('expiry')
        heights: list[int] = []
        asked: list[Node] = []

        def ask(node: Node) -> bool:
            status = self._failover.call(node, Request('status')).body
            height = status.get('finalHeight')
            request = Request('headers', {'from': height, 'limit': 1, 'sets': 'true'})
            heights.append(0 if height == 0 else self._proven(trust, node, request, 'header-chain')[1]['to'])
            asked.append(node)
            return status.get('isReady') is not False

        if time.monotonic() >= self._expiry_until:
            # A node that is catching up may lag by more than a message's life, so the others are asked too.
            for _ in self._nodes:
                if self._failover.run(ask, last=asked):
                    break
            self._expiry = max(heights) + _SIGNED_LIFE_BLOCKS
            self._expiry_until = time.monotonic() + _EXPIRY_CACHE_SECONDS
        return self._expiry

    def proof(self, message: Position | Sent | Message | str) -> dict[str, Any]:
        """The verified proof of a final message, as JSON that anybody can check with the genesis file.

        Given a Position, it proves that position. Raises RefusedError if no node has the message as final.
        """
        trust, message_id = self._require_trust('proof'), _id_of(message)
        query: dict[str, object] = {'sets': 'true'}
        expected: dict[str, object] = {'id': message_id}
        if isinstance(message, Position):
            query['height'] = message.height
            expected.update(height=message.height, index=message.index)

        def ask(node: Node) -> dict[str, Any]:
            request = Request(f'messages/{message_id}/proof', query)
            proof, proven = self._proven(trust, node, request, 'finality-proof')
            if any(proven[name] != value for name, value in expected.items()):
                why = f'proves message {proven["id"]} at {proven["height"]}/{proven["index"]} instead'
                raise VerificationError(f'{node.url} {why}', code='other-message', node=node.url)
            return proof

        return self._failover.run(ask)

    def consume(
        self,
        namespace: str,
        *,
        cursor: Cursor | None = None,
        first: int = 1,
        last: int | Literal['latest'] | None = None,
        senders: str | os.PathLike[str] | None = None,
    ) -> Iterator[Item]:
        """Yields a namespace's messages, verified and without gaps. Store each item's cursor with its effects.

        Starts after `cursor`, or else at block `first`. Ends after block `last`, or else waits for more.
        `senders` is the path of a list of senders; the messages of all others are then `Skipped`.
        """
        trust = self._require_trust('consume')
        require_namespace(namespace)
        if not isinstance(first, int) or first < 0 or not (last in (None, 'latest') or isinstance(last, int)):
            raise ValueError("first and last: expected block heights; last may also be 'latest'")
        if not isinstance(cursor, dict | None):
            raise TypeError(f"cursor: expected an item's cursor, got {type(cursor).__name__}; JSON needs json.loads")
        with reading_arguments():
            listed = None if senders is None else diseq_verify.read_file(os.fspath(senders), diseq_verify.read_senders)
        warned_at: dict[tuple[str, str], float] = {}

        def warn(url: str, refusal: diseq_verify.Refused) -> None:
            if time.monotonic() - warned_at.get((url, refusal.args[0]), -math.inf) >= _WARNING_INTERVAL_SECONDS:
                warned_at[url, refusal.args[0]] = time.monotonic()
                log.warning('%s: %s', url, sentence_of(refusal, *refusal.args))

        def items() -> Iterator[Item]:
            blocks = first, math.inf if last is None else last
            with checking():
                found = diseq_verify.consume(
                    trust._genesis, self._nodes, namespace, cursor, *blocks, listed, trust._checkpoint, warn
                )
                yield from map(item_of, found)

        return items()

    def get(self, path: str, params: Mapping[str, object] | None = None) -> dict[str, Any]:
        """The unverified JSON of any route, such as `/v1/status`, with the client's tokens and failover."""
        if not path.startswith('/v1/'):
            raise ValueError(f'path: expected a route that starts with /v1/, got {path!r}')
        given = {name: value for name, value in (params or {}).items() if value is not None}
        query = {name: str(value).lower() if isinstance(value, bool) else value for name, value in given.items()}
        request = Request(path.removeprefix('/v1/'), query)
        return self._failover.run(lambda node: self._failover.call(node, request).body)

    def _proven(self, trust: Trust, node: Node, request: Request, kind: str) -> tuple[dict[str, Any], dict[str, Any]]:
        """A node's proof, and what it proves."""
        proof = self._failover.call(node, request).body
        with checking(node.url):
            diseq_verify.demand(proof.get('type') == f'diseq/1/{kind}', 'other-type')
            return proof, diseq_verify.verify(trust._anchor, text_of(proof))

    def _require_trust(self, method: str) -> Trust:
        if self._trust is None:
            raise ValueError(f'{method} needs the genesis file: pass trust=diseq.Trust(genesis) to Client')
        return self._trust


def _id_of(message: Position | Sent | Message | str) -> str:
    if isinstance(message, Position | Sent | Message):
        return message.id
    if not isinstance(message, str):
        raise TypeError(f'expected a message or its id, got {type(message).__name__}')
    digits = message.strip().lower().removeprefix('0x')
    if not re.fullmatch('[0-9a-f]{64}', digits):
        raise ValueError(f'expected a message id of 64 hex digits, got {message!r}')
    return digits


def _position_of(state: dict[str, Any]) -> Position:
    if state['state'] != 'final':
        reason = f': {state["reason"]}' if 'reason' in state else ''
        why = diseq_verify.printable(f'message {state["id"]} is {state["state"]}{reason}')
        raise NotSequencedError(why, code=state['state'])
    return Position(state['height'], state['index'], state['id'])
