"""Finds what in a schema is known to split replicas. test/vectors/replica-tables.json holds TypeScript to the same."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from ._replica_sql import OF_APPLICATION, plain_cursor, text_of

if TYPE_CHECKING:
    import sqlite3

# Comments, literals and quoted names.
_INERT = r"""--[^\n]*|/\*[\s\S]*?(?:\*/|$)|(?:'[^']*')+|"[^"]*"|`[^`]*`|\[[^\]]*\]"""
_TIME_FUNCTION = r'\b(date|time|datetime|julianday|unixepoch|strftime|timediff)\s*\('

_HAZARDS = [
    (r'^create virtual|^create table(?![\s\S]*\)[^)]*\bstrict\b[^)]*$)', 'is not STRICT'),
    (r'(?<!\bnot) deferrable initially deferred\b', 'has a deferred foreign key'),
    (r'\b(conflict |or |raise ?\( ?)rollback\b', 'can roll back the transaction'),
    (
        r"\bcurrent_(date|time|timestamp)\b|\brandom(blob)? ?\(|\bstrftime ?\( ?'' ?\)|"
        rf"{_TIME_FUNCTION}( ?\)|[^)]*'\w+')",
        'depends on the clock, the time zone or random numbers',
    ),
]
_FOREIGN_KEY = r'\breferences\b', 'has a foreign key, which only some drivers enforce'


def schema_problems(db: sqlite3.Connection, *, is_strict: bool) -> list[str]:
    """One phrase for each finding in the tables and triggers."""
    query = f"SELECT name, sql FROM sqlite_master WHERE type IN ('table', 'trigger') AND {OF_APPLICATION}"
    problems = []
    for row in plain_cursor(db).execute(f'{query} ORDER BY rowid').fetchall():
        name, definition = map(text_of, row)
        words = _words_of(definition)
        for pattern, problem in _HAZARDS if is_strict else [*_HAZARDS, _FOREIGN_KEY]:
            if re.search(pattern, words, re.ASCII):
                problems.append(f'{name} {problem}')
    return problems


def _words_of(definition: str) -> str:
    """In lower case with single spaces. Literals and quoted names are emptied, except those for the local time."""

    def emptied(match: re.Match[str]) -> str:
        if match[0] in ("'now'", "'localtime'", "'utc'"):
            return match[0]
        return ' ' if match[0][0] in '-/' else " '' "

    return re.sub(r'\s+', ' ', re.sub(_INERT, emptied, definition.lower()).replace(')', ') '))
