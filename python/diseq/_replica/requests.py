"""The rules of a replica's `submit`. It stores nothing: the key travels in the message, and every replica skips a
repeat, so signing again is always safe. src/client/sqlite/requests.ts is its counterpart."""

import secrets
from collections.abc import Callable, Generator
from contextlib import AbstractContextManager
from dataclasses import replace
from functools import partial
from typing import Any, NamedTuple
lazy import sqlite3

from .._errors import Error
from .._messages import Message, Position, require_message
from .._proofs.proofs import SIGNED_LIFE_BLOCKS
from .._sending.signing import Sender
from .._verifier.subjects import unescaped_pattern
from .earlier import EarlierRequest, earlier_requests
from .keys import TAG, KeyedRequest, first_use_of, hash_of_key, hash_of_request
from .queries import position_in
from .sql import ReplicaError, row_of, text_of
from .steps import Latest, OwnerOf, Pause, Send, Sign, Step, Until
from .store import Application

# Returns the outcome as canonical JSON once the replica has it. No such text is empty.
type _Find = Callable[[sqlite3.Connection], str | None]

_RESIGNING_PAUSE_SECONDS = 0.05
_AT_VERSION_0 = (
    'submit takes no new keys at version 0 of the rules, because a member on an earlier release would misread them; '
    'upgrade every member, give all the arguments owner and version=1, and then send a signed message for which apply '
    'sets diseq_rules.version to 1'
)


class Host(NamedTuple):
    """The replica that applies the requests."""

    application: Application
    sender: Sender | None
    reading: Callable[[], AbstractContextManager[sqlite3.Connection]]
    """Raises once the program has closed the replica or its client."""
    is_caught_up: Callable[[], bool]
    """Raises if the replica has stopped."""


def note_fate(error: Error) -> None:
    """The client knows only of this call's message, but an earlier call may have sent the same key."""
    if not isinstance(error, ReplicaError):
        error.may_become_final = True


