"""What a reader reads: a namespace, or a selection of names and patterns."""

from .refusals import Refused, demand, naming, quoted
from .strict_json import namespace_of

NAMESPACE_PROOF, SPAN_PROOF = 'diseq/1/namespace-proof', 'diseq/1/span-proof'
SELECTION_PROOF, MAX_PATTERNS = 'diseq/1/selection-proof', 32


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


def subject_of(namespace=None, namespaces=None):
    """What a reader reads: a namespace, or a selection as a list. A selection of one exact name is that namespace."""
    if namespaces is None:
        return namespace
    with naming('namespaces'):
        demand(namespace is None, 'malformed', 'give either this argument or namespace')
        first, *others = selection = selection_of(namespaces)
    return selection if others or first != stem_of(first) else first


def subject_in(value: dict):
    """The subject of a valid proof or cursor."""
    return subject_of(namespaces=value['namespaces']) if 'namespaces' in value else value['namespace']


def demand_subject(found, wanted) -> None:
    def text_of_subject(subject) -> str:
        return '[%s]' % ', '.join(map(quoted, subject)) if isinstance(subject, list) else quoted(str(subject))

    if found != wanted:
        other = ', not of %s' % text_of_subject(wanted) if list in (type(found), type(wanted)) else ''
        raise Refused('other-namespace', 'it is of %s%s' % (text_of_subject(found), other))
