"""Signed messages (docs/guides/signed-messages.md)."""

import json
import os
from base64 import urlsafe_b64decode
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from .._messages import ENVELOPE_BYTES, ENVELOPE_TAG, Message, require_message
from .._proofs.trust import Trust
from .mistakes import mark_intact, statement_of

_SEALED_TAG = b'\x0ediseq/1/sealed'


class Sender:
    """An Ed25519 key that signs messages. Without an argument it is a new key."""

    def __init__(self, key: Ed25519PrivateKey | None = None) -> None:
        if key is not None and not isinstance(key, Ed25519PrivateKey):
            raise TypeError(f'expected an Ed25519PrivateKey, got {type(key).__name__}; Sender.load reads a file')
        self._key = key or Ed25519PrivateKey.generate()
        self._public = self._key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)

    @classmethod
    def load(cls, path: str | os.PathLike[str]) -> Sender:
        """Reads a key of `diseq sender-key`, or any unencrypted Ed25519 key as PEM, DER, JWK or OpenSSH."""
        data = Path(path).read_bytes()
        for parse in _KEY_FORMATS:
            with suppress(ValueError, TypeError, KeyError, UnsupportedAlgorithm):
                if isinstance(key := parse(data), Ed25519PrivateKey):
                    return cls(key)
        raise ValueError(f'{path}: expected an unencrypted Ed25519 secret key, as "diseq sender-key" writes it')

    @property
    def public_key(self) -> str:
        """64 hex digits, as in a list of senders."""
        return self._public.hex()

    def sign(self, message: Message, trust: Trust) -> Message:
        """Signs offline, for one network. The message needs an `expires_at` and a `timestamp` of its own;
        `Client.sign` chooses both."""
        if not require_message(message).expires_at:
            raise ValueError('expires_at: a signed message needs a height, such as that of Client.expiry()')
        # A sealed message names its sender, or that it has none, so that nobody can sign a copy of a bid as their own.
        if message.data.startswith(_SEALED_TAG, ENVELOPE_BYTES if message.data.startswith(ENVELOPE_TAG) else 0):
            raise ValueError('the message is sealed already, and readers would reject it if it were signed now')
        if message.data.startswith(ENVELOPE_TAG):
            raise ValueError('the message is signed already; to retry it, send it as it is')
        if not message.timestamp:
            advice = 'give each its own, other than 0, or let Client.sign choose expires_at'
            raise ValueError(f'timestamp: without one, equal messages with the same expires_at count once; {advice}')
        signature = self._key.sign(statement_of(message, self._public, trust.genesis_hash))
        signed = replace(message, data=ENVELOPE_TAG + self._public + signature + message.data)
        return mark_intact(signed, trust.genesis_hash)


def _plain_text(data: bytes) -> bytes:
    """Editors and PowerShell add a byte-order mark, or write UTF-16."""
    return data.decode(json.detect_encoding(data)).encode()


def _load_jwk(data: bytes) -> Ed25519PrivateKey | None:
    jwk = json.loads(data)
    return Ed25519PrivateKey.from_private_bytes(urlsafe_b64decode(jwk['d'] + '=')) if jwk['crv'] == 'Ed25519' else None


_KEY_FORMATS: list[Callable[[bytes], object]] = [
    lambda data: serialization.load_pem_private_key(_plain_text(data), None),
    lambda data: serialization.load_ssh_private_key(_plain_text(data), None),
    lambda data: serialization.load_der_private_key(data, None),
    _load_jwk,
]