class Request:
    """One call of `submit`."""

    def __init__(self, host: Host, message: Message, key: str) -> None:
        if host.sender is None:
            raise ValueError('submit needs a key to sign with: pass sender=diseq.Sender.load(file) to replicate')
        if not isinstance(key, str) or not key:
            raise ValueError('key: expected a non-empty string')
        name = require_message(message).namespace
        names = [str(unescaped_pattern(each)) for each in host.application.namespaces]
        # The replica would never see such a message, so the call would never end.
        if not name or not any(name.startswith(each[:-1]) if each[-1] == '*' else name == each for each in names):
            raise ValueError(f'namespace: expected one that the replica reads, got {name!r}')
        self._host, self._sender, self._message, self._key = host, host.sender, message, key
        self._key_hash, self._request_hash = hash_of_key(key), hash_of_request(name, message.data)

    def steps(self) -> Generator[Step, Any, str]:
        """Yields what takes time, is sent the result, and returns the outcome as canonical JSON."""
        earlier = yield from self._earlier()
        return (yield from self._settle_earlier(earlier) if earlier else self._settle())

    def _until[T](self, find: Callable[[sqlite3.Connection], T | None]) -> Until:
        def read() -> T | None:
            with self._host.reading() as db:
                if (found := find(db)) is None:
                    self._host.is_caught_up()
                return found

        return Until(read)

    def _settle(self) -> Generator[Step, Any, str]:
        message, sender = self._message, self._sender
        while True:
            find = partial(self._outcome_in, (yield OwnerOf(sender.public_key)))
            if known := (yield self._until(partial(self._outcome_or_turn, find))):
                return str(known)
            if message.expires_at is not None:
                yield from self._require_near(message.expires_at)
            keyed = replace(message, data=TAG + self._key_hash + message.data, timestamp=secrets.randbits(32) or 1)
            signed = yield Sign(keyed, sender)
            yield from self._send(signed, find)
            if outcome := (yield self._until(partial(_outcome_by, signed.expires_at, find))):
                return str(outcome)
            if message.expires_at is not None:
                raise self._error('has expired', 'expired')
            yield Pause(_RESIGNING_PAUSE_SECONDS)

    def _outcome_in(self, owner: str | None, db: sqlite3.Connection) -> str | None:
        if not (first := first_use_of(db, KeyedRequest(self._sender.public_key, owner, self._key_hash))):
            return None
        if first.request_hash != self._request_hash:
            raise self._conflict()
        if not (row := row_of(db, 'SELECT outcome FROM diseq_outcomes WHERE number = ?', first.number)):
            raise self._pruned()
        return text_of(row[0])

    def _outcome_or_turn(self, find: _Find, db: sqlite3.Connection) -> str | None:
        """The outcome; or '' once the request may be sent."""
        if outcome := find(db):
            return outcome
        # Read first, because the replica may reach version 1 in between.
        application, is_caught_up = self._host.application, self._host.is_caught_up()
        has_keys = row_of(db, 'SELECT version FROM diseq_rules')[0] > 0
        if not has_keys and is_caught_up:
            raise ReplicaError(_AT_VERSION_0, code='outdated')
        # Before block `first`, a message could become final where the replica does not look.
        return '' if has_keys and position_in(db)[0] >= application.first - 1 else None

    def _require_near(self, expires_at: int) -> Generator[Step, Any]:
        """Raises ValueError if the next block would count the message as unsigned."""
        needed = expires_at - SIGNED_LIFE_BLOCKS
        yield self._until(lambda db: position_in(db)[0] >= needed or self._host.is_caught_up() or None)
        height, cursor = yield self._until(position_in)
        # Even at a lag of 0, the caller may know of blocks that are still on their way to the replica.
        if height < needed and (height := max(height, (yield Latest(cursor)))) < needed:
            raise ValueError(
                f'expires_at: expected a block height up to {height + SIGNED_LIFE_BLOCKS}, got {expires_at}; '
                'the signature would not count'
            )

    def _send(self, message: Message, find: _Find) -> Generator[Step, Any, int | None]:
        """Returns the height at which a node reports the message as final, if one does."""
        result: Position | Error = yield Send(message)
        if isinstance(result, Position):
            return result.height
        # A node that reports `expired` may be faulty, and one that has pruned (410) cannot tell. The replica can.
        if result.code == 'expired' or result.status == 410 or (yield self._until(lambda db: find(db) or '')):
            return None
        self._host.is_caught_up()
        raise result

    def _earlier(self) -> Generator[Step, Any, EarlierRequest | None]:
        """This member's request of version 0 with that key."""
        found: list[EarlierRequest] = yield self._until(lambda db: earlier_requests(db, self._key))
        own = next((each for each in found if each.sender == self._sender.public_key), None)
        if found and not own:
            owner, owners = (yield OwnerOf(self._sender.public_key)), {}
            for each in found:
                owners[each] = yield OwnerOf(each.sender)
            own = next((each for each in found if owner is not None and owners[each] == owner), None)
            # Where `owner` cannot tell, an equal request may be this member's from before a rotation.
            if not own and any(each.has(self._message) and None in (owner, owners[each]) for each in found):
                why = 'may have been applied at version 0, under a signing key for which owner names nobody'
                raise self._error(why, 'pruned')
        if own and not own.has(self._message):
            raise self._conflict()
        return own

    def _settle_earlier(self, earlier: EarlierRequest) -> Generator[Step, Any, str]:
        find = earlier.outcome_in
        if known := (yield self._until(lambda db: find(db) or ('' if self._host.is_caught_up() else None))):
            return str(known)
        height, _ = yield self._until(position_in)
        if (yield self._until(earlier.is_unsendable)):
            raise self._pruned()
        final = (yield from self._send(earlier.message, find)) if height < earlier.expires_at else None
        if outcome := (yield self._until(partial(_outcome_by, final or earlier.expires_at, find))):
            return str(outcome)
        if final or (yield self._until(earlier.may_be_pruned)):
            raise self._pruned()
        expired = self._error('of version 0 has expired; submit it with a new key', 'expired')
        # A key of version 0 has only that one message.
        expired.may_become_final = False
        raise expired

    def _error(self, what: str, code: str) -> ReplicaError:
        return ReplicaError(f'the request {self._key!r} {what}', code=code)

    def _conflict(self) -> ReplicaError:
        return ReplicaError(f'the key {self._key!r} belongs to a different request', code='key-conflict')

    def _pruned(self) -> ReplicaError:
        return self._error('may have been applied, but its outcome is pruned', 'pruned')


def _outcome_by(height: int, find: _Find, db: sqlite3.Connection) -> str | None:
    """The outcome; or '' if the replica has applied that block without finding it."""
    # Read first, because the replica may commit in between.
    is_over = position_in(db)[0] >= height
    return find(db) or ('' if is_over else None)
