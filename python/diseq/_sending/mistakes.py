"""Refuses messages that nodes would accept, but that their readers would skip. src/client/json/outgoing.ts has the same
rules for sending."""

import base64
import logging
import re
from dataclasses import replace

from .._messages import ENVELOPE_BYTES, ENVELOPE_TAG, Message, require_message
from .._verifier.ed25519 import signature_holds

# The tag of a signed message's envelope, as it looks in base64 and in hex.
_ENCODED_TAG = re.compile(base64.b64encode(ENVELOPE_TAG) + rb'|(?:0x|\\x)?(?i:%b)' % ENVELOPE_TAG.hex().encode())
# A Celestia namespace in hex, as its 29 bytes, its 28-byte id or that id's last ten bytes; or in base64.
_BLOB_NAMESPACE = re.compile('(?:0[xX])?(?:0{36}|0{38})?[0-9a-fA-F]{20}|A{25}[0-9a-zA-Z+/]{14}=')
_RESTORE = 'so readers would skip it; store it with Message.to_text, and read it with Message.from_text'
# Not a field of `Message`, so a copy with other fields lacks it.
_SIGNED_FOR = '_signed_for'

_has_warned = False


def check(given: object, genesis_hash: str | None) -> bool:
    """Raises TypeError or ValueError for what must not be sent. Returns False if a signature needs the chain's hash."""
    message = require_message(given)
    if (name := message.namespace) and len(name) >= 20 and _BLOB_NAMESPACE.fullmatch(name):
        _check_spelling(name)
    if _ENCODED_TAG.match(message.data):
        raise ValueError(f"a signed message's data is encoded as text, {_RESTORE}")
    if not message.data.startswith(ENVELOPE_TAG):
        return True
    if not message.expires_at:
        raise ValueError(f'a signed message has lost its expires_at, {_RESTORE}')
    if genesis_hash is not None and vars(message).get(_SIGNED_FOR) != genesis_hash:
        key_end = len(ENVELOPE_TAG) + 32
        key, signature = message.data[len(ENVELOPE_TAG) : key_end], message.data[key_end:ENVELOPE_BYTES]
        statement = statement_of(replace(message, data=message.data[ENVELOPE_BYTES:]), key, genesis_hash)
        if len(message.data) < ENVELOPE_BYTES or not signature_holds(key, statement, signature):
            raise ValueError(f'a signed message has changed since, or was signed for another network, {_RESTORE}')
        mark_intact(message, genesis_hash)
    return genesis_hash is not None


def statement_of(unsigned: Message, public_key: bytes, genesis_hash: str) -> bytes:
    """The bytes that a sender signs."""
    return b'diseq/1/message\0' + bytes.fromhex(genesis_hash) + public_key + bytes.fromhex(unsigned.id)


def mark_intact(signed: Message, genesis_hash: str) -> Message:
    """Spares `check` the cost of verifying it."""
    vars(signed)[_SIGNED_FOR] = genesis_hash
    return signed


def _check_spelling(name: str) -> None:
    global _has_warned
    digits = base64.b64decode(name).hex() if name.endswith('=') else name.lower()
    if name == (right := f'0x{digits[-20:]:0>58}'):
        return
    sentence = f'messages in the namespace {name} are not blobs; if a rollup is to read them, write it as {right}'
    # Twenty digits alone may as well be an order's number.
    if len(name) > 20:
        raise ValueError(sentence)
    if not _has_warned:
        _has_warned = True
        logging.getLogger('diseq').warning('%s', sentence)
