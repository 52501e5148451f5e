"""Signs an entry and posts it to your own node (docs/guides/signed-messages.md has the format). Needs `pip install cryptography`.

Takes credentials as `diseq` does: USER:PASSWORD@ in the URL, DISEQ_TOKEN, or DISEQ_CLIENT_CERT and DISEQ_CLIENT_KEY.
"""
import base64
import hashlib
import json
import os
import re
import secrets
import ssl
import struct
import sys
from pathlib import Path
from urllib.error import HTTPError
from urllib.parse import unquote_to_bytes
from urllib.request import Request, urlopen

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey


def split_credentials(node):
    """Returns the URL without credentials, and the Authorization header."""
    match = re.fullmatch(r'(https?://)(?:(.*)@)?(.+?)/*', node.strip(), re.I) or sys.exit('NODE: expected an http(s) URL')
    scheme, login, rest = match.groups()
    token = os.environ.get('DISEQ_TOKEN', '').strip()
    if (login and token) or not re.fullmatch('[!-~]*', token):
        sys.exit('DISEQ_TOKEN: expected one token, and no password in the URL')
    basic = login and 'Basic ' + base64.b64encode(unquote_to_bytes(login if ':' in login else f'{login}:')).decode()
    return scheme + rest, basic or (token and f'Bearer {token}')


def call(url, body=None):
    request = Request(url, body and json.dumps(body).encode(), {'content-type': 'application/json'})
    if authorization:
        request.add_unredirected_header('authorization', authorization)
    tls = ssl.create_default_context()
    if os.environ.get('DISEQ_CLIENT_CERT'):
        tls.load_cert_chain(os.environ['DISEQ_CLIENT_CERT'], os.environ.get('DISEQ_CLIENT_KEY') or None)
    with urlopen(request, timeout=60, context=tls) as reply:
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
node, authorization = split_credentials(node)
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
