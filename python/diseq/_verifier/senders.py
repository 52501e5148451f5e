"""Signed messages, and lists of senders.

A line is rejected whenever ignoring a part of it could trust too much. test/vectors/senders.json has the cases.
"""

import math
import os
import re
import struct
import unicodedata
from collections import namedtuple
from collections.abc import Callable
from functools import lru_cache
from itertools import batched

from .cores import map_on_cores
from .ed25519 import key_point, native_verifier, signature_holds
from .encodings import H, decode_message, text_bytes
from .files import read_file
from .refusals import Refused, demand, naming

SIGNED_TAG = text_bytes('diseq/1/signed')


def verify_sender(trust, encoded, height):
    """Sender and content of an encoded message in the block of this height."""
    message = decode_message(encoded, trust.message_bytes)
    data = message['data']
    demand(len(data) >= 111 and data.startswith(SIGNED_TAG), 'not-signed')
    sender, signature, content = data[15:47], data[47:111], data[111:]
    demand(0 <= message.get('expiresAt', -1) - height < 8192, 'bad-expiry')
    unsigned = encoded[: -len(data) - 4] + struct.pack('>I', len(content)) + content
    demand(signature_holds(sender, trust.signed('message', sender + H(unsigned)), signature), 'bad-signature')
    return {'sender': sender.hex(), 'content': content.hex()}


HEX_KEY = re.compile(r'[(\[]?(?<![^\W_])(?:0x)?([0-9a-f]{64})(?![^\W_])[)\]]?', re.I)
DECORATION = ' \t>*•|,;:="\'`“”„‘’<–—-'
MARGIN = re.compile(r'^[ \t>|,]*(?:(?:[-*–—]|[0-9]{1,4}[.)])[ \t]+|•[ \t]*)?')
ENTRY_START = re.compile(r'(?!REM[ \t])(?:\*\*)?["\'`“„‘<(\[]?[\w@]')
COMMENT_START = re.compile(r'#(?![0-9]{1,9}(?![^\W_]))')
BOUND = re.compile(r'(?<![^ \t,;|])(from|to)=([0-9]{1,15})(?=[ \t,;|]*(?:$|from=|to=))')
LIKE_BOUND = re.compile(r'\b(?:from|to|until)[ \t]*[=:]?[ \t]*\d', re.I | re.A)
LIKE_REVOCATION = re.compile(r'\b(?:revoked|disabled|expired|removed|inactive|compromised|stolen)\b', re.I | re.A)

# `tag` is a comment that is attached to its #, and so may be meant as part of the name.
Listed = namedtuple('Listed', ['key', 'name', 'first', 'last', 'tag', 'line'])


def read_senders(text):
    """The lines of a list of senders by public key, in ascending and disjoint ranges."""
    lines = [''.join(map(plain_character, line)) for line in re.split(r'\r\n?|\n', text)]
    is_secret = any('PRIVATE KEY' in line for line in lines)
    demand(not is_secret, 'malformed', 'it contains a secret key; list the public key that "diseq sender-key" prints')
    entries, has_heights = [], False
    for number, whole in enumerate(lines, 1):
        if bare(whole)[:1] in ('', '#'):
            continue
        line, comment = (COMMENT_START.split(whole, maxsplit=1) + [''])[:2]
        version = re.fullmatch('version ([0-9]+)', bare(line), re.I)
        with naming('line %d' % number):
            if version:
                has_heights = version[1] == '2' and not entries
                demand(has_heights, 'malformed', 'only "version 2" is supported, and only before the first key')
            else:
                entries.append(Listed(*read_listed(MARGIN.sub('', line), comment, has_heights), number))
    demand(entries, 'malformed', 'it lists no sender; put a public key and a name on each line')
    senders, last_of_name = {}, {}
    for each in sorted(entries, key=lambda entry: entry.first):
        ranges, namesake = senders.setdefault(each.key, []), last_of_name.get(each.name, each)
        with naming('line %d' % each.line):
            if ranges and ranges[-1].last >= each.first:
                raise Refused('malformed', 'this key is already listed for some of these heights, in line %d' % ranges[-1].line)
            why = 'its name differs from line %d only after #, which starts a comment' % namesake.line
            demand(namesake.tag == each.tag, 'malformed', why)
        ranges.append(each)
        last_of_name[each.name] = each
    return senders


