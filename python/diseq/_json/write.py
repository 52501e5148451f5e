"""Encodes a message's `json`. test/vectors/written-json.json holds src/client/json/write-json.ts to the same bytes."""

from collections.abc import Mapping
from decimal import Decimal
from json import JSONEncoder
from typing import Any

from .read import _MAX_DEPTH, _MAX_INTEGER, _UNSTORABLE, _rank

_quote = JSONEncoder(ensure_ascii=False).encode


def write_json(value: object, where: str = 'json', depth: int = 0) -> str:
    """What JavaScript's `JSON.stringify` writes. Raises TypeError or ValueError for a value that `read_json` would not
    return unchanged."""
    if value is None or isinstance(value, bool):
        return _quote(value)
    if isinstance(value, str):
        if _UNSTORABLE.search(value):
            raise ValueError(f'{where}: readers refuse a string with NUL or an unpaired surrogate')
        return _quote(value)
    if isinstance(value, int | float):
        if not abs(value) <= _MAX_INTEGER:
            raise ValueError(f'{where}: expected a number within ±(2**53 - 1), got {value}; send it as a string')
        return _write_number(float(value))
    if not isinstance(value, list | tuple | Mapping):
        raise TypeError(
            f'{where}: JSON cannot represent this {type(value).__name__}; convert it to a str, list or dict'
        )
    if depth >= _MAX_DEPTH:
        raise ValueError(f'json: the value is circular, or nested more than {_MAX_DEPTH} levels deep')
    if isinstance(value, Mapping):
        return _write_object(value, where, depth)
    return f'[{",".join(write_json(item, f"{where}[{at}]", depth + 1) for at, item in enumerate(value))}]'


def _write_object(value: Mapping[Any, object], where: str, depth: int) -> str:
    for key in value:
        if not isinstance(key, str):
            raise TypeError(f'{where}: the key {key!r} is not a str; convert it to one')
    members = (
        f'{write_json(key, where)}:{write_json(value[key], f"{where}.{key}", depth + 1)}'
        for key in sorted(value, key=_rank)
    )
    return f'{{{",".join(members)}}}'


def _write_number(number: float) -> str:
    """Both languages write the shortest digits, but JavaScript uses an exponent only below 1e-6, without padding."""
    if number.is_integer():
        return str(int(number))
    return format(Decimal(repr(number)), 'f' if abs(number) >= 1e-6 else 'e')
