"""Replaces SQLite's functions whose result can differ between replicas, including those of later versions, by ones that
raise. Unlike an authorizer, this also covers column defaults and arguments that come from data.

src/client/sqlite/functions.ts is its counterpart.
"""

import re
from functools import partial
from typing import Any, NoReturn
lazy import sqlite3

from .sql import row_of, rows_of, text_of

# Their result depends only on their arguments, or on what the rules have done since the last outcome was stored.
_ALLOWED_NAMES = """
    -> ->> abs acos acosh asin asinh atan atan2 atanh avg ceil ceiling changes char coalesce concat concat_ws cos cosh
    count cume_dist degrees dense_rank exp first_value floor format glob group_concat hex if ifnull iif instr lag
    last_insert_rowid last_value lead length like likelihood likely ln log log10 log2 lower ltrim max median min mod
    nth_value ntile nullif octet_length percent_rank percentile percentile_cont percentile_disc pi pow power printf
    quote radians rank replace round row_number rtrim sign sin sinh soundex sqrt string_agg substr substring subtype sum
    tan tanh total trim trunc typeof unhex unicode unistr unistr_quote unlikely upper zeroblob
"""
_ALLOWED = frozenset(_ALLOWED_NAMES.split())
_JSON_FUNCTION = (
    'jsonb?(_(array(_insert|_length)?|error_position|extract|group_(array|object)|insert|object|patch|pretty|quote|'
    'remove|replace|set|type|valid))?'
)
_TIME_FUNCTIONS = {'date', 'time', 'datetime', 'julianday', 'unixepoch', 'strftime', 'timediff'}
_ICU = 'folds non-ASCII letters in this SQLite, unlike in others; use a build without ICU'


class Functions:
    def __init__(self, db: sqlite3.Connection) -> None:
        """The program's own functions stay, even if they have the name of a built-in one."""
        self.refusal = ''
        """Why the last call was refused. sqlite3 replaces the text of a function's exception."""
        self._scratch: sqlite3.Connection | None = None
        # Deterministic, so that indexes and generated columns may use them.
        replace = partial(db.create_function, deterministic=True)
        for (found,) in rows_of(db, 'SELECT name FROM pragma_function_list GROUP BY name HAVING min(builtin)'):
            if (name := text_of(found)) in _TIME_FUNCTIONS:
                replace(name, -1, partial(self._time_without_clock, name))
            elif name not in _ALLOWED and not re.fullmatch(_JSON_FUNCTION, name):
                replace(name, -1, partial(self._refuse, name, 'may differ between replicas'))
        if _folds_non_ascii(db):
            for name in 'lower', 'upper':
                replace(name, 1, partial(self._refuse, name, _ICU))
                replace(name, 2, partial(self._refuse, name, _ICU))

    def close(self) -> None:
        scratch, self._scratch = self._scratch, None
        if scratch:
            scratch.close()

    def _refuse(self, name: str, why: str, *_: object) -> NoReturn:
        self.refusal = f'{name}() {why}'
        raise ValueError(self.refusal)

    def _time_without_clock(self, name: str, *values: object) -> Any:
        """In a generated column, SQLite itself refuses to read the clock or the time zone."""
        db = self._scratch = self._scratch or sqlite3.connect(':memory:', check_same_thread=False, isolation_level=None)
        table, columns = f'{name}{len(values)}', [f'a{at}' for at in range(len(values))]
        definitions = ['id INTEGER PRIMARY KEY', *columns, f'result AS ({name}({",".join(columns)}))']
        db.execute(f'CREATE TABLE IF NOT EXISTS {table} ({",".join(definitions)})')
        try:
            db.execute(f'REPLACE INTO {table} VALUES (1{", ?" * len(values)})', values)
            return row_of(db, f'SELECT result FROM {table}')[0]
        except sqlite3.OperationalError as error:
            if 'non-deterministic' in str(error):
                self._refuse(name, "would read the clock or the time zone; use the message's time, and validate dates")
            raise


def _folds_non_ascii(db: sqlite3.Connection) -> bool:
    """It fails on a connection that an earlier replica has used, whose `lower` already raises."""
    try:
        return bool(row_of(db, "SELECT 1 WHERE lower('É') != 'É'"))
    except db.OperationalError:
        return True
