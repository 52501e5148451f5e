"""Failed checks, and text that is safe to show in them."""

from contextlib import contextmanager


class Refused(Exception):
    """A check failed; the first argument is its name."""


def demand(condition, reason, detail=''):
    if not condition:
        raise Refused(reason, detail)


@contextmanager
def naming(place):
    """Adds a file or line to the refusals of the enclosed code."""
    try:
        yield
    except Refused as refusal:
        refusal.places = [place, *getattr(refusal, 'places', [])]
        raise


def printable(text):
    """Control characters in an entry must not forge other lines of the report."""
    return ''.join(each if each.isprintable() else each.encode('unicode_escape').decode() for each in text)


def quoted(text):
    return '"%s"' % printable(text.replace('\\', '\\\\').replace('"', '\\"'))
