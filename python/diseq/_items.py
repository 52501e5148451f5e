"""What `Client.consume` yields."""

from dataclasses import dataclass, field
from typing import Any

from ._json.read import json_error_of, read_json

# Not a `type` statement, because programs could then no longer call it.
Cursor = dict[str, Any]
"""Plain JSON, from which a consumer in any language resumes. It is also a trust anchor: protect it like the genesis."""


@dataclass(frozen=True)
class Entry:
    """The next message of the namespace."""

    number: int
    """Counts the selected messages from 1, without gaps."""
    height: int
    index: int
    time: int
    """The time of its block, in milliseconds since the Unix epoch."""
    id: str
    namespace: str
    data: bytes
    """As it was sent, including the envelope of a signed message."""
    content: bytes
    """What the sender signed, without the header of a replica's request; the same as `data` if `sender` is None."""
    timestamp: int
    expires_at: int | None
    sender: str | None
    """The public key, if the message is validly signed."""
    sender_name: str | None
    """That key's name in the list of senders."""
    cursor: Cursor = field(repr=False)
    request_key_hash: str | None = field(default=None, kw_only=True, compare=False, repr=False)
    """For a request from a replica's `submit`: the SHA-256 of its key, in hex. A retry can put a request into the log
    twice, so skip an entry whose sender and hash you have already seen."""
    may_be_split_blob: bool = field(default=False, kw_only=True, compare=False, repr=False)
    """True for an empty message in a rollup's namespace. It may stand for a blob that the blob API has split, whose
    data only `blob.GetAll` returns."""

    @property
    def text(self) -> str:
        """`content` as UTF-8. Invalid bytes become U+FFFD, so no sender can stop a consumer with them."""
        return self.content.decode(errors='replace')

    @property
    def json(self) -> Any:
        """`read_json(content)`: the same value in every language, or None. It is parsed at each access."""
        return read_json(self.content)

    @property
    def json_error(self) -> str | None:
        """Why `json` is None, such as a number that is too large; None if the content is accepted."""
        return json_error_of(self.content)


@dataclass(frozen=True)
class Skipped:
    """With a list of senders: a message that is not from a listed key."""

    number: int
    height: int
    index: int
    reason: str
    cursor: Cursor = field(repr=False)
    # Programs construct, match and compare items by the fields above.
    id: str = field(default='', kw_only=True, compare=False)
    namespace: str = field(default='', kw_only=True, compare=False)
    sender: str | None = field(default=None, kw_only=True, compare=False)
    """The public key, if the message is validly signed."""


@dataclass(frozen=True)
class Progress:
    """Every message up to this block has been yielded."""

    height: int
    time: int
    cursor: Cursor = field(repr=False)
    lag: int | None = field(default=None, kw_only=True, compare=False)
    """How many later blocks the node reports; 0 once the consumer has caught up. None if a proxy has hidden that."""


# Not a `type` statement, because `isinstance(value, Item)` would then raise TypeError.
Item = Entry | Skipped | Progress


def item_of(item: dict[str, Any]) -> Item:
    """Converts an item of the verifier."""
    if item['kind'] == 'progress':
        return Progress(item['height'], item['time'], item['cursor'], lag=item.get('lag'))
    if item['kind'] == 'skipped':
        position = item['number'], item['height'], item['index']
        message = {'id': item['id'], 'namespace': item['namespace'], 'sender': item.get('sender')}
        return Skipped(*position, item['reason'], item['cursor'], **message)
    same = ('number', 'height', 'index', 'time', 'id', 'namespace', 'data', 'timestamp', 'cursor')
    return Entry(
        **{name: item[name] for name in same},
        content=item.get('content', item['data']),
        expires_at=item.get('expiresAt'),
        sender=item.get('sender'),
        sender_name=item.get('senderName'),
        request_key_hash=item.get('requestKeyHash'),
        may_be_split_blob='mayBeSplitBlob' in item,
    )
