"""Merkle trees."""

from .encodings import H
from .strict_json import hex_of, list_of


def leaf_hash(data):
    return H(b'\0' + data)


def levels_up(level):
    pairs = [level[at : at + 2] for at in range(0, len(level), 2)]
    return [H(b'\1' + pair[0] + pair[1]) if len(pair) == 2 else pair[0] for pair in pairs]


def tree_root(leaves):
    level = [leaf_hash(leaf) for leaf in leaves]
    while len(level) > 1:
        level = levels_up(level)
    return level[0] if level else H(b'')


def range_holds(root, leaves, index, size, path):
    if not leaves or index + len(leaves) > size:
        return False
    level, first, last, rest = [leaf_hash(leaf) for leaf in leaves], index, size - 1, list(path)
    while last > 0:
        end = first + len(level) - 1
        needs_left, needs_right = first % 2 == 1, end % 2 == 0 and end < last
        if len(rest) < needs_left + needs_right:
            return False
        if needs_left:
            level.insert(0, rest.pop(0))
        if needs_right:
            level.append(rest.pop(0))
        level, first, last = levels_up(level), first // 2, last // 2
    return not rest and level == [root]


def path_of(value):
    return [hex_of(each, 32) for each in list_of(value, 64)]
