"""Send, sign, wait for, consume and verify the messages of a DISEQ network. docs/guides/python.md is the guide."""

from ._async_client import AsyncClient
from ._client import Client
from ._delivery import Delivery
from ._errors import (
    AbortedError,
    BusyError,
    DeadlineError,
    DeniedError,
    DuplicateError,
    Error,
    OutcomeUnknownError,
    RefusedError,
    UnavailableError,
    VerificationError,
    WaitTimeoutError,
)
from ._items import Cursor, Entry, Item, Progress, Skipped
from ._json import read_json
from ._messages import Message, Position, Sent
from ._replica import AsyncReplica, Replica, replicate
from ._replica_core import Comparison, ReplicaStatus
from ._replica_queries import Applied
from ._replica_sql import ReplicaError
from ._signing import Sender
from ._table_digest import digest_tables
from ._verify import Trust

__all__ = [
    'AbortedError',
    'Applied',
    'AsyncClient',
    'AsyncReplica',
    'BusyError',
    'Client',
    'Comparison',
    'Cursor',
    'DeadlineError',
    'Delivery',
    'DeniedError',
    'DuplicateError',
    'Entry',
    'Error',
    'Item',
    'Message',
    'OutcomeUnknownError',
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
    'digest_tables',
    'read_json',
    'replicate',
]
