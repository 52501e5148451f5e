"""Finds what in a schema is known to split replicas. test/vectors/replica-tables.json holds TypeScript to the same."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, NamedTuple

from ._replica_determinism import call_problems, tokens_of, unquoted
from ._replica_sql import OF_APPLICATION, plain_cursor, text_of

if TYPE_CHECKING:
    import sqlite3

# Comments, literals and quoted names.
_INERT = r"""--[^\n]*|/\*[\s\S]*?(?:\*/|$)|(?:'[^']*')+|"[^"]*"|`[^`]*`|\[[^\]]*\]"""

_HAZARDS = [
    (r'^create virtual|^create table(?![\s\S]*\)[^)]*\bstrict\b[^)]*$)', 'is not STRICT'),
    (r'(?<!\bnot) deferrable initially deferred\b', 'has a deferred foreign key'),
    (r'\b(conflict |or |raise ?\( ?)rollback\b', 'can roll back the transaction'),
]
_FOREIGN_KEY = r'\breferences\b', 'has a foreign key, which only some drivers enforce'


class _Definition(NamedTuple):
    name: str
    is_view: bool
    text: str
    tokens: list[str]


def schema_problems(db: sqlite3.Connection, *, is_strict: bool) -> list[str]:
    """One phrase for each finding in the tables, the triggers, and the views that triggers use."""
    patterns = _HAZARDS if is_strict else [*_HAZARDS, _FOREIGN_KEY]
    problems: list[str] = []
    for name, _, text, tokens in _affecting_tables(_definitions_of(db)):
        words = _words_of(text)
        found = [problem for pattern, problem in patterns if re.search(pattern, words, re.ASCII)]
        problems += (f'{name} {problem}' for problem in [*found, *call_problems(db, tokens)])
    return problems


def _definitions_of(db: sqlite3.Connection) -> list[_Definition]:
    query = f"SELECT name, type, sql FROM sqlite_master WHERE type IN ('table', 'trigger', 'view') AND {OF_APPLICATION}"
    rows = (map(text_of, row) for row in plain_cursor(db).execute(f'{query} ORDER BY rowid').fetchall())
    return [_Definition(name, kind == 'view', text, tokens_of(text)) for name, kind, text in rows]


def _affecting_tables(definitions: list[_Definition]) -> list[_Definition]:
    """A view that no trigger reads, even through other views, may serve the application's queries as it likes."""
    reached = [each for each in definitions if not each.is_view]
    for definition in reached:
        names = set() if definition.tokens[1] == 'table' else set(map(unquoted, definition.tokens))
        reached.extend([each for each in definitions if each.name.lower() in names and each not in reached])
    return [each for each in definitions if each in reached]


def _words_of(definition: str) -> str:
    """In lower case with single spaces. Literals and quoted names are emptied."""
    emptied = re.sub(_INERT, lambda match: ' ' if match[0][0] in '-/' else " '' ", definition.lower())
    return re.sub(r'\s+', ' ', emptied.replace(')', ') '))
