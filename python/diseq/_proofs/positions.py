"""Verifies the final headers that a sender relies on, and the positions of many messages with one proof per block."""

from collections.abc import Mapping, Sequence
from typing import Any

from .._errors import RefusedError
from .._transport.failover import Failover
from .._transport.node import Node, Request
from .._verifier.encodings import H, decode_header
from .._verifier.headers import read_finality, read_header
from .._verifier.refusals import demand
from .._verifier.set_chains import follow_links
from .._verifier.strict_json import base64_of, fields, hex_of, list_of
from .._verifier.trees import leaf_hash
from .trust import Trust

_MAX_BLOCKS, _MAX_TREE_DEPTH = 256, 32

type Header = dict[str, Any]


class Verifier:
    """Its methods raise the verifier's `Refused`."""

    def __init__(self, failover: Failover, trust: Trust) -> None:
        # It gains the validator sets that nodes have proven.
        self._failover, self._known = failover, trust._anchor

    async def final_header(self, node: Node, header: object, finalization: object) -> Header:
        await self._learn_sets(node, header)
        return self._read_final(header, finalization)

    async def positions(self, node: Node, blocks: Any, claims: Mapping[int, Sequence[tuple[int, str]]]) -> list[Header]:
        """The headers of the blocks whose claimed indexes and ids are proven. `claims` has those by height."""
        parts = [fields(each, ['header', 'finalization', 'path']) for each in list_of(blocks, _MAX_BLOCKS)]
        demand(parts or not claims, 'not-in-sequence', 'it does not prove the messages that it reports as final')
        for header, _, _ in parts:
            await self._learn_sets(node, header)

        def verify(encoded: object, finalization: object, path: object) -> Header:
            header = self._read_final(encoded, finalization)
            leaves = claims.get(header['height'], [])
            hashes = [hex_of(each, 32) for each in list_of(path, _MAX_TREE_DEPTH * len(leaves))]
            demand(root_of(leaves, header['messageCount'], hashes) == header['sequenceRoot'], 'not-in-sequence')
            return header

        size = 1_000 * len(parts) + 32 * sum(map(len, claims.values()))
        return await node.compute(size, lambda: [verify(*each) for each in parts])

    def _read_final(self, encoded: object, finalization: object) -> Header:
        known = self._known
        header: Header = read_header(known, encoded)
        read_finality(known, finalization, header)
        return header

    async def _learn_sets(self, node: Node, encoded: object) -> None:
        header = decode_header(base64_of(encoded))
        while header['height'] >= (known := self._known).newest.start and header['validatorsHash'] != known.newest.hash:
            after = max(known.newest.start - 1, known.checkpoint['height'] if known.checkpoint else 0)
            try:
                chain = await self._failover.call(node, Request('validators/sets', {'after': after}, is_urgent=True))
            except RefusedError as error:
                demand(error.status != 404, 'other-validators')
                raise
            links = list_of(chain.get('links'), 1_000)
            learned = await node.compute(1_000 * len(links), follow_links, known, links, 0)
            self._known = max(self._known, learned, key=lambda each: each.newest.start)


def root_of(leaves: Sequence[tuple[int, str]], size: int, path: Sequence[bytes]) -> bytes | None:
    """The Merkle root that a multiproof gives for these indexes and ids, or None if it does not fit them."""
    level, rest = {index: leaf_hash(bytes.fromhex(each)) for index, each in sorted(leaves)}, list(reversed(path))
    if not level or len(level) < len(leaves) or not 0 <= min(level) <= max(level) < size:
        return None
    while size > 1:
        above: dict[int, bytes] = {}
        for index, own in level.items():
            if index ^ 1 >= size:
                above[index // 2] = own
            elif index // 2 not in above:
                if not (sibling := level.get(index ^ 1) or (rest and rest.pop())):
                    return None
                above[index // 2] = H(b'\1' + (sibling + own if index % 2 else own + sibling))
        level, size = above, (size + 1) // 2
    return None if rest else level[0]
