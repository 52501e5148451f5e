"""Checks that a group is final as a whole.

A node acknowledges a group without knowing whether another node has a copy of one of its messages. If that copy is
sequenced first, the group is split.
"""

from collections.abc import Sequence

from .._errors import RefusedError
from .._messages import Position, Sent

# Not a field of `Sent`, whose equality and representation must not depend on it.
_PLACE = '_place_in_group'


def as_group(sent: list[Sent]) -> list[Sent]:
    """Marks each message with its group's first id and its own offset, so that lists can be joined or sliced."""
    for offset, each in enumerate(sent):
        vars(each)[_PLACE] = sent[0].id, offset
    return sent


def require_whole_groups(messages: Sequence[object], positions: Sequence[Position]) -> None:
    """Raises RefusedError if two marked messages of a group disagree on where it starts."""
    starts: dict[str, tuple[int, int]] = {}
    for at, (message, position) in enumerate(zip(messages, positions, strict=True)):
        if place := getattr(message, _PLACE, None):
            first_id, offset = place
            start = position.height, position.index - offset
            if starts.setdefault(first_id, start) != start:
                why = 'the messages are final, but not as a group, because one of them was also sent outside it'
                error = RefusedError(why, code='not-a-group')
                error.index = at
                raise error
