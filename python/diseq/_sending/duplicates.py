"""Detects repeats: messages that the program has sent before, and that a node would silently drop as duplicates.

Two kinds of duplicate are harmless, and must not fail a call: the client's own resend, and the program's retry of a
failed call. Only unsigned messages are checked. A signed message has its own nonce, so sending it again is always a
retry.
"""

import math
from collections import OrderedDict
from collections.abc import Iterable, Mapping

from .._messages import ENVELOPE_TAG, Message
from .entry import QueueEntry
from .submission import Submission

_MAX_RETRIES = 1_000_000


class Duplicates:
    def __init__(self, repeats_are_retries: bool) -> None:
        self._repeats_are_retries = repeats_are_retries
        # For each message that a failed call may have stored: the lowest block that can contain it. The next call with
        # that id counts as a retry.
        self._failed: OrderedDict[str, int] = OrderedDict()

    def admit(self, entry: QueueEntry, call: Submission, queued: Mapping[str, QueueEntry]) -> None:
        """Notes which messages of a new entry retry a failed call, and which repeat a queued one or each other."""
        ids = entry.unsettled.keys()
        for message_id in ids & self._failed.keys() if self._failed else ():
            entry.earlier[message_id] = self._failed.pop(message_id)
        known = (ids & queued.keys()) - entry.earlier.keys()
        if not known and len(ids) == len(entry.messages):
            return
        seen: set[str] = set()
        for index, message in enumerate(entry.messages, entry.start):
            if self.rejects_repeat_of(message) and (message.id in known or message.id in seen):
                call.duplicates.add(index)
            seen.add(message.id)
        for message_id in known:
            other = queued[message_id]
            if self.rejects_repeat_of(entry.unsettled[message_id]):
                del entry.unsettled[message_id]
            elif other.copies:
                entry.earlier[message_id] = other.earlier.get(message_id, other.since)

    def bound_of(self, entry: QueueEntry, message: Message, *, is_listed: bool = False) -> float:
        """Returns a height: the message is a repeat if it is final below it. Infinity means that it is a repeat anyway.

        `is_listed`: the last acknowledgement calls it a duplicate. That proves a repeat only if the client has sent the
        message once, because its own resend would be listed too.
        """
        if not self.rejects_repeat_of(message):
            return 0
        return entry.earlier.get(message.id, math.inf if is_listed and entry.copies == 1 else entry.since)

    def has_retry(self, messages: Iterable[Message]) -> bool:
        """Whether a failed call may have stored one of these messages, which are not queued yet."""
        return bool(self._failed) and any(each.id in self._failed for each in messages)

    def note_unanswered(self, entry: QueueEntry) -> None:
        """Remembers the messages of an entry whose call has ended without an acknowledgement, so that a retry is
        allowed."""
        if entry.copies:
            self._note((each, entry.since) for each in entry.unsettled)
        self._note(entry.earlier.items())

    def note_expired(self, entry: QueueEntry, ids: Iterable[str]) -> None:
        """These messages have left the queue with an unknown outcome."""
        self._note((each, entry.earlier.get(each, entry.since)) for each in ids)

    def note_acknowledged(self, call: Submission) -> None:
        """The call has failed after these messages, so its caller may repeat all of it."""
        start = max(0, call.sent_count - _MAX_RETRIES)
        for end, since in call.sinces:
            self._note((each.id, since) for each in call.slots[start:end])
            start = max(start, end)

    def rejects_repeat_of(self, message: Message) -> bool:
        """Whether sending this message a second time raises DuplicateError."""
        return not (self._repeats_are_retries or message.data.startswith(ENVELOPE_TAG))

    def _note(self, sinces: Iterable[tuple[str, int]]) -> None:
        self._failed.update(sinces)
        while len(self._failed) > _MAX_RETRIES:
            self._failed.popitem(last=False)
