"""A digest of tables.

docs/reference/replica-formats.md defines it, and test/vectors/replica-tables.json has examples.
"""

import hashlib
import struct
from collections.abc import Iterator, Sequence
lazy import sqlite3

from .sql import OF_APPLICATION, has_table, plain_cursor, row_of, text_of


def digest_tables(db: sqlite3.Connection, tables: Sequence[str] | None = None) -> str:
    """A hash of the names, values and types in these tables, by default all of the application's.

    It does not depend on the driver, on the order of rows or columns, or on empty tables. It reads and sorts every row,
    without generated columns.
    """
    if isinstance(tables, str):
        raise TypeError('tables: expected a list of names')
    # A virtual table's shadow tables, such as a full-text index, depend on where transactions ended.
    kinds = "schema = 'main' AND type IN ('table', 'virtual')"
    known = _names_in(db, f'pragma_table_list WHERE {kinds} AND {OF_APPLICATION}')
    wanted = set(known if tables is None else tables)
    if unknown := wanted.difference(known):
        raise ValueError(f'tables: the application has no table {min(unknown)!r}')
    return _continued('0' * 64, db, sorted(wanted))


def digest_state(db: sqlite3.Connection) -> str:
    """Adds what decides later results: the counters of AUTOINCREMENT, and the version of the rules, unless it is 1.
    `digest_tables` itself cannot cover them, because the audits in old logs must keep their outcomes."""
    counters = ['sqlite_sequence'] if has_table(db, 'sqlite_sequence') else []
    rules = ['diseq_rules'] if row_of(db, 'SELECT 1 FROM diseq_rules WHERE version != 1') else []
    return _continued(digest_tables(db), db, counters + rules)


def _continued(digest: str, db: sqlite3.Connection, tables: Sequence[str]) -> str:
    for table in tables:
        for line in _lines_of(db, table):
            digest = hashlib.sha256((digest + line).encode()).hexdigest()
    return digest


def _lines_of(db: sqlite3.Connection, table: str) -> Iterator[str]:
    """SQLite encodes all but REAL values, so that no driver converts them. Its text for a REAL varies by version."""
    columns = [_quoted(name) for name in _names_in(db, "pragma_table_info(?, 'main')", table)]
    cells = ','.join(
        f"CASE typeof({name}) WHEN 'real' THEN {name} ELSE typeof({name}) || hex({name}) END AS c{at}"
        for at, name in enumerate(columns)
    )
    order = ','.join(str(at + 1) for at in range(len(columns)))
    for at, row in enumerate(plain_cursor(db).execute(f'SELECT {cells} FROM main.{_quoted(table)} ORDER BY {order}')):
        if at == 0:
            yield ','.join([_quoted(table), *columns])
        yield ','.join(map(_cell_of, row))


def _cell_of(value: object) -> str:
    # -0.0 and 0.0 sort as equal, so they must have one encoding.
    return 'real' + struct.pack('>d', value or 0.0).hex() if isinstance(value, float) else text_of(value)


def _names_in(db: sqlite3.Connection, source: str, *values: str) -> list[str]:
    return [text_of(name) for (name,) in plain_cursor(db).execute(f'SELECT name FROM {source} ORDER BY name', values)]


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
