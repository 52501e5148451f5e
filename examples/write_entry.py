"""Signs an entry and posts it to your own node (docs/signed-messages.md has the format). Needs `pip install cryptography`."""
import base64
import hashlib
import json
import secrets
import struct
import sys
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey


def call(url, body=None):
    request = Request(url, body and json.dumps(body).encode(), {'content-type': 'application/json'})
    with urlopen(request, timeout=60) as reply:
        return json.load(reply)


def signed(key, namespace, content, status):
    """Trusts the node's status for the chain and its height, so never use another party's node."""
    name, timestamp, expires_at = namespace.encode(), secrets.randbits(32), status['finalHeight'] + 4096
    message = struct.pack('>BIB', 3, timestamp, len(name)) + name + struct.pack('>QI', expires_at, len(content)) + content
    sender = key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
    signature = key.sign(b'diseq/1/message\0' + bytes.fromhex(status['genesisHash']) + sender + hashlib.sha256(message).digest())
    data = base64.b64encode(b'\x0ediseq/1/signed' + sender + signature + content).decode()
    return {'namespace': namespace, 'data': data, 'timestamp': timestamp, 'expiresAt': expires_at}


def read_key(path):
    try:
        key = serialization.load_pem_private_key(Path(path).read_bytes(), None)
    except (ValueError, TypeError):
        key = None
    return key if isinstance(key, Ed25519PrivateKey) else sys.exit(f'{path}: expected a key from "diseq sender-key"')


if len(sys.argv) != 5:
    sys.exit('usage: write_entry.py NODE KEY_FILE NAMESPACE TEXT')
node, key_file, namespace, text = sys.argv[1:]
try:
    entry, reply = signed(read_key(key_file), namespace, text.encode(), call(f'{node}/v1/status')), {}
    # Retries send the same bytes: signing again would make a second entry.
    while 'messages' not in reply:
        reply = call(f'{node}/v1/messages?wait=final', entry)
except OSError as error:
    sys.exit(error.read().decode() if isinstance(error, HTTPError) else str(error))
[state] = reply['messages']
if state['state'] != 'final':
    sys.exit(f"the entry is {state['state']}")
print(f"final in block {state['height']}")
