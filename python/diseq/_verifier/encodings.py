"""The bytes of messages, headers and validators."""

import hashlib
import struct

from .refusals import Refused, demand
from .strict_json import MAX_INTEGER


def H(data):
    return hashlib.sha256(data).digest()


class Reader:
    """Reads all of some bytes; anything amiss is refused by one name."""

    def __init__(self, data, reason):
        self.data, self.at, self.reason = data, 0, reason

    def raw(self, size):
        demand(size <= len(self.data) - self.at, self.reason, 'cut short')
        self.at += size
        return self.data[self.at - size : self.at]

    def number(self, size):
        value = int.from_bytes(self.raw(size), 'big')
        demand(value <= MAX_INTEGER, self.reason, 'an integer from 2^53 on')
        return value

    def text(self, least, most):
        size = self.number(1)
        demand(least <= size <= most, self.reason, 'a text of another size')
        try:
            return self.raw(size).decode()
        except UnicodeDecodeError:
            raise Refused(self.reason, 'not UTF-8') from None

    def end(self):
        demand(self.at == len(self.data), self.reason, 'bytes left over')


def decode_message(data, most):
    reader = Reader(data, 'bad-message')
    demand(len(data) <= most, 'bad-message', 'too large')
    flags = reader.number(1)
    demand(flags <= 3, 'bad-message', 'unknown flags')
    message = {'timestamp': reader.number(4), 'namespace': None, 'id': H(data)}
    if flags & 1:
        message['namespace'] = reader.text(1, 64)
    if flags & 2:
        message['expiresAt'] = reader.number(8)
    message['data'] = reader.raw(reader.number(4))
    reader.end()
    return message


def decode_header(data):
    reader = Reader(data, 'bad-header')
    demand(reader.number(2) == 1, 'bad-header', 'another version')
    header = {'chainId': reader.text(1, 32), 'height': reader.number(8), 'view': reader.number(4)}
    header['time'] = reader.number(8)
    header['previousBlockId'] = reader.raw(32)
    header['leader'] = reader.number(2)
    header['vrfProof'] = reader.raw(80)
    for name in ('commitmentsHash', 'batchesHash'):
        header[name] = reader.raw(32)
    header['sequenceRoot'], header['messageCount'] = reader.raw(32), reader.number(4)
    header['namespacesRoot'], header['namespaceCount'] = reader.raw(32), reader.number(4)
    header['stateHeight'], header['stateRoot'] = reader.number(8), reader.raw(32)
    header['validatorsHash'], header['nextValidatorsHash'] = reader.raw(32), reader.raw(32)
    reader.end()
    header['id'] = H(data)
    return header


def text_bytes(value):
    data = value.encode()
    return bytes([len(data)]) + data


def encode_validators(validators):
    data = struct.pack('>H', len(validators))
    for each in validators:
        data += text_bytes(each['name'])
        data += b''.join(bytes.fromhex(each[name]) for name in ('votingKey', 'vrfKey', 'nodeKey'))
        data += struct.pack('>I', each['power'])
    return data
