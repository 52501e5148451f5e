"""Genesis files, validator sets and checkpoints."""

import copy
import re
import struct

from .ed25519 import key_point
from .encodings import H, Reader, encode_validators, text_bytes
from .refusals import Refused, demand, naming
from .strict_json import (
    MAX_INTEGER,
    base64_of,
    base64_text,
    fields,
    hex_of,
    integer_of,
    namespace_of,
    parse_json,
    within,
)

LIMITS = [
    'maxMessageBytes', 'maxBatchBytes', 'maxBatchMessages', 'maxBlockBatches', 'maxBlockBytes', 'maxCommitmentEntries',
]  # fmt: skip


LIMIT_BOUNDS = [(64, 3 * 2**20), (128, 3 * 2**20), (1, 100_000), (1, 10_000), (128, 3 * 2**20), (2, 26_214)]
PROTOCOL = PROTOCOL_OF_SPANS = 4
GENESIS_RULES = [('protocol', 2), ('eraBlocks', 4)]
KEY_KINDS = ['votingKey', 'vrfKey', 'nodeKey']
BASE58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'


def peer_id_of(node_key):
    number, text = int.from_bytes(bytes.fromhex('002408011220') + node_key, 'big'), ''
    while number > 0:
        number, digit = divmod(number, 58)
        text = BASE58[digit] + text
    return '1' + text


def demand_genesis(genesis):
    """Refuses what the document calls an invalid genesis file."""
    names = ['chainId', 'time', 'faultModel', 'limits', 'validators']
    is_synchronous = isinstance(genesis, dict) and genesis.get('faultModel') == 'synchronous'
    if is_synchronous:
        names.append('deltaMs')
    if isinstance(genesis, dict) and 'protocol' in genesis:
        names.append('protocol')
        with naming('protocol'):
            demand(within(genesis['protocol'], 3, 2**16 - 1) <= PROTOCOL, 'malformed', 'it needs a newer verifier')
        if 'eraBlocks' in genesis and not is_synchronous:
            names.append('eraBlocks')
    chain_id, _, fault_model, limits, validators, *_ = fields(genesis, names)
    is_id = isinstance(chain_id, str) and re.fullmatch('[a-z0-9-]{1,32}', chain_id)
    demand(is_id, 'malformed', 'chainId: expected 1 to 32 of a-z, 0-9 and -')
    is_model = fault_model in ('byzantine', 'crash', 'synchronous')
    demand(is_model, 'malformed', 'faultModel: expected byzantine, crash or synchronous')
    demand_bounds(genesis, {'time': (0, MAX_INTEGER), 'deltaMs': (250, 60_000), 'eraBlocks': (8_192, 2**31 - 1)})
    with naming('limits'):
        fields(limits, LIMITS)
        demand_bounds(limits, dict(zip(LIMITS, LIMIT_BOUNDS), **{'maxCommitmentEntries': (2, 1_600)} if is_synchronous else {}))
        fits = limits['maxMessageBytes'] + 36 <= limits['maxBatchBytes'] <= limits['maxBlockBytes']
        demand(fits, 'malformed', 'expected maxMessageBytes + 36 <= maxBatchBytes <= maxBlockBytes')
    demand(isinstance(validators, list) and 1 <= len(validators) <= 256, 'malformed', 'validators: expected a list of 1 to 256')
    for at, each in enumerate(validators):
        with naming('validators[%d]' % at):
            demand_validator(each, validators[:at])


def demand_bounds(values, bounds):
    for name in filter(values.__contains__, bounds):
        with naming(name):
            within(values[name], *bounds[name])


def demand_validator(validator, earlier):
    name, peer_id, *_ = fields(validator, ['name', 'peerId', 'power'] + KEY_KINDS)
    for kind in KEY_KINDS:
        with naming(kind):
            demand(key_point(hex_of(validator[kind], 32)), 'malformed', 'not a valid key')
            demand(all(each[kind] != validator[kind] for each in earlier), 'malformed', 'another validator has this key')
    demand(peer_id == peer_id_of(bytes.fromhex(validator['nodeKey'])), 'malformed', 'peerId: it does not belong to nodeKey')
    with naming('name'):
        demand(name == '' or namespace_of(name), 'malformed')
    demand_bounds(validator, {'power': (1, 2**32 - 1)})


class ValidatorSet:
    """The roll with its powers, in force from a height on."""

    def __init__(self, start, protocol, number, validators, eras, data, fault_model):
        self.start, self.number, self.validators, self.eras, self.hash = start, number, validators, eras, H(data)
        self.protocol, self.data, self.powers = protocol, data, [each['power'] for each in validators]
        total = sum(self.powers)
        self.faulty = (total - 1) // (3 if fault_model == 'byzantine' else 2)
        self.quorum = total - self.faulty

    def era_start(self, height):
        first_era, era_blocks = self.eras
        return height - (height - first_era) % era_blocks if era_blocks and height >= first_era else 1


