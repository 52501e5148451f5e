"""Final headers, and the rule of trust.

The anchor is the last verified block, or the checkpoint. A later block must be signed by the set that its parent
names, and an earlier one is tied to the anchor only by hash links.
"""

import struct

from .ed25519 import signature_holds
from .encodings import Reader, decode_header
from .refusals import Refused, demand
from .strict_json import base64_of, list_of


def demand_child(parent, header):
    demand(header['height'] == parent['height'] + 1 and header['previousBlockId'] == parent['id'], 'broken-link')
    demand(header['time'] > parent['time'], 'time-goes-back')
    is_named = header['validatorsHash'] == parent['nextValidatorsHash']
    demand(is_named, 'other-validators', 'block %d is not signed by the set that its parent names' % header['height'])


def demand_checkpoint(checkpoint, header, reason='not-after-trusted'):
    """Any list of headers that passes the checkpoint is thereby tied to it."""
    if checkpoint and 0 <= header['height'] - checkpoint['height'] <= 1:
        claimed = header['id' if header['height'] == checkpoint['height'] else 'previousBlockId']
        demand(claimed == checkpoint['id'], reason, "block %d is not the checkpoint's" % checkpoint['height'])


def demand_jump(trust, checkpoint, first, following):
    """A set vouches only for its own blocks, and only a header can be compared with the checkpoint."""
    demand(first['height'] < following['height'], 'broken-link')
    demand(first['time'] < following['time'], 'time-goes-back')
    is_one_term = trust.set_at(first['height']) is trust.set_at(following['height'])
    demand(is_one_term and first['nextValidatorsHash'] == following['validatorsHash'], 'skips-set')
    if checkpoint and first['height'] <= checkpoint['height'] < following['height']:
        raise Refused('skips-trusted', 'a jump covers block %d; export with "diseq proof --checkpoint"' % checkpoint['height'])


def untied(trust, height):
    """Marks a block that is below the checkpoint, with no hash links to it."""
    return {'isUntied': True} if trust.checkpoint and height < trust.checkpoint['height'] else {}


def read_header(trust, value):
    header = decode_header(base64_of(value))
    demand(header['height'] >= 1, 'bad-header')
    demand(header['chainId'] == trust.genesis['chainId'], 'other-chain')
    known = trust.set_at(header['height'])
    demand(known is not None and header['validatorsHash'] == known.hash, 'other-validators')
    demand_checkpoint(trust.checkpoint, header)
    return header


def read_finality(trust, value, header):
    reader = Reader(base64_of(value), 'bad-finalization')
    demand(reader.number(1) == 3, 'bad-finalization', 'another kind')
    height, view, block_id = reader.number(8), reader.number(4), reader.raw(32)
    count = reader.number(2)
    demand(count <= 256, 'bad-finalization')
    signatures = [(reader.number(2), reader.raw(64)) for _ in range(count)]
    reader.end()
    signers = [validator for validator, _ in signatures]
    demand(all(a < b for a, b in zip(signers, signers[1:])), 'bad-finalization', 'not ascending')
    demand(height == header['height'], 'other-height')
    demand(block_id == header['id'], 'other-block')
    demand(view >= header['view'], 'early-view')
    known = trust.set_at(height)
    are_known = all(validator < len(known.powers) and known.powers[validator] > 0 for validator in signers)
    demand(are_known, 'unknown-validator')
    power = sum(known.powers[validator] for validator in signers)
    demand(power >= known.quorum, 'no-quorum')
    message = trust.signed('finalize', struct.pack('>BQI', 4, height, view) + block_id)
    for validator, signature in signatures:
        key = bytes.fromhex(known.validators[validator]['votingKey'])
        demand(signature_holds(key, message, signature), 'bad-signature', 'of validator %d' % validator)
    finality = {'signers': signers, 'power': power, 'view': view}
    if trust.genesis['faultModel'] == 'synchronous':
        finality['liarsNeeded'] = power - known.faulty
    return finality


def read_unlinked_headers(trust, value):
    headers = [read_header(trust, each) for each in list_of(value, 10_000)]
    demand(headers, 'malformed', 'no headers')
    return headers


def read_headers(trust, value):
    headers = read_unlinked_headers(trust, value)
    for before, after in zip(headers, headers[1:]):
        demand_child(before, after)
    return headers
