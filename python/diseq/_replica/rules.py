"""Runs the program's rules for one message: its request key, `apply`, and the version of the rules.

src/client/sqlite/rules.ts is its counterpart.
"""

import inspect
from collections.abc import Callable, Generator
from contextlib import contextmanager
from typing import NamedTuple
lazy import sqlite3

from .._items import Entry
from .._messages import ENVELOPE_BYTES
from .._verifier.content import split_request
from .functions import Functions
from .keys import REPEAT_OUTCOME, FirstUse, KeyedRequest, hash_of_request, record_repeat, record_use
from .outcomes import Outcome, canonical_json
from .sql import ReplicaError, bad_database, rows_of
from .strict import Strictness

type Apply = Callable[[sqlite3.Connection, Entry], Outcome]
type Init = Callable[[sqlite3.Connection], object]
type Owner = Callable[[sqlite3.Connection, str], str | None]


class Program(NamedTuple):
    """The arguments of `replicate` that decide what the tables hold."""

    apply: Apply
    init: Init | None
    owner: Owner | None
    version: int
    """The highest version that it knows."""


class Rules:
    def __init__(self, db: sqlite3.Connection, program: Program) -> None:
        self._db, self._program = db, program
        self._strictness, self._functions = Strictness(db), Functions(db)
        # The database's version, during `running`.
        self._version = 0

    def close(self) -> None:
        self._functions.close()

    @contextmanager
    def running(self) -> Generator[None]:
        """For a block that calls `init` or `outcome_of` in an open transaction. It first checks the database, as
        another process or a rollback has left it."""
        with self._strictness.guard():
            self._version = 0
            self.check()
            yield

    def check(self) -> None:
        """Checks what the rules have done. Raises ReplicaError `outdated` or `bad-database`."""
        if not self._strictness.check():
            return
        rows = rows_of(self._db, 'SELECT version FROM diseq_rules')
        if not rows or (version := rows[0][0]) < self._version:
            raise bad_database(f'diseq_rules must keep its row, and its version must not fall below {self._version}')
        if version > self._program.version:
            raise ReplicaError(
                f'the application needs version {version} of the rules, but this program knows only version '
                f'{self._program.version}; upgrade its rules and its argument version',
                code='outdated',
            )
        self._version = version

    def reset(self) -> None:
        """Call it after a rollback."""
        self._strictness.reset()

    def init(self) -> None:
        if self._program.init and inspect.isawaitable(self._call(self._program.init)):
            raise TypeError('init: expected a synchronous function')

    def outcome_of(self, entry: Entry) -> str:
        """Applies a message unless its key is known, and returns the outcome as canonical JSON. Call `check` next."""
        if not entry.sender:
            return self._apply(entry, entry.content)
        # `consume` takes a request header off `content`, but at version 0 the header is part of what the rules see.
        signed = entry.data[ENVELOPE_BYTES:]
        key_hash, content = split_request(signed)
        if not (self._version and key_hash):
            return self._apply(entry, signed)
        request = KeyedRequest(entry.sender, self.owner_of(entry.sender), key_hash)
        own = FirstUse(hash_of_request(entry.namespace, content), entry.number)
        if not record_use(self._db, request, own):
            record_repeat(self._db, request, entry.number)
            return REPEAT_OUTCOME
        outcome = self._apply(entry, content)
        # The request may have admitted its own sender.
        if request.owner is None:
            record_use(self._db, request._replace(owner=self.owner_of(entry.sender)), own)
        return outcome

    def owner_of(self, sender: str) -> str | None:
        owner = self._call(self._program.owner, sender) if self._program.owner else None
        if owner is None or (isinstance(owner, str) and '\0' not in owner):
            return owner
        raise TypeError('owner must return a string without NUL, or None for an unknown sender')

    def _apply(self, entry: Entry, content: bytes) -> str:
        return canonical_json(self._call(self._program.apply, _entry_with(entry, content)))

    def _call[T](self, rule: Callable[..., T], *arguments: object) -> T:
        self._functions.refusal = ''
        try:
            return rule(self._db, *arguments)
        except Exception as error:
            if self._functions.refusal and 'user-defined function raised exception' in str(error):
                raise bad_database(self._functions.refusal) from error
            raise
        finally:
            self._strictness.require_no_denial()


class _EntryWithoutNul(Entry):
    @property
    def text(self) -> str:
        return super().text.replace('\0', '\ufffd')


def _entry_with(entry: Entry, content: bytes) -> Entry:
    """The message as `apply` sees it. Many SQL functions cut text at a NUL, so it is replaced as an invalid
    byte is."""
    has_nul = 0 in content or '\0' in entry.namespace
    if content == entry.content and not (has_nul or entry.request_key_hash or entry.may_be_split_blob):
        return entry
    # The constructor of a frozen dataclass would cost more than most rules.
    copy = object.__new__(_EntryWithoutNul if has_nul else Entry)
    vars(copy).update(vars(entry), content=content, namespace=entry.namespace.replace('\0', '\ufffd'))
    # Members on release 0.10.0 lack these fields, and must get the same outcomes.
    vars(copy).update(request_key_hash=None, may_be_split_blob=False)
    return copy
