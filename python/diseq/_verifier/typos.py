"""Names and patterns that have probably kept a shell's quotes or a file's line ending."""

import re
from collections.abc import Iterator

from .refusals import quoted
from .subjects import side_of


def typo_warnings(subject: str | list[str], seen: set[str]) -> Iterator[str]:
    """One for each doubtful name or pattern that matches none of the namespaces in `seen`."""
    for text in [subject] if isinstance(subject, str) else subject:
        if re.search(r'''^[\s\ufeff"']|[\s\ufeff"']$''', text) and all(side_of(text, name) for name in seen):
            yield '%s matches no message so far; it starts or ends with whitespace or a quote' % quoted(text)
