"""Checks the function calls in a schema against lists of what is deterministic.

Any other function of SQLite is refused, including those of later versions. The application's own functions are trusted,
as `apply` is. src/client/sqlite/determinism.ts is its counterpart.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING

from ._replica_sql import plain_cursor, text_of

if TYPE_CHECKING:
    import sqlite3

# Their result depends only on their arguments.
_PURE_NAMES = """
    abs acos acosh asin asinh atan atan2 atanh avg ceil ceiling char coalesce concat concat_ws cos cosh count
    cume_dist degrees dense_rank exp first_value floor format glob group_concat hex if ifnull iif instr lag
    last_value lead length like likelihood likely ln log log10 log2 lower ltrim max median min mod nth_value
    ntile nullif octet_length percent_rank percentile percentile_cont percentile_disc pi pow power printf quote
    radians rank replace round row_number rtrim sign sin sinh soundex sqrt string_agg substr substring subtype
    sum tan tanh total trim trunc typeof unhex unicode unistr unistr_quote unlikely upper zeroblob
"""
_PURE_FUNCTIONS = frozenset(_PURE_NAMES.split())
_JSON_FUNCTION = (
    'jsonb?(_(array(_insert|_length)?|error_position|extract|group_(array|object)|insert|object|patch|pretty|quote|'
    'remove|replace|set|type|valid))?'
)
_TIME_FUNCTIONS = {'date', 'time', 'datetime', 'julianday', 'unixepoch', 'strftime', 'timediff'}
_CLOCK_KEYWORDS = {'current_date', 'current_time', 'current_timestamp'}
# After these, a name and a parenthesis are a table and its columns.
_BEFORE_TABLE = {'table', 'view', 'into', 'references', 'with', 'recursive', '.'}
_CAST_KEYWORDS = {'cast', 'as', 'text', 'integer', 'real', 'blob', 'null'}

# What each kind of argument of a time function may be, if it is constant. Otherwise it comes from the tables, and only
# its literals can be checked against the impure ones.
_TIME_VALUE = r'\s*[-+.]*\d', {'now', 'subsec', 'subsecond'}
_MODIFIER = (
    r'[-+.]*\d|start of |weekday |(unixepoch|julianday|auto|ceiling|floor|subsec|subsecond)\Z',
    {'localtime', 'utc'},
)

_TOKEN = (
    r"""--[^\n]*|/\*[\s\S]*?(?:\*/|\Z)|x?(?:'[^']*')+|(?:"[^"]*")+|`[^`]*`|\[[^\]]*\]|"""
    r'\d+\.\d*|[\w$\x80-\U0010ffff]+|\|\||\S'
)
_READS_CLOCK = 'depends on the clock, the time zone or random numbers'


def tokens_of(definition: str) -> list[str]:
    """In lower case, without comments."""
    return [each for each in re.findall(_TOKEN, definition.lower(), re.ASCII) if not each.startswith(('--', '/*'))]


def unquoted(text: str) -> str:
    """A name or a literal without its quotes."""
    return text[1:-1] if text[0] in '\'"`[' else text


def call_problems(db: sqlite3.Connection, tokens: Sequence[str]) -> list[str]:
    """One phrase for each way in which a definition's calls can give replicas different results."""
    problems = []
    for at, text in enumerate(tokens):
        if at > 0 and tokens[at - 1] in _BEFORE_TABLE:
            continue
        if text in _CLOCK_KEYWORDS:
            problems.append(_READS_CLOCK)
        if _is_call(tokens, at) and (problem := _problem_of_call(db, tokens, at)):
            problems.append(problem)
    return list(dict.fromkeys(problems))


def _is_call(tokens: Sequence[str], at: int) -> bool:
    return '(' in tokens[at + 1 : at + 2]


def _problem_of_call(db: sqlite3.Connection, tokens: Sequence[str], at: int) -> str | None:
    name = unquoted(tokens[at])
    if _is_pure(name):
        return None
    if name in _TIME_FUNCTIONS:
        return None if _is_fixed_time(db, name, _arguments_at(tokens, at + 2)) else _READS_CLOCK
    if name in ('random', 'randomblob'):
        return _READS_CLOCK
    if _reports_on_trigger(name, tokens[:at]):
        return None
    is_built_in = _has_rows(db, 'SELECT 1 FROM pragma_function_list WHERE builtin AND name = ?', name)
    return f'calls {name}(), which may differ between replicas' if is_built_in else None


def _is_pure(name: str) -> bool:
    return name in _PURE_FUNCTIONS or bool(re.fullmatch(_JSON_FUNCTION, name))


def _reports_on_trigger(name: str, before: Sequence[str]) -> bool:
    """These two report on the connection's last write, which is the same everywhere only if it is the trigger's own."""
    text = ' '.join([*before, ''])
    if name == 'changes':
        return bool(re.search(r' (begin|;) (insert|replace|update|delete) [\s\S]* ; ', text))
    pattern = r' after insert | (begin|;) (insert|replace) [\s\S]* ; '
    return name == 'last_insert_rowid' and bool(re.search(pattern, text))


def _arguments_at(tokens: Sequence[str], start: int) -> list[list[str]]:
    """The tokens of each argument, from the first token after the parenthesis."""
    found: list[list[str]] = [[]]
    depth = 0
    for text in tokens[start:]:
        depth += (text == '(') - (text == ')')
        if depth < 0:
            break
        if depth == 0 and text == ',':
            found.append([])
        else:
            found[-1].append(text)
    # `f(*)`, `f(ALL)` and `f(DISTINCT)` are calls without arguments.
    return [each for each in found if each not in ([], ['*'], ['all'], ['distinct'])]


def _is_fixed_time(db: sqlite3.Connection, name: str, arguments: Sequence[Sequence[str]]) -> bool:
    def is_fixed(at: int, tokens: Sequence[str]) -> bool:
        allowed, impure = _TIME_VALUE if at == 0 or name == 'timediff' else _MODIFIER
        for (value,) in _constant_of(db, tokens):
            return value is None or bool(re.match(allowed, text_of(value), re.ASCII))
        return not any(unquoted(text) in impure and _is_literal(db, text) for text in tokens)

    given = arguments[1:] if name == 'strftime' else arguments
    # Without a time value, SQLite reads the clock.
    return bool(given) and all(is_fixed(at, tokens) for at, tokens in enumerate(given))


def _constant_of(db: sqlite3.Connection, tokens: Sequence[str]) -> list[tuple[object]]:
    """One row with the value of an expression as text; none if it may refer to a table."""
    if not all(
        re.match(r"x?'|[-+*/%|(),.0-9]", text) or text in _CAST_KEYWORDS or (_is_pure(text) and _is_call(tokens, at))
        for at, text in enumerate(tokens)
    ):
        return []
    try:
        return plain_cursor(db).execute(f'SELECT lower({" ".join(tokens)})').fetchall()
    except db.OperationalError:
        # A column may be named like a type.
        return []


def _is_literal(db: sqlite3.Connection, text: str) -> bool:
    """Some builds of SQLite read a name in double quotes as text, if no column has it."""
    column = (
        'SELECT 1 FROM sqlite_master m, pragma_table_xinfo(m.name) c '
        "WHERE m.rootpage > 0 AND m.type = 'table' AND lower(c.name) = ?"
    )
    return text[0] == "'" or (text[0] == '"' and not _has_rows(db, column, unquoted(text)))


def _has_rows(db: sqlite3.Connection, query: str, value: str) -> bool:
    return bool(plain_cursor(db).execute(query, (value,)).fetchall())
