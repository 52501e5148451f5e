"""What a reader reads: a namespace, or a selection of names and patterns."""

import re

from .refusals import Refused, demand, naming, quoted
from .strict_json import namespace_of

NAMESPACE_PROOF, SPAN_PROOF = 'diseq/1/namespace-proof', 'diseq/1/span-proof'
SELECTION_PROOF, MAX_PATTERNS = 'diseq/1/selection-proof', 32
ESCAPED = re.compile(r'\[([*,])\]')


def stem_of(pattern: str) -> str:
    return pattern.removesuffix('*')


def side_of(pattern: str, name: str) -> int:
    """0 if the name matches; otherwise -1 if it sorts before all names that do, and 1 if after them. Strings compare by
    code point, which is the order of their UTF-8."""
    stem = stem_of(pattern)
    return 0 if stem != pattern and name.startswith(stem) else (name > stem) - (name < stem)


def selection_of(patterns) -> list:
    """The canonical form of a list of names, in which a final `*` matches any rest."""
    is_list = isinstance(patterns, (list, tuple)) and 1 <= len(patterns) <= MAX_PATTERNS
    demand(is_list, 'malformed', 'expected a list of 1 to %d names or patterns' % MAX_PATTERNS)
    for each in patterns:
        if each != '*':
            namespace_of(stem_of(each) if isinstance(each, str) else each)
    selection = []
    # A prefix then comes right before the patterns that it covers.
    for each in sorted(patterns, key=lambda each: (stem_of(each), each == stem_of(each))):
        if not selection or side_of(selection[-1], stem_of(each)):
            # A member of a string enum would appear in a URL by its name.
            selection.append(str.__str__(each))
    return selection


def escape_name(name: str) -> str:
    """How a reader spells exactly this namespace. A bare `*` or comma usually means a pattern or a list, and as part of a
    name it would match nothing without an error."""
    return re.sub('[*,]', r'[\g<0>]', name)


def unescaped_stem(text: str) -> str:
    if stray := re.search('[*,]', ESCAPED.sub('', stem_of(text))):
        rule = 'a comma does not separate names' if stray[0] == ',' else 'only a final "*" is a wildcard'
        raise Refused('malformed', 'in %s, %s; if it is part of the name, write it as "[%s]"' % (quoted(text), rule, stray[0]))
    return ESCAPED.sub(r'\1', stem_of(text))


def unescaped_pattern(text: object) -> object:
    """As nodes and proofs spell it. `selection_of` names what is wrong with anything but text."""
    if not isinstance(text, str):
        return text
    stem = unescaped_stem(text)
    demand(text.endswith('*') or not stem.endswith('*'), 'malformed', 'a name that ends in "*" cannot be part of a list')
    return stem + '*' * text.endswith('*')


def subject_of(namespace: str | None = None, namespaces=None):
    """What a reader's arguments select: a namespace, or a selection as a list."""
    if namespaces is not None:
        with naming('namespaces'):
            demand(namespace is None, 'malformed', 'give either this argument or namespace')
            return canonical_subject(list(map(unescaped_pattern, namespaces)) if isinstance(namespaces, (list, tuple)) else namespaces)
    if not isinstance(namespace, str):
        return namespace
    with naming('namespace'):
        why = '%s is a pattern, which needs the argument "namespaces"; if "*" is part of the name, write it as "[*]"'
        demand(not namespace.endswith('*'), 'malformed', why % quoted(namespace))
        return unescaped_stem(namespace)


def canonical_subject(patterns):
    """A selection of one exact name is that namespace."""
    first, *others = selection = selection_of(patterns)
    return selection if others or first != stem_of(first) else first


def subject_in(value: dict):
    """The subject of a valid proof or cursor."""
    if 'namespaces' not in value:
        return value['namespace']
    with naming('namespaces'):
        return canonical_subject(value['namespaces'])


def subject_text(subject) -> str:
    return '[%s]' % ', '.join(map(quoted, subject)) if isinstance(subject, list) else quoted(str(subject))


def demand_subject(found, wanted) -> None:
    if found != wanted:
        other = ', not of %s' % subject_text(wanted) if list in (type(found), type(wanted)) else ''
        raise Refused('other-namespace', 'it is of %s%s' % (subject_text(found), other))
