"""Warns of messages that nodes accept, but that their readers will probably miss. src/client/json/outgoing.ts has the
same rules for sending."""

import base64
import logging
import re

from ._messages import ENVELOPE_TAG, Message, require_message

# The tag of a signed message's envelope, as it looks in base64 and in hex.
_ENCODED_TAG = re.compile(base64.b64encode(ENVELOPE_TAG) + rb'|(?:0x|\\x)?(?i:%b)' % ENVELOPE_TAG.hex().encode())
# A Celestia namespace in hex, as its 29 bytes, its 28-byte id or that id's last ten bytes; or in base64.
_BLOB_NAMESPACE = re.compile('(?:0[xX])?(?:0{36}|0{38})?[0-9a-fA-F]{20}|A{25}[0-9a-zA-Z+/]{14}=')
_RESTORE = 'so readers see no sender; store it with Message.to_text, and read it with Message.from_text'

_warned: set[str] = set()


def checked(given: object) -> Message:
    """Returns a message that is about to be sent. Raises TypeError for anything else."""
    message = require_message(given)
    if _ENCODED_TAG.match(message.data):
        _warn_once('text', f"a signed message's data is encoded as text, {_RESTORE}")
    elif message.expires_at is None and message.data.startswith(ENVELOPE_TAG):
        _warn_once('expiry', f'a signed message has lost its expires_at, {_RESTORE}')
    if _BLOB_NAMESPACE.fullmatch(name := message.namespace or ''):
        digits = base64.b64decode(name).hex() if name.endswith('=') else name.lower()
        if name != (right := f'0x{digits[-20:]:0>58}'):
            advice = f'if a rollup is to read them, write it as {right}'
            _warn_once('blobs', f'messages in the namespace {name} are not blobs; {advice}')
    return message


def check_nonce(message: Message) -> None:
    """For `Client.sign` with an `expires_at`. TypeScript adds a nonce there, but released Python programs may sign a
    message again to retry it, which a nonce would double."""
    if not message.timestamp:
        advice = 'give each a timestamp of its own, or use Sender.sign if you intend that'
        _warn_once('nonce', f'sign adds no nonce to a message with expires_at, so equal ones count once; {advice}')


def _warn_once(key: str, sentence: str) -> None:
    if key not in _warned:
        _warned.add(key)
        logging.getLogger('diseq').warning('%s', sentence)
