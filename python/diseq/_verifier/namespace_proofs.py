"""Proofs of all messages of a namespace or a selection."""

import math
import struct
from collections import namedtuple
from functools import reduce

from .encodings import H, decode_message, text_bytes
from .headers import demand_child, demand_jump, read_finality, read_headers, read_unlinked_headers, untied
from .refusals import demand
from .strict_json import MAX_INTEGER, base64_of, fields, has, hex_of, integer_of, list_of, namespace_of, within
from .subjects import NAMESPACE_PROOF, SELECTION_PROOF, SPAN_PROOF, selection_of, side_of, stem_of
from .trees import path_of, range_holds, tree_root

# A block with all its messages of a namespace. `header` is None inside a jump.
# `closing` is the header after a jump, which commits to the messages of the jump's blocks.
Block = namedtuple('Block', 'height time messages header closing', defaults=[None, None])
Entry = namedtuple('Entry', 'index encoded message')


def verify_namespace(trust, proof):
    demand(proof.get('type') == NAMESPACE_PROOF, 'other-type')
    blocks = read_blocks(trust, proof)
    return {'namespace': proof['namespace'], **range_of(trust, blocks), 'messages': [ids_of(block) for block in blocks]}


def verify_selection(trust, proof):
    blocks = read_blocks(trust, proof)
    shown = [
        {'height': block.height, 'time': block.time, 'messages': [[each.index, each.message['id'].hex(), each.message['namespace']] for each in block.messages]}
        for block in blocks
        if block.messages
    ]
    return {'namespaces': proof['namespaces'], **range_of(trust, blocks), 'blocks': shown}


def range_of(trust, blocks):
    return {'from': blocks[0].height, 'to': blocks[-1].height, 'times': [blocks[0].time, blocks[-1].time], **untied(trust, blocks[-1].height)}


def ids_of(block):
    return [[each.index, each.message['id'].hex()] for each in block.messages]


def read_blocks(trust, proof, checkpoint=None):
    """The blocks of a namespace, span or selection proof that have a header or messages. No jump may cover `checkpoint`."""
    kind, subject, headers, finalization, contents = parts_of(proof)
    if kind == SELECTION_PROOF:
        demand(selection_of(subject) == subject, 'malformed', 'namespaces is not canonical')
    else:
        namespace_of(subject)
    has_jumps = kind in (SPAN_PROOF, SELECTION_PROOF)
    headers, blocks = (read_unlinked_headers if has_jumps else read_headers)(trust, headers), []
    demand(len(list_of(contents, 10_000)) == len(headers), 'malformed', 'not a content for each header')
    for header, following, content in zip(headers, [*headers[1:], None], contents):
        if has_jumps and following and has(content, 'summary'):
            demand_jump(trust, checkpoint or trust.checkpoint, header, following)
            blocks += [each._replace(closing=following) for each in read_jump(trust, subject, header, following, content)]
            continue
        if has_jumps and following:
            demand_child(header, following)
        blocks.append(Block(header['height'], header['time'], read_block(trust, subject, header, content), header))
    read_finality(trust, finalization, headers[-1])
    return blocks


def parts_of(proof) -> list:
    """The second is the proof's subject: a namespace, or a selection as a list."""
    subject = 'namespaces' if has(proof, 'type') and proof['type'] == SELECTION_PROOF else 'namespace'
    return fields(proof, ['type', subject, 'headers', 'finalization', 'blocks'])


def read_block(trust, subject, header, content) -> list:
    """The subject's messages in one block."""

    def open_leaf(namespace, items):
        messages, root = read_messages(trust, namespace, list_of(items, header['messageCount']))
        return leaf_of(namespace, len(messages), root), [Block(header['height'], header['time'], messages)]

    if isinstance(subject, list):
        return [each for block in read_runs(subject, header, content, 'messages', open_leaf) for each in block.messages]
    if not has(content, 'messages'):
        demand_absent(header, subject, content)
        return []
    position, items, path = fields(content, ['position', 'messages', 'path'])
    leaf, (block,) = open_leaf(subject, items)
    demand(has_leaves(header, [leaf], position, path), 'not-in-namespaces')
    return block.messages


def leaf_of(namespace, count, root):
    return text_bytes(namespace) + struct.pack('>I', count) + root


def has_leaves(tree, leaves, position, path):
    """`tree` is a header, or a span's table with the same two fields."""
    return range_holds(tree['namespacesRoot'], leaves, integer_of(position), tree['namespaceCount'], path_of(path))


def read_messages(trust, namespace, items):
    """The messages of one block, and their root."""
    demand(items, 'malformed', 'no messages')
    before, entries = -1, []
    for each in items:
        index, data = fields(each, ['index', 'message'])
        demand(integer_of(index) > before, 'out-of-order')
        before, encoded = index, base64_of(data)
        message = decode_message(encoded, trust.message_bytes)
        demand(message['namespace'] == namespace, 'other-namespace')
        entries.append(Entry(index, encoded, message))
    return entries, tree_root([struct.pack('>I', each.index) + each.message['id'] for each in entries])


