"""Token files."""

import os
import re
from contextlib import suppress
from functools import partial
from urllib.parse import urlsplit

from .files import read_file
from .node import Node
from .refusals import Refused, demand, naming


def address_of(url: str) -> tuple:
    """Equal for all spellings of a URL."""
    with suppress(ValueError):
        parts = urlsplit(url)
        if parts.scheme in ('http', 'https') and parts.hostname:
            return parts.scheme, parts.hostname, parts.port or (80 if parts.scheme == 'http' else 443), parts.path.rstrip('/')
    raise Refused('malformed', 'expected a URL such as http://127.0.0.1:8080')


def unquoted_word(text: str) -> str:
    return text.strip().strip('"\'“”‘’')


def read_tokens(text: str) -> dict:
    """The tokens of a token file by address. One that is alone on its line has the key None."""
    tokens = {}
    for number, line in enumerate(text.split('\n'), 1):
        # As in a file for the shell or for Docker.
        line = re.sub(r'(^|\s)(export\s+)?DISEQ_TOKEN=(?=\S)', r'\1', line)
        words = [unquoted_word(word) for word in re.sub(r'(^|\s)#.*', '', line).split()]
        if not words:
            continue
        with naming('line %d' % number):
            is_setting = any(re.match('DISEQ_[A-Z_]+=', word) for word in words)
            demand(not is_setting, 'malformed', 'expected a token, not the setting of a variable')
            is_pair = len(words) <= 2 and re.fullmatch('(?!https?://)[!-~]+', words[-1], re.I)
            demand(is_pair, 'malformed', 'expected a URL such as http://127.0.0.1:8080, then its token')
            address = address_of(words[0]) if len(words) == 2 else None
            demand(tokens.setdefault(address, words[-1]) == words[-1], 'malformed', 'a second token for the same node')
    demand(tokens, 'malformed', 'it contains no token')
    return tokens


def nodes_with_tokens(urls: list, token: str = '', token_file=None, make=Node) -> list:
    """Nodes with their lines of a token file, which they reread after a rotation. `token` is for a single node."""
    addresses = [address_of(Node(url).url) for url in urls]
    path = token_file and os.path.abspath(token_file)

    def token_of(address: tuple, tokens: dict) -> str:
        single = tokens.get(None, unquoted_word(token))
        # Every node that receives a token could use it at the others.
        why = 'with several nodes, each token needs a line "URL TOKEN" in a token file'
        demand(address in tokens or not single or len(set(addresses)) == 1, 'malformed', why)
        return tokens.get(address, single)

    def reread(address: tuple):
        # A file that is being replaced may be missing, empty or incomplete.
        with suppress(OSError, Refused):
            return token_of(address, read_file(path, read_tokens))

    tokens = read_file(token_file, read_tokens) if path else {}
    nodes = [make(url, token_of(address, tokens)) for url, address in zip(urls, addresses)]
    for node, address in zip(nodes, addresses):
        # A pipe can be read only once.
        node.reread_token = path and os.path.isfile(path) and partial(reread, address)
    return nodes
