"""Names and patterns that are probably mistyped. Any text is a valid name, so none can be refused."""

import re
from collections.abc import Iterator
from typing import Union

from .refusals import quoted
from .subjects import side_of

TYPO_HINTS = [
    (r'''^[\s\ufeff"']|[\s\ufeff"']$''', 'it starts or ends with whitespace or a quote'),
    (',', 'a comma does not separate names'),
    (r'(?s)\*.', 'only a final "*" is a wildcard'),
]


def typo_warnings(subject: Union[str, list[str]], seen: set[str]) -> Iterator[str]:
    """One for each doubtful name or pattern that matches none of the namespaces in `seen`."""
    if isinstance(subject, str) and subject.endswith('*') and not seen:
        yield '%s is read as a name, and has no messages so far; for a pattern, use "namespaces"' % quoted(subject)
        return
    for text in [subject] if isinstance(subject, str) else subject:
        hint = next((hint for sign, hint in TYPO_HINTS if re.search(sign, text)), None)
        if hint and all(side_of(text, name) for name in seen):
            yield '%s matches no message so far; %s' % (quoted(text), hint)