def decode_set(data):
    """Protocol, number, validators, and first era with its length, of a set after the first."""
    reader = Reader(data, 'bad-set')
    label, protocol = reader.text(0, 64), reader.number(2)
    demand(label == 'diseq/1/set' and 1 <= protocol <= PROTOCOL, 'bad-set', 'label or protocol')
    number, first_era, era_blocks = reader.number(4), reader.number(8), reader.number(4)
    demand((number >= 1 or era_blocks) and (first_era == 0) == (era_blocks == 0), 'bad-set', 'number or eras')
    limits = [reader.number(4) for _ in LIMITS]
    demand(all(least <= value <= most for value, (least, most) in zip(limits, LIMIT_BOUNDS)), 'bad-set')
    demand(limits[0] + 36 <= limits[1] <= limits[4], 'bad-set', 'limits that do not fit each other')
    count, validators = reader.number(2), []
    demand(count <= 1024, 'bad-set', 'a long roll')
    for _ in range(count):
        each = {'name': reader.text(0, 64)}
        for kind in KEY_KINDS:
            each[kind] = reader.raw(32).hex()
        each['power'] = reader.number(4)
        validators.append(each)
    for kind in KEY_KINDS:
        demand(len({each[kind] for each in validators}) == count, 'bad-set', 'one %s twice' % kind)
    demand(1 <= sum(each['power'] > 0 for each in validators) <= 256, 'bad-set', 'nobody or too many')
    convicted = [reader.number(2) for _ in range(reader.number(2))]
    demand(all(a < b for a, b in zip([-1] + convicted, convicted + [count])), 'bad-set', 'convicted')
    reader.end()
    return protocol, number, validators, (first_era, era_blocks)


class Trust:
    """What a genesis file, which the user trusts, says, and the validator sets that are known."""

    def __init__(self, genesis):
        demand_genesis(genesis)
        self.genesis, self.checkpoint = genesis, None
        limits = genesis['limits']
        model = {'byzantine': 1, 'crash': 2, 'synchronous': 3}[genesis['faultModel']]
        # Requests may raise the limits, but in the synchronous model.
        self.message_bytes = limits['maxMessageBytes'] if model == 3 else LIMIT_BOUNDS[0][1]
        data = text_bytes('diseq/1/genesis') + text_bytes(genesis['chainId']) + struct.pack('>Q', genesis['time'])
        data += bytes([model]) + (struct.pack('>I', genesis['deltaMs']) if model == 3 else b'')
        data += b''.join(struct.pack('>I', limits[name]) for name in LIMITS)
        encoded = encode_validators(genesis['validators'])
        rules = b''.join(genesis[name].to_bytes(size, 'big') for name, size in GENESIS_RULES if name in genesis)
        self.hash = H(data + encoded + rules)
        era_blocks = genesis.get('eraBlocks', 0)
        content = (genesis.get('protocol', 1), 0, genesis['validators'], (1 + era_blocks, era_blocks))
        self.sets = [ValidatorSet(1, *content, encoded, genesis['faultModel'])]

    @property
    def newest(self):
        return self.sets[-1]

    def set_at(self, height):
        return next((each for each in reversed(self.sets) if each.start <= height), None)

    def with_sets(self, sets):
        """The same trust with other sets."""
        other = copy.copy(self)
        other.sets = sets
        return other

    def with_checkpoint(self, checkpoint):
        """Trusts a checkpoint, and no set from before it."""
        kind, genesis, height, block_id, time, start, encoded = fields(
            checkpoint, ['type', 'genesis', 'height', 'id', 'time', 'from', 'set']
        )
        demand(kind == 'diseq/1/checkpoint', 'other-type')
        demand(hex_of(genesis, 32) == self.hash, 'other-chain')
        block = {'height': integer_of(height, MAX_INTEGER), 'id': hex_of(block_id, 32), 'time': integer_of(time, MAX_INTEGER)}
        data, first = base64_of(encoded), self.sets[0]
        content = (first.protocol, 0, first.validators, first.eras) if H(data) == first.hash else decode_set(data)
        model = self.genesis['faultModel']
        trust = self.with_sets([ValidatorSet(integer_of(start, height + 1), *content, data, model)])
        trust.checkpoint = block
        return trust

    def checkpoint_at(self, block):
        """The checkpoint of a verified block whose next validator set is known."""
        following = self.set_at(block['height'] + 1)
        return {
            'type': 'diseq/1/checkpoint', 'genesis': self.hash.hex(), 'height': block['height'], 'id': block['id'].hex(),
            'time': block['time'], 'from': following.start, 'set': base64_text(following.data),
        }  # fmt: skip

    def signed(self, kind, data):
        return b'diseq/1/' + kind.encode() + b'\0' + self.hash + data


def read_genesis(text):
    try:
        return Trust(parse_json(text))
    except Refused as refusal:
        details = [*getattr(refusal, 'places', []), *refusal.args[1:]]
        raise Refused(refusal.args[0], 'not a valid genesis file', *details) from None


def is_checkpoint(value):
    return isinstance(value, dict) and value.get('type') == 'diseq/1/checkpoint'


def read_checkpoint(trust, text):
    checkpoint = parse_json(text)
    demand(is_checkpoint(checkpoint), 'other-type', 'expected the output of "diseq checkpoint"')
    return trust.with_checkpoint(checkpoint).checkpoint
