"""Reads a message's JSON. test/vectors/message-json.json holds src/client/connect/json.ts to the same values
and refusals."""

import json
import re
from itertools import accumulate
from typing import Any, NoReturn

_MAX_DEPTH = 64
_MAX_INTEGER = 2**53 - 1
_UNSTORABLE = re.compile('[\0\ud800-\udfff]')
_INDEX, _INDEX_END = re.compile('0|[1-9][0-9]{0,9}'), 2**32 - 1


class _UnportableError(ValueError):
    """The text may be JSON, but some language or SQLite driver would change its value."""


def _refuse(what: str) -> NoReturn:
    raise ValueError(what)


# JavaScript reads every number as a double, and has no NaN or Infinity in JSON.
_parse = json.JSONDecoder(parse_int=float, parse_constant=_refuse).decode


def read_json(data: bytes | str) -> Any:
    """Parses JSON to the same value as TypeScript's `readJson`, and never raises. A whole number is always an `int`.

    The result is None for invalid JSON or UTF-8, more than 64 levels, a number beyond ±(2**53 - 1), and a string with
    NUL or an unpaired surrogate.
    """
    try:
        return _read(data)
    except TypeError, ValueError:
        return None


def json_error_of(data: bytes) -> str | None:
    """Why `read_json` refuses the data, in the same words as TypeScript; None if it does not."""
    try:
        _read(data)
    except ValueError as error:
        return str(error) if isinstance(error, _UnportableError) else 'it is not JSON in UTF-8'
    return None


def _read(data: bytes | str) -> Any:
    text = str(data.encode() if isinstance(data, str) else data, 'utf-8')
    if _is_too_deep(text):
        raise _UnportableError(f'it is nested more than {_MAX_DEPTH} levels deep')
    return _portable(_parse(text))


def _is_too_deep(text: str) -> bool:
    """Judges the text, because each parser has its own limit, which even the value of a duplicate key can reach."""
    if text.count('[') + text.count('{') <= _MAX_DEPTH:
        return False
    outside_strings = ''.join(re.sub(r'\\.', '', text).split('"')[::2])
    steps = (1 if each in '[{' else -1 for each in re.findall(r'[\[\]{}]', outside_strings))
    return any(depth > _MAX_DEPTH for depth in accumulate(steps))


def _portable(value: Any) -> Any:
    if isinstance(value, str) and _UNSTORABLE.search(value):
        raise _UnportableError('it has a string with NUL or an unpaired surrogate')
    if isinstance(value, float):
        if abs(value) > _MAX_INTEGER:
            raise _UnportableError(
                'it has a number beyond ±(2^53 - 1); send that as a string, or parse the text yourself'
            )
        return int(value) if value.is_integer() else value
    if isinstance(value, list):
        return list(map(_portable, value))
    if isinstance(value, dict):
        return {_portable(key): _portable(value[key]) for key in sorted(value, key=_rank)}
    return value


def _rank(key: str) -> int:
    """JavaScript iterates over the keys that are array indexes first, in ascending order."""
    return min(int(key), _INDEX_END) if _INDEX.fullmatch(key) else _INDEX_END
