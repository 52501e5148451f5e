"""Proofs that a key is in the trie, or absent from it."""

import struct
from collections import namedtuple

from .encodings import H
from .headers import read_finality, read_header, untied
from .refusals import demand
from .strict_json import fields, hex_of, is_integer, list_of


def verify_trie(trust, proof):
    kind, header, finalization, key, nodes = fields(proof, ['type', 'header', 'finalization', 'key', 'proof'])
    key, is_range = hex_of(key, 32), kind == 'diseq/1/trie-range-proof'
    header = read_header(trust, header)
    if isinstance(nodes, dict) and 'absent' in nodes:
        data, heads = None, demand_key_absent(header['stateRoot'], key, nodes, is_range)
    else:
        (steps,) = fields(nodes, ['nodes'])
        head, end = walk(steps, header['stateRoot'], key, 'not-in-trie', False)
        demand(end is not None and end[0] == key, 'not-in-trie', 'it ends elsewhere')
        data, heads = end[1].hex(), [head]
    read_finality(trust, finalization, header)
    proven = {'key': key.hex(), 'data': data, **untied(trust, header['height'])}
    if not is_range:
        return {**proven, 'height': header['height'], 'stateHeight': header['stateHeight']}
    first = heads[0].first or trust.set_at(header['height']).era_start(header['stateHeight'])
    return {**proven, 'from': first, 'to': heads[-1].last or header['stateHeight']}


# A trie of a forest: its edges from the Root as 0 and 1, and its first and last block. A single trie has none of these.
Head = namedtuple('Head', ['position', 'first', 'last'], defaults=['', 0, 0])


def demand_key_absent(state_root, key, nodes, is_range):
    """The heads of the tries that lack the key."""
    absent, bits, steps, *earlier = fields(nodes, ['absent', 'key', 'nodes'] + (['earlier'] if 'earlier' in nodes else []))
    demand(absent is True and earlier != [[]], 'malformed')
    demand(byte_list(bits) == key_bits(key), 'not-absent', 'another key')
    heads = []
    for path in (list_of(earlier[0], 127) if earlier else []) + [steps]:
        head, end = walk(path, state_root, key, 'not-absent', True)
        demand(end is None or end[0] != key, 'not-absent', 'the key is there')
        heads.append(head)
    for left, right in zip(heads, heads[1:]):
        before, after = left.position.rstrip('1'), right.position.rstrip('0')
        demand(before and after == before[:-1] + '1', 'not-absent', 'a trie is left out')
    is_whole = '1' not in heads[0].position and '0' not in heads[-1].position
    demand(is_whole or is_range, 'not-absent', 'a trie is left out')
    return heads


def length(size):
    return struct.pack('<Q', size)


def key_bits(key):
    return bytes((key[at // 8] >> (7 - at % 8)) & 1 for at in range(256))


def key_of(data):
    return H(b'\0' + length(0) + b'\0\1' + length(len(data)) + data)


def byte_list(value):
    is_bytes = isinstance(value, list) and all(is_integer(each, 255) for each in value)
    demand(is_bytes, 'malformed', 'no list of bytes')
    return bytes(value)


def child_bytes(child):
    return b'\0' if child is None else b'\1' + length(32) + child


def walk(steps, state_root, key, reason, is_absence):
    """The trie's head, and where the key's bits lead in it: (key, data) of a leaf, or None for an empty side."""
    read = [read_step(step) for step in list_of(steps, 257)]
    demand(read, reason, 'no nodes')
    is_right, kind, node = read.pop(0)
    demand(kind == 'Root' and not is_right, reason, 'the first is no root')
    if is_absence and state_root == bytes(32):
        demand(not read and node == {'hash': None, 'left': None, 'right': None}, reason)
        return Head(), None
    left, right = sides_of(node, b'', state_root, reason)
    head, position = Head(), ''
    while not head.position and read and read[0][1] == 'Branch' and len(read[0][2]['key']) in (0, 16):
        is_right, _, node = read.pop(0)
        left, right = sides_of(node, length(len(node['key'])) + node['key'], right if is_right else left, reason)
        position += '01'[is_right]
        if node['key']:
            head = Head(position, *struct.unpack('>QQ', node['key']))
    demand(head.position == position, reason, 'a join without a head')
    bits, chosen, bit = key_bits(key), [0], 0
    wanted = right if bits[0] else left
    if not read:
        demand(wanted is None, reason, 'the side is not empty')
        return head, None
    for is_right, kind, node in read[:-1]:
        demand(kind == 'Branch' and wanted is not None and is_right == bool(bits[bit]), reason)
        left, right = child_of(node['left'], reason), child_of(node['right'], reason)
        demand(len(node['key']) == 1 and left is not None and right is not None, reason)
        demand(node['key'][0] > bit, reason, 'bits do not increase')
        branch = length(1) + node['key'] + b'\0' + child_bytes(left) + child_bytes(right)
        check_hash(node, branch, wanted, reason)
        bit = node['key'][0]
        chosen.append(bit)
        wanted = right if bits[bit] else left
    is_right, kind, node = read[-1]
    demand(kind == 'Leaf' and wanted is not None and is_right == bool(bits[bit]), reason)
    demand(node['prefix'] is None and node['data'] is not None and len(node['key']) == 256, reason)
    leaf_bits, data = node['key'], node['data']
    demand(all(each <= 1 for each in leaf_bits), reason)
    leaf = b'\0' + length(256) + leaf_bits + b'\0\1' + length(len(data)) + data
    check_hash(node, leaf, wanted, reason)
    demand(all(leaf_bits[at] == bits[at] for at in chosen), reason, 'the leaf is off its path')
    demand(key_bits(key_of(data)) == leaf_bits, reason, "the leaf's key is not of its data")
    return head, (key_of(data), data)


def sides_of(node, prefix, wanted, reason):
    """The children of a Root, join or head with this hash."""
    left, right = child_of(node['left'], reason), child_of(node['right'], reason)
    demand(left is not None or right is not None, reason)
    check_hash(node, prefix + b'\0' + child_bytes(left) + child_bytes(right), wanted, reason)
    return left, right


NODE_FIELDS = {
    'Root': ['hash', 'left', 'right'],
    'Branch': ['key', 'hash', 'left', 'right'],
    'Leaf': ['prefix', 'key', 'hash', 'data'],
}


def read_step(step):
    demand(isinstance(step, list) and len(step) == 2 and isinstance(step[0], bool), 'malformed')
    is_node = isinstance(step[1], dict) and len(step[1]) == 1 and next(iter(step[1])) in NODE_FIELDS
    demand(is_node, 'malformed', 'no node')
    ((kind, content),) = step[1].items()
    fields(content, NODE_FIELDS[kind])
    demand(content.get('key', []) is not None, 'malformed')
    node = {name: None if value is None else byte_list(value) for name, value in content.items()}
    return step[0], kind, node


def child_of(child, reason):
    demand(child is None or len(child) == 32, reason, 'a child of another size')
    return child


def check_hash(node, data, wanted, reason):
    demand(H(data) == wanted, reason, 'another hash')
    demand(node['hash'] == wanted, reason, 'its hash field is not its hash')
