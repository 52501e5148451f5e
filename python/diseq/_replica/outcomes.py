"""The canonical form of outcomes, and their running digest (docs/reference/replica-formats.md)."""

import hashlib
import json
import math
import re
from decimal import Decimal
from typing import Any

type Outcome = Any
"""A JSON value: None, bool, int, float, str, a list or tuple of outcomes, or a dict from str to outcomes."""

FIRST_DIGEST = bytes(32)

_MAX_INTEGER = 2**53 - 1
_SURROGATE = re.compile('[\ud800-\udfff]')
_quoted = json.JSONEncoder(ensure_ascii=False).encode


def next_digest(digest: bytes, message_id: str, canonical: str) -> bytes:
    return hashlib.sha256(digest + bytes.fromhex(message_id) + canonical.encode()).digest()


def canonical_json(value: object) -> str:
    """RFC 8785, with lone surrogates escaped. Raises TypeError for anything that is not an outcome.

    An integer beyond ±(2**53 - 1) becomes the nearest double, as in TypeScript.
    """
    if value is None or isinstance(value, bool):
        return _quoted(value)
    if isinstance(value, str):
        return _string(value)
    if isinstance(value, int) and abs(value) <= _MAX_INTEGER:
        return int.__repr__(value)
    if isinstance(value, int):
        return _number(float(value))
    if isinstance(value, float) and math.isfinite(value):
        return _number(value)
    # A comprehension would add a frame to each level, and fail at half the depth that `json.loads` accepts.
    members = []
    if isinstance(value, list | tuple):
        for each in value:
            members.append(canonical_json(each))
        return '[' + ','.join(members) + ']'
    if isinstance(value, dict) and all(isinstance(key, str) for key in value):
        for key in sorted(value, key=_code_units):
            members.append(f'{_string(key)}:{canonical_json(value[key])}')
        return '{' + ','.join(members) + '}'
    raise TypeError(
        f'an outcome must be JSON, with str keys and finite floats, but it contains an invalid {type(value).__name__}'
    )


def _code_units(text: str) -> bytes:
    return text.encode('utf-16-be', 'surrogatepass')


def _string(text: str) -> str:
    if not _SURROGATE.search(text):
        return _quoted(text)
    paired = _code_units(text).decode('utf-16-be', 'surrogatepass')
    return _SURROGATE.sub(lambda match: f'\\u{ord(match[0]):x}', _quoted(paired))


def _number(value: float) -> str:
    """As ECMAScript prints it. `repr` has the same shortest digits, in another layout."""
    if value == 0:
        return '0'
    shortest = Decimal(float.__repr__(value))
    sign, point = '-' * (value < 0), shortest.adjusted() + 1
    digits = ''.join(map(str, shortest.as_tuple().digits)).rstrip('0')
    if -6 < point <= 0:
        return f'{sign}0.{"0" * -point}{digits}'
    if 0 < point <= 21:
        return sign + f'{digits[:point].ljust(point, "0")}.{digits[point:]}'.rstrip('.')
    return sign + f'{digits[0]}.{digits[1:]}'.rstrip('.') + f'e{point - 1:+}'
