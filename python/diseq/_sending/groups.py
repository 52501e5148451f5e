"""Checks that the messages of a `send_group` have become final together: adjacent, and in one block.

A node acknowledges a group without knowing whether another node has a separate copy of one of its messages. If that
copy is sequenced first, the group is split.
"""

from collections.abc import Sequence

from .._errors import RefusedError
from .._messages import Position, Sent

# The attribute that marks a result as part of a group. It is not a dataclass field of `Sent`, so it does not affect
# `==` or `repr`.
_PLACE = '_place_in_group'


def as_group(sent: list[Sent]) -> list[Sent]:
    """Marks each result with the id of the group's first message and its own offset in the group. The check then still
    works if the program joins or slices lists of results."""
    for offset, each in enumerate(sent):
        vars(each)[_PLACE] = sent[0].id, offset
    return sent


def require_whole_groups(messages: Sequence[object], positions: Sequence[Position]) -> None:
    """Raises RefusedError if a group was split. Each marked message implies where its group starts (its index minus its
    offset), and all messages of a group must agree on that."""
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
