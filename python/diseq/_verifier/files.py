"""Text files, in UTF-8 or, with a byte order mark as PowerShell writes it, in UTF-16."""

import io
from collections.abc import Generator
from contextlib import contextmanager
from typing import Any, TextIO

from .refusals import Refused, demand, naming
from .strict_json import MAX_CHARACTERS

NOT_TEXT = 'expected UTF-8, or UTF-16 with a byte order mark; save the file as UTF-8, and unpack it if it is compressed'


@contextmanager
def as_text(file: Any) -> Generator[TextIO]:
    """Decodes a buffered binary file."""
    start = file.peek(4)[:4]
    is_utf16 = start[:2] in (b'\xff\xfe', b'\xfe\xff')
    # UTF-16 without a mark is valid UTF-8, but no text has NUL characters.
    demand(is_utf16 or 0 not in start, 'malformed', NOT_TEXT)
    try:
        yield io.TextIOWrapper(file, 'utf-16' if is_utf16 else 'utf-8-sig')
    except UnicodeError:
        raise Refused('malformed', NOT_TEXT) from None


@contextmanager
def open_text(path):
    with open(path, 'rb') as file, naming(path), as_text(file) as text:
        yield text


def within_limit(text: str) -> str:
    """For the result of a read of `MAX_CHARACTERS + 1`."""
    demand(len(text) <= MAX_CHARACTERS, 'malformed', 'more than %d characters' % MAX_CHARACTERS)
    return text


def read_file(path, parse):
    with open_text(path) as file:
        return parse(within_limit(file.read(MAX_CHARACTERS + 1)))


def text_of(path):
    return read_file(path, str)


def decode_text(data: bytes) -> str:
    """The text of a file's bytes."""
    with as_text(io.BufferedReader(io.BytesIO(data))) as text:
        return text.read()
