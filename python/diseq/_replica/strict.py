"""Gives every driver the same settings, and refuses state that a restart would lose or that only a commit would check.

src/client/sqlite/strict.ts is its counterpart.
"""

import re
from collections.abc import Generator
from contextlib import contextmanager, suppress
lazy import sqlite3

from .rowids import keep_rowids
from .sql import OF_APPLICATION, bad_database, row_of, rows_of, text_of

# The flags that change what a statement does, and whose default a driver or a build of SQLite may choose.
_FLAGS = {
    'foreign_keys': 1,
    'defer_foreign_keys': 0,
    'recursive_triggers': 0,
    'ignore_check_constraints': 0,
    'legacy_alter_table': 0,
    'reverse_unordered_selects': 0,
    'count_changes': 0,
    'full_column_names': 0,
    'short_column_names': 1,
    'trusted_schema': 1,
}
_HAS_OTHER_LIKE = "SELECT 1 WHERE 'a' NOT LIKE 'A' OR 'é' LIKE 'É'"
_OUTSIDE = (
    "SELECT 'the TEMP ' || type || ' ' || name FROM sqlite_temp_master WHERE name NOT GLOB 'sqlite_*' "
    "UNION ALL SELECT 'the attached database ' || name FROM pragma_database_list WHERE seq > 1"
)
# Comments, literals and quoted names.
_INERT = r"""--[^\n]*|/\*[\s\S]*?(?:\*/|$)|(?:'[^']*')+|"[^"]*"|`[^`]*`|\[[^\]]*\]"""
# Both act on the whole transaction, so their effect would depend on where a page ends.
_HAZARDS = [
    (r'(?<!\bnot) deferrable initially deferred\b', 'has a deferred foreign key'),
    (r'\b(conflict |or |raise ?\( ?)rollback\b', 'can roll back the transaction'),
]
_SQLITE_OK, _SQLITE_DENY, _SQLITE_READ, _SQLITE_TRANSACTION = 0, 1, 20, 22
# The authorizer's codes for DELETE, INSERT, READ, SELECT, UPDATE, FUNCTION, SAVEPOINT and RECURSIVE.
_ROW_ACTIONS = {9, 18, 20, 21, 23, 31, 32, 33}
_NO_COMMIT = (
    'apply and init must not commit or roll back, as "with db", executescript and a plain Session of SQLAlchemy do; '
    'use a savepoint'
)


class Strictness:
    def __init__(self, db: sqlite3.Connection) -> None:
        """Configures the connection."""
        self._db, self._has_denied = db, False
        self._checked_schema: object = None
        # Only a newly compiled statement can change the schema or a flag, because a change expires the cached ones.
        self._may_have_changed = True
        # Whether a statement that writes to `diseq_rules` was compiled during `guard`, whose start expires all others.
        self._may_write_rules = False
        # Otherwise SQLite reads a misspelled "column" as text, where JavaScript's drivers throw.
        db.setconfig(sqlite3.SQLITE_DBCONFIG_DQS_DML, False)
        db.setconfig(sqlite3.SQLITE_DBCONFIG_DQS_DDL, False)
        self._set_flags()

    def reset(self) -> None:
        """Undoes what a failed message has done to the connection, which a rollback does not."""
        for (name,) in rows_of(self._db, 'SELECT name FROM pragma_database_list WHERE seq > 1'):
            row_of(self._db, 'DETACH ?', text_of(name))
        self._set_flags()

    def _set_flags(self) -> None:
        db = self._db
        for name, value in _FLAGS.items():
            row_of(db, f'PRAGMA {name} = {value}')
        # This pragma also makes LIKE non-deterministic, and so invalid in an index, even if it changes nothing.
        if row_of(db, _HAS_OTHER_LIKE):
            row_of(db, 'PRAGMA case_sensitive_like = OFF')
        if row_of(db, _HAS_OTHER_LIKE):
            raise bad_database('SQLite cannot reset LIKE during a query; finish every query first')

    @contextmanager
    def guard(self) -> Generator[None]:
        """Keeps the rules from ending the transaction, so that an attempt leaves the database intact."""
        self._may_have_changed, self._may_write_rules = True, False
        self._db.set_authorizer(self._authorize)
        try:
            yield
        finally:
            self._has_denied = False
            # SQLAlchemy closes a connection that it cannot roll back.
            with suppress(self._db.ProgrammingError):
                self._db.set_authorizer(None)

    def require_no_denial(self) -> None:
        """A denial counts even if the rule has caught its error."""
        if self._has_denied:
            raise bad_database(_NO_COMMIT)

    def check(self) -> bool:
        """Call it after each message, because a later one may undo the problem. Raises ReplicaError `bad-database`.

        Returns whether `diseq_rules` may have changed.
        """
        if self._may_have_changed:
            is_changed = self._schema_version() != self._checked_schema
            if problem := (is_changed and self._problem_of_schema()) or self._problem_of_connection():
                raise bad_database(problem)
            # The check at a start only reads, because another worker may hold the lock.
            if is_changed and self._db.in_transaction:
                keep_rowids(self._db)
                self._checked_schema = self._schema_version()
            self._may_have_changed = False
            return True
        return self._may_write_rules

    def _schema_version(self) -> object:
        return row_of(self._db, 'PRAGMA schema_version')[0]

    def _authorize(self, action: int, table: str | None, *_: object) -> int:
        self._may_write_rules |= table == 'diseq_rules' and action != _SQLITE_READ
        self._may_have_changed |= action not in _ROW_ACTIONS
        self._has_denied |= action == _SQLITE_TRANSACTION
        return _SQLITE_DENY if action == _SQLITE_TRANSACTION else _SQLITE_OK

    def _problem_of_schema(self) -> str | None:
        query = f"SELECT name, sql FROM sqlite_master WHERE type IN ('table', 'trigger') AND {OF_APPLICATION}"
        for name, text in rows_of(self._db, query):
            for pattern, problem in _HAZARDS:
                if re.search(pattern, _words_of(text_of(text)), re.ASCII):
                    return f'{text_of(name)} {problem}'
        return None

    def _problem_of_connection(self) -> str | None:
        changed = [name for name, value in _FLAGS.items() if row_of(self._db, f'PRAGMA {name}')[0] != value]
        if changed or row_of(self._db, _HAS_OTHER_LIKE):
            return f'the rules must not change PRAGMA {changed[0] if changed else "case_sensitive_like"}'
        outside = row_of(self._db, _OUTSIDE)
        return f'{text_of(outside[0])} is not replicated; keep all state in the main database' if outside else None


def _words_of(definition: str) -> str:
    """In lower case with single spaces. Literals and quoted names are emptied."""
    emptied = re.sub(_INERT, lambda match: ' ' if match[0][0] in '-/' else " '' ", definition.lower())
    return re.sub(r'\s+', ' ', emptied.replace(')', ') '))