def senders_in(path: str) -> Callable[[], dict]:
    """Reads a list of senders now, and returns a function that gives the current one. That function raises if an edit has
    made the file invalid, because the previous list may have a key that the edit revokes."""
    parse = lru_cache(maxsize=1)(read_senders)
    first, absolute = read_file(path, parse), os.path.abspath(path)
    # A pipe can be read only once.
    return (lambda: read_file(absolute, parse)) if os.path.isfile(path) else lambda: first


def read_listed(line, comment, has_heights):
    def require(condition, why):
        demand(condition, 'malformed', why)

    bounds, text = BOUND.findall(line), BOUND.sub('', line)
    parts = HEX_KEY.split(text)
    require(len(parts) > 1, 'expected a public key of 64 hex digits; comments start with #')
    require(len(parts) == 3, 'several keys; put each on its own line')
    require(ENTRY_START.match(text), 'expected a key or a name first; comments start with #')
    key = parts[1].lower()
    require(key_point(bytes.fromhex(key)), 'not an Ed25519 public key; check it for typos')
    name, *excess = list(filter(None, map(bare, parts[::2]))) or [key]
    unquoted = re.sub('"[^"]*"', lambda match: re.sub('[,;|\t]', ' ', match[0]), text)
    cells = list(filter(None, map(bare, re.split('[,;|\t]', unquoted))))
    has_extra_column = len(cells) > 2 and any(map(HEX_KEY.fullmatch, cells))
    require(not excess and not has_extra_column, 'expected only a key and a name; comments start with #')
    require(not LIKE_REVOCATION.search(name), 'a name cannot revoke a key; use "version 2" and to=HEIGHT, or remove the line')
    heights = {side: int(digits) for side, digits in bounds}
    is_stray = '=' in name or LIKE_BOUND.search(name) or re.search(r'\b(?:from|to)=', text + ' ' + comment, re.I | re.A)
    why = 'expected from=HEIGHT and to=HEIGHT at most once, after the name and before any comment'
    require(len(heights) == len(bounds) and not is_stray, why)
    require(has_heights or not bounds, 'a list with heights must begin with the line "version 2"')
    first, last = heights.get('from', 0), heights.get('to', math.inf)
    require(first <= last, 'from is above to')
    return key, name, first, last, re.match('[^ \t]*', comment)[0]


def plain_character(character):
    category = unicodedata.category(character)
    return '' if category == 'Cf' else ' ' if character != '\t' and category in ('Cc', 'Zs', 'Zl', 'Zp') else character


def bare(text):
    return re.sub('[ \t]+', ' ', text.strip(DECORATION))


def judge_sender(trust, senders, encoded, height):
    """Sender, content and, with a list, the sender's name; or the reason why the message has none."""
    try:
        verdict = verify_sender(trust, encoded, height)
    except Refused as refusal:
        return {'reason': refusal.args[0]}
    return listed_verdict(verdict, senders, height)


# A step takes about 10 ms on two cores. Starting a thread costs about as much as a signature check.
STEP_MESSAGES, SHARED_SIGNATURES_MIN = 128, 16


def judge_senders(trust, messages):
    """Yields what `judge_sender` says without a list, for each pair of a block's height and an entry of that block."""

    def judge(message):
        height, entry = message
        return judge_sender(trust, None, entry.encoded, height)

    for step in batched(messages, STEP_MESSAGES):
        signed = sum(entry.message['data'].startswith(SIGNED_TAG) for _, entry in step)
        # Only the native check releases the GIL.
        yield from (map_on_cores if signed >= SHARED_SIGNATURES_MIN and native_verifier() else map)(judge, step)


def listed_verdict(verdict: dict, senders, height: int) -> dict:
    if senders is None or 'reason' in verdict:
        return verdict
    for listed in senders.get(verdict['sender'], []):
        if listed.first <= height <= listed.last:
            return {**verdict, 'senderName': listed.name}
    return {'reason': 'outside-validity' if verdict['sender'] in senders else 'unlisted'}


SKIP_WORDS = {
    'not-signed': 'unsigned',
    'bad-expiry': 'with a bad expiry',
    'bad-signature': 'with a bad signature',
    'unlisted': 'from an unlisted key',
    'outside-validity': 'from a key that is not valid at that height',
}


def count_text(counts):
    """Such as "3 messages: 1 unsigned, 2 with a bad signature"."""
    total, parts = sum(counts.values()), ['%d %s' % (counts[reason], words) for reason, words in SKIP_WORDS.items() if counts[reason]]
    return '%d message%s: %s' % (total, 's' * (total != 1), ', '.join(parts))
