"""Messages, their encodings, and their division into requests."""

import base64
import hashlib
import inspect
import json
import re
import struct
from binascii import b2a_base64
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property
from itertools import takewhile
from typing import Any, overload

from ._json.write import write_json

MAX_REQUEST_MESSAGES = 10_000
# nginx rejects more than 1 MiB by default.
MAX_REQUEST_BYTES = 1_000_000
# The data of a signed message is this tag, a public key, a signature and the content.
ENVELOPE_TAG = b'\x0ediseq/1/signed'
ENVELOPE_BYTES = 111

type _Data = str | bytes | bytearray | memoryview
_ABSENT = sentinel('_ABSENT')
_quote = json.JSONEncoder(ensure_ascii=False).encode


@dataclass(frozen=True, init=False)
class Message:
    """Messages with equal fields are one message: it has one id and one position, however often it is sent.

    Pass `json` instead of `data` to send a value that readers get as `entry.json`. Its bytes are the same as in
    TypeScript.
    """

    data: bytes
    """Text is encoded as UTF-8."""
    namespace: str | None = None
    timestamp: int = 0
    """A 32-bit nonce, not a time. It is too short to identify an event, so put an id in the data."""
    expires_at: int | None = None
    """The last block height that may include the message."""

    @overload
    def __init__(
        self, data: _Data, namespace: str | None = None, timestamp: int = 0, expires_at: int | None = None
    ) -> None: ...
    @overload
    def __init__(
        self, *, json: object, namespace: str | None = None, timestamp: int = 0, expires_at: int | None = None
    ) -> None: ...
    def __init__(
        self,
        data: _Data | _ABSENT = _ABSENT,
        namespace: str | None = None,
        timestamp: int = 0,
        expires_at: int | None = None,
        *,
        json: object = _ABSENT,
    ) -> None:
        if (data is _ABSENT) == (json is _ABSENT):
            raise TypeError('a message needs either data or json, but not both')
        content = _bytes_of(data if json is _ABSENT else write_json(json))
        if namespace is not None:
            require_namespace(namespace)
        _require_integer('timestamp', timestamp, bits=32)
        if expires_at is not None:
            _require_integer('expires_at', expires_at, bits=53)
        vars(self).update(data=content, namespace=namespace, timestamp=timestamp, expires_at=expires_at)

    @cached_property
    def id(self) -> str:
        """64 hex digits."""
        return hashlib.sha256(encode(self)).hexdigest()

    def to_text(self) -> str:
        """One line of JSON with all fields and the id, to store. TypeScript's `messageFromText` reads it too."""
        return f'{{"id":"{self.id}",{to_json(self).removeprefix("{")}'

    @staticmethod
    def from_text(text: str | Mapping[str, Any]) -> Message:
        """Reads the result of `to_text` or of TypeScript's `messageToText`: as text, or parsed, as drivers return a
        JSON column. Raises ValueError if it is damaged, so that its fields no longer match its id."""
        try:
            fields = text if isinstance(text, Mapping) else json.loads(text)
            data, stored_id = base64.b64decode(fields['data'], validate=True), fields['id']
            message = Message(data, fields.get('namespace'), fields.get('timestamp') or 0, fields.get('expiresAt'))
        except ValueError, TypeError, KeyError, RecursionError:
            raise ValueError('text: expected the result of Message.to_text') from None
        if message.id != stored_id:
            raise ValueError('text: the message no longer matches its id')
        return message


@dataclass(frozen=True)
class Sent:
    """A message that is on a node's disk."""

    id: str
    is_duplicate: bool = False
    """The node already had it. Always false if the client had to repeat the request, because it cannot tell then."""


@dataclass(frozen=True, order=True)
class Position:
    """Where a message is final. Positions compare in the order of the chain."""

    height: int
    index: int
    id: str


