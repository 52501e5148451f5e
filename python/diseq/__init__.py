"""Send, sign, wait for, consume and verify the messages of a DISEQ network. docs/guides/python.md is the guide."""

from ._async_client import AsyncClient
from ._client import Client
from ._errors import (
    AbortedError,
    BusyError,
    DeadlineError,
    DeniedError,
    Error,
    NotSequencedError,
    RefusedError,
    UnavailableError,
    VerificationError,
    WaitTimeoutError,
)
from ._items import Cursor, Entry, Item, Progress, Skipped
from ._messages import Message, Position, Sent
from ._signing import Sender
from ._verify import Trust

__all__ = [
    'AbortedError',
    'AsyncClient',
    'BusyError',
    'Client',
    'Cursor',
    'DeadlineError',
    'DeniedError',
    'Entry',
    'Error',
    'Item',
    'Message',
    'NotSequencedError',
    'Position',
    'Progress',
    'RefusedError',
    'Sender',
    'Sent',
    'Skipped',
    'Trust',
    'UnavailableError',
    'VerificationError',
    'WaitTimeoutError',
]
