"""What every reader shows of a message. src/client/consumer/content.ts is its counterpart."""

import re

from .encodings import text_bytes

REQUEST_TAG = text_bytes('diseq/1/request')
REQUEST_HEADER_BYTES = len(REQUEST_TAG) + 32
# The blob API's name for a Celestia namespace of version 0.
BLOB_NAMESPACE = re.compile('0x0{38}[0-9a-f]{20}')


def split_request(signed: bytes) -> tuple[bytes | None, bytes]:
    """The key's hash in the request header of validly signed content, or None; and the content after that header."""
    if len(signed) < REQUEST_HEADER_BYTES or not signed.startswith(REQUEST_TAG):
        return None, signed
    return signed[len(REQUEST_TAG) : REQUEST_HEADER_BYTES], signed[REQUEST_HEADER_BYTES:]


def content_fields(message: dict, verdict: dict) -> dict:
    """The sender and the content of a message that `judge_sender` has accepted. An empty message without a sender is
    marked if the blob API may have left it in place of a split blob."""
    if 'reason' in verdict:
        return {'mayBeSplitBlob': True} if not message['data'] and BLOB_NAMESPACE.fullmatch(message['namespace']) else {}
    key_hash, content = split_request(bytes.fromhex(verdict['content']))
    return {**verdict, 'content': content, **({'requestKeyHash': key_hash.hex()} if key_hash else {})}
