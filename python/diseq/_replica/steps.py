"""The parts of a replica's `submit` that take time, which threads and asyncio each run in their own way."""

from collections.abc import Callable
from typing import NamedTuple

from .._items import Cursor
from .._messages import Message
from .._sending.signing import Sender


class Until(NamedTuple):
    """Gives the first result other than None. `find` is called after each page, and while the database is busy."""

    find: Callable[[], object]


class Sign(NamedTuple):
    message: Message
    sender: Sender


class Send(NamedTuple):
    """Gives the final position, or the client's error."""

    message: Message


class OwnerOf(NamedTuple):
    """Gives the result of the program's `owner`, which has to wait for a running `apply`."""

    sender: str


class Latest(NamedTuple):
    """Gives the height of the nodes' latest block, or 0 if none follows the cursor."""

    cursor: Cursor | None


class Pause(NamedTuple):
    seconds: float


type Step = Until | Sign | Send | OwnerOf | Latest | Pause
