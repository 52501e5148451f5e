"""Send, sign, wait for, consume and verify the messages of a DISEQ network. docs/guides/python.md is the guide."""

from ._client.asynchronous import AsyncClient
from ._client.blocking import Client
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
from ._json.read import read_json
from ._messages import Message, Position, Sent
from ._proofs.delivery import Delivery
from ._proofs.trust import Trust
from ._replica.core import Comparison, ReplicaStatus
from ._replica.queries import Applied
from ._replica.replica import AsyncReplica, Replica, replicate
from ._replica.sql import ReplicaError
from ._replica.table_digest import digest_tables
from ._sending.signing import Sender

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
