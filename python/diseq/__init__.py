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
from ._replica import AsyncReplica, Replica, replicate
from ._replica_core import Comparison, ReplicaStatus
from ._replica_store import ReplicaError
from ._signing import Sender
from ._verify import Trust

__all__ = [
    'AbortedError',
    'AsyncClient',
    'AsyncReplica',
    'BusyError',
    'Client',
    'Comparison',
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
    'Replica',
    'ReplicaError',
    'ReplicaStatus',
    'Sender',
    'Sent',
    'Skipped',
    'Trust',
    'UnavailableError',
    'VerificationError',
    'WaitTimeoutError',
    'replicate',
]
