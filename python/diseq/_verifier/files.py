"""Text files."""

import io
from contextlib import contextmanager

from .refusals import Refused, naming


@contextmanager
def open_text(path):
    """Reads UTF-8, or UTF-16 with a byte-order mark as PowerShell writes it."""
    with open(path, 'rb') as file, naming(path):
        is_utf16 = file.peek(2)[:2] in (b'\xff\xfe', b'\xfe\xff')
        try:
            yield io.TextIOWrapper(file, 'utf-16' if is_utf16 else 'utf-8-sig')
        except UnicodeError:
            raise Refused('malformed', 'not a text file') from None


def read_file(path, parse):
    with open_text(path) as file:
        return parse(file.read())


def text_of(path):
    return read_file(path, str)
