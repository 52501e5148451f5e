"""Encrypts under a group's key. cipher.ts gives the same bytes. No cryptographer has reviewed it."""

import base64
import hashlib
import hmac
import re

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip('=')


def digest(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class GroupKey:
    def __init__(self, secret: bytes) -> None:
        name, content, iv = (HKDF(SHA256(), 32, None, use).derive(secret) for use in (b'id', b'content', b'iv'))
        self.id, self.content, self.iv = digest(name), content, iv


def header_of(key: GroupKey, context: str) -> str:
    return encode(f'{{"alg":"dir","enc":"A256GCM","kid":"{key.id}","ctx":"{digest(context.encode())}"}}'.encode())


def encrypt(key: GroupKey, context: str, request: str, plain: bytes) -> str:
    header = header_of(key, context)
    iv = hmac.digest(key.iv, (header + digest(request.encode())).encode() + plain, 'sha256')[:12]
    sealed = AESGCM(key.content).encrypt(iv, plain, header.encode())
    return '.'.join([header, '', encode(iv), encode(sealed[:-16]), encode(sealed[-16:])])


def decrypt(key: GroupKey, context: str, token: str) -> bytes | None:
    """None for anything but the spelling of `encrypt`."""
    parts = re.fullmatch(r'([\w-]+)\.\.([\w-]{16})\.([\w-]*)\.([\w-]{22})', token, re.ASCII)
    if not parts or parts[1] != header_of(key, context) or len(parts[3]) % 4 == 1:
        return None
    iv, body, tag = (base64.urlsafe_b64decode(part + '==') for part in parts.groups()[1:])
    if encode(body) != parts[3] or encode(tag) != parts[4]:
        return None
    try:
        return AESGCM(key.content).decrypt(iv, body + tag, parts[1].encode())
    except InvalidTag:
        return None
