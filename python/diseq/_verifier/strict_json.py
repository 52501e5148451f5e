"""Strict JSON."""

import base64
import json
import re
from collections import Counter
from decimal import Decimal

from .refusals import Refused, demand, quoted

MAX_INTEGER = 2**53 - 1
MAX_CHARACTERS = 64 * 2**20


def parse_json(text):
    demand(len(text) <= MAX_CHARACTERS, 'malformed')
    demand(text and not text.isspace(), 'malformed', 'it is empty')

    def no_doubles(pairs):
        value = dict(pairs)
        if len(value) < len(pairs):
            ((name, _),) = Counter(name for name, _ in pairs).most_common(1)
            raise Refused('malformed', 'field %s occurs twice' % quoted(name))
        for name, each in pairs:
            if isinstance(each, Decimal):
                raise Refused('malformed', 'field %s: expected an integer below 2^53' % quoted(name))
        return value

    def number(digits):
        """The number is taken for what it says, not for the nearest that a float can hold."""
        demand(len(digits) <= 100, 'malformed', 'a long number')
        # Zero may have any exponent, even one that Decimal cannot hold.
        value = Decimal(0 if re.fullmatch(r'-?0(\.0+)?[eE].*', digits) else digits)
        # No check accepts a Decimal.
        return int(value) if abs(value) <= MAX_INTEGER and value == value.to_integral_value() else value

    def never(_):
        raise Refused('malformed', 'a number')

    try:
        return json.loads(
            text.removeprefix('\ufeff'),
            object_pairs_hook=no_doubles, parse_int=number, parse_float=number, parse_constant=never,
        )  # fmt: skip
    except (ValueError, ArithmeticError, RecursionError) as error:
        raise Refused('malformed', str(error)) from None


def fields(value, names):
    demand(isinstance(value, dict), 'malformed', 'expected an object')
    if value.keys() != set(names):
        wrong = next(name for name in [*names, *value] if (name in value) != (name in names))
        raise Refused('malformed', ('unknown field %s' if wrong in value else 'field %s is missing') % quoted(wrong))
    return [value[name] for name in names]


def is_integer(value, most):
    return isinstance(value, int) and not isinstance(value, bool) and 0 <= value <= most


def integer_of(value, most=2**32 - 1):
    demand(is_integer(value, most), 'malformed', 'not an integer')
    return value


def list_of(value, most):
    demand(isinstance(value, list) and len(value) <= most, 'malformed', 'not a list, or too long')
    return value


def hex_of(value, size):
    is_hex = isinstance(value, str) and re.fullmatch(r'[0-9a-f]*', value) and len(value) == 2 * size
    demand(is_hex, 'malformed', 'not hex of %d bytes' % size)
    return bytes.fromhex(value)


def base64_of(value):
    demand(isinstance(value, str) and value.isascii(), 'malformed', 'no base64')
    try:
        data = base64.b64decode(value, validate=True)
    except ValueError:
        raise Refused('malformed', 'no base64') from None
    demand(base64.b64encode(data).decode() == value, 'malformed', 'base64 in another form')
    return data


def base64_text(data):
    return base64.b64encode(data).decode()


def namespace_of(value):
    demand(isinstance(value, str), 'malformed', 'expected text')
    try:
        demand(1 <= len(value.encode()) <= 64, 'malformed', 'expected 1 to 64 bytes')
    except UnicodeEncodeError:
        raise Refused('malformed', 'not well-formed') from None
    return value


def has(value, name):
    return isinstance(value, dict) and name in value


def within(value, least, most):
    demand(is_integer(value, most) and value >= least, 'malformed', 'expected an integer from %d to %d' % (least, most))
    return value