def demand_absent(tree, namespace, content):
    position, neighbours, path = fields(content, ['position', 'neighbours', 'path'])
    integer_of(position)
    path_of(path)
    names, leaves = [], []
    for each in list_of(neighbours, 2):
        name, count, root = fields(each, ['namespace', 'count', 'root'])
        names.append(namespace_of(name).encode())
        leaves.append(leaf_of(name, integer_of(count), hex_of(root, 32)))
    count, wanted = tree['namespaceCount'], namespace.encode()
    before = 1 if position > 0 else 0
    after = 1 if position < count else 0
    demand(position <= count and len(names) == before + after, 'not-between')
    demand(all(name < wanted for name in names[:before]), 'not-between')
    demand(all(name > wanted for name in names[before:]), 'not-between')
    demand(has_leaves(tree, leaves, position - before, path) if count else not path, 'other-neighbours')


def read_jump(trust, subject, header, following, content):
    """The jump's own block, and the later ones before `following` that have messages."""
    row = dict(content)
    level, size, root, position, path = fields(row.pop('summary'), ['level', 'size', 'root', 'position', 'path'])
    table = {'namespaceCount': integer_of(size), 'namespacesRoot': hex_of(root, 32)}
    link = H(header['id'] + struct.pack('>I', size) + table['namespacesRoot'])
    demand(has_leaves(following, [leaf_of('diseq/span/%d' % within(level, 1, 5), 0, link)], position, path), 'other-summary')

    def digest_of(namespace, value, depth, blocks):
        if isinstance(value, list) and depth > 0:
            demand(2 <= len(value) <= 16, 'malformed', 'expected 2 to 16 entries')
            return reduce(lambda digest, part: H(b'\1' + digest + part), [digest_of(namespace, each, depth - 1, blocks) for each in value])
        height, time, items = fields(value, ['height', 'time', 'messages'])
        place = struct.pack('>QQ', integer_of(height, MAX_INTEGER), integer_of(time, MAX_INTEGER))
        messages, messages_root = read_messages(trust, namespace, list_of(items, math.inf))
        blocks.append(Block(height, time, messages))
        return H(b'\0' + place + struct.pack('>I', len(messages)) + messages_root)

    def with_own(blocks):
        own = Block(header['height'], header['time'], [], header)
        blocks = [blocks[0]._replace(header=header), *blocks[1:]] if blocks and blocks[0][:2] == own[:2] else [own, *blocks]
        order = [*blocks, (following['height'], following['time'])]
        demand(all(a[0] < b[0] and a[1] < b[1] for a, b in zip(order, order[1:])), 'out-of-order')
        return blocks

    def open_row(namespace, entries):
        blocks = []
        leaf = leaf_of(namespace, 0, digest_of(namespace, entries, 5, blocks))
        with_own(blocks)
        return leaf, blocks

    if isinstance(subject, list):
        return with_own(read_runs(subject, table, row, 'entries', open_row))
    if 'entries' not in row:
        demand_absent(table, subject, row)
        return with_own([])
    position, path, entries = fields(row, ['position', 'path', 'entries'])
    leaf, blocks = open_row(subject, entries)
    demand(has_leaves(table, [leaf], position, path), 'not-in-namespaces')
    return with_own(blocks)


def read_runs(selection: list, tree, content, field: str, open_leaf) -> list:
    """The blocks with messages in one step of a selection proof. `open_leaf(namespace, leaf[field])` returns a matching
    leaf's bytes and blocks."""
    (runs,) = fields(content, ['runs'])
    demand(len(list_of(runs, len(selection))) == len(selection), 'malformed', 'not a run for each pattern')
    merged = {}
    for part in [part for pattern, run in zip(selection, runs) for part in read_run(pattern, tree, run, field, open_leaf)]:
        time, messages = merged.setdefault(part.height, (part.time, {}))
        demand(time == part.time and all(each.index not in messages for each in part.messages), 'out-of-order')
        messages.update((each.index, each) for each in part.messages)
    return [Block(height, time, [messages[at] for at in sorted(messages)]) for height, (time, messages) in sorted(merged.items())]


def read_run(pattern: str, tree, run, field: str, open_leaf) -> list:
    position, items, path = fields(run, ['position', 'leaves', 'path'])
    # A path does not prove the size of its tree, so that never comes from the run.
    position, size = integer_of(position), tree['namespaceCount']
    sides, leaves, blocks = [], [], []
    for each in list_of(items, size):
        name, *_ = fields(each, ['namespace', field] if has(each, field) else ['namespace', 'count', 'root'])
        sides.append(side_of(pattern, namespace_of(name)))
        if field in each:
            demand(sides[-1] == 0, 'other-namespace')
            leaf, own = open_leaf(name, each[field])
            blocks += own
        else:
            leaf = leaf_of(name, integer_of(each['count']), hex_of(each['root'], 32))
            # In a block's tree, count 0 marks the leaf of a span, which has no messages to show. In a table every row has it.
            demand(sides[-1] != 0 or (field == 'messages' and each['count'] == 0), 'not-between')
        leaves.append(leaf)
    has_before, has_after = sides[:1] == [-1], sides[-1:] == [1]
    if pattern == stem_of(pattern) and 0 in sides:
        is_enclosed = len(sides) == 1
    else:
        is_enclosed = (has_before or position == 0) and (has_after or position + len(sides) == size)
    demand(is_enclosed and sides.count(0) + has_before + has_after == len(sides), 'not-between')
    demand(has_leaves(tree, leaves, position, path) if size else not path_of(path), 'not-in-namespaces')
    return blocks