def _bytes_of(data: object) -> bytes:
    # A tuple, because a union would be built anew for each message.
    if isinstance(data, (bytes, bytearray, memoryview)):
        # The caller may reuse its buffer.
        return bytes(data)
    if not isinstance(data, str):
        raise TypeError(f'data: expected str or bytes, got {type(data).__name__}; to send a value as JSON, pass json=')
    try:
        return data.encode()
    except UnicodeEncodeError as error:
        raise ValueError(f'data: the text has a lone surrogate at index {error.start}') from None


def require_namespace(namespace: object) -> None:
    if not isinstance(namespace, str):
        raise TypeError(f'namespace: expected str, got {type(namespace).__name__}')
    if not 1 <= len(namespace.encode()) <= 64:
        raise ValueError(f'namespace: expected 1 to 64 bytes of UTF-8, got {len(namespace.encode())}')


def _require_integer(name: str, value: object, *, bits: int) -> None:
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f'{name}: expected int, got {type(value).__name__}')
    if not 0 <= value < 1 << bits:
        raise ValueError(f'{name}: expected an integer from 0 to 2**{bits} - 1, got {value}')


def require_message(message: object) -> Message:
    if not isinstance(message, Message):
        remedy = '; await the call that makes it, such as sign' if inspect.isawaitable(message) else ''
        raise TypeError(f'expected a diseq.Message, got {type(message).__name__}{remedy}')
    return message


def encode(message: Message) -> bytes:
    """The bytes that the id and a signature cover (docs/reference/proofs.md)."""
    flags, optional = 0, b''
    if message.namespace is not None:
        name = message.namespace.encode()
        flags, optional = 1, bytes([len(name)]) + name
    if message.expires_at is not None:
        flags, optional = flags | 2, optional + struct.pack('>Q', message.expires_at)
    return struct.pack('>BI', flags, message.timestamp) + optional + struct.pack('>I', len(message.data)) + message.data


def to_json(message: Message) -> str:
    """As the API takes it. `json.dumps` of a dict is slower, because it scans the base64 for escapes."""
    text = f'{{"data":"{b2a_base64(message.data, newline=False).decode()}"'
    if message.namespace is not None:
        text += f',"namespace":{_quote(message.namespace)}'
    if message.timestamp:
        text += f',"timestamp":{message.timestamp:d}'
    if message.expires_at is not None:
        text += f',"expiresAt":{message.expires_at:d}'
    return text + '}'


def request_body_of(messages: Iterable[Message]) -> bytes:
    return f'[{",".join(map(to_json, messages))}]'.encode()


def size_of(message: Message) -> int:
    """About its size in a request, and no less."""
    name = message.namespace or ''
    return len(message.data) * 4 // 3 + len(name) * (2 if name.isprintable() and name.isascii() else 12) + 84


class Room:
    """What still fits into one request. Its first message always does."""

    def __init__(self, count: int = MAX_REQUEST_MESSAGES) -> None:
        self._count, self._bytes = count, MAX_REQUEST_BYTES

    def take(self, message: Message) -> bool:
        size = size_of(message)
        if self._count == 0 or (size > self._bytes and self._bytes < MAX_REQUEST_BYTES):
            return False
        self._count -= 1
        self._bytes -= size
        return True


def in_requests(messages: Iterable[Message]) -> Iterator[list[Message]]:
    """Consecutive lists that each fit one request."""
    rest = list(messages)
    while request := list(takewhile(Room().take, rest)):
        del rest[: len(request)]
        yield request


def id_of(message: Position | Sent | Message | str) -> str:
    if isinstance(message, Position | Sent | Message):
        return message.id
    if not isinstance(message, str):
        raise TypeError(f'expected a message or its id, got {type(message).__name__}')
    digits = message.strip().lower().removeprefix('0x')
    if not re.fullmatch('[0-9a-f]{64}', digits):
        raise ValueError(f'expected a message id of 64 hex digits, got {message!r}')
    return digits
