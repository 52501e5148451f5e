"""Checks that an export is complete."""

import math
from collections import Counter

from .content import content_fields
from .headers import demand_checkpoint, demand_child
from .namespace_proofs import read_blocks
from .periods import IDLE_CHAIN_ADVICE, demand_not_ahead, time_text
from .proofs import verify
from .refusals import demand
from .senders import judge_sender
from .strict_json import has, parse_json
from .subjects import NAMESPACE_PROOF, SELECTION_PROOF, SPAN_PROOF, demand_subject, subject_in


class Audit:
    """Follows consecutive proofs of a namespace or a selection, as `diseq proof --namespace NAME --to latest` exports them."""

    def __init__(self, trust, namespace, first=1, checkpoint=None, senders=None, since=None, until=None):
        """With `since`, the export may start at any block before that time, and `first` is None."""
        self.trust, self.namespace, self.first, self.checkpoint = trust, namespace, first, checkpoint
        self.since, self.until, self.start = since or 0, math.inf if until is None else until, None
        self.senders, self.last, self.reasons = senders, None, Counter()
        self.last_messages, self.may_overlap = [], False
        # The first block at or after `until`.
        self.end = None

    def begin_export(self):
        """The exports of consecutive periods share the blocks that prove their common end."""
        self.demand_linked()
        self.may_overlap = self.last is not None

    def demand_linked(self):
        demand(not self.may_overlap, 'out-of-order', 'an export ends before the previous one; name the files oldest first')

    def add(self, text: str) -> list:
        """Checks the next proof, and returns its entries."""
        proof = parse_json(text)
        is_export = has(proof, 'type') and proof['type'] in (NAMESPACE_PROOF, SPAN_PROOF, SELECTION_PROOF)
        demand(is_export, 'other-type', 'expected the output of "diseq proof --namespace"')
        trust, blocks = verify(self.trust, text, {proof['type']: lambda known, bare: (known, read_blocks(known, bare, self.checkpoint))})
        demand_subject(subject_in(proof), self.namespace)
        if self.start is None:
            self.start = blocks[0]
            if self.first is None:
                why = 'the export starts at %s, so it may lack earlier blocks of the period' % time_text(self.start.time)
                demand(self.start.height == 1 or self.start.time <= self.since, 'incomplete', why)
                self.first = self.start.height
        height, due = blocks[0].height, self.last['height'] + 1 if self.last else self.first
        demand(height <= due, 'incomplete', 'block %d is missing' % due)
        demand(height == due or self.may_overlap, 'out-of-order', 'expected block %d, not %d' % (due, height))
        if blocks[-1].height < due - 1:
            return []
        if height < due:
            self.demand_continuation(blocks)
        elif self.last:
            demand_child(self.last, blocks[0].header)
        self.trust, self.last, self.last_messages, self.may_overlap = trust, blocks[-1].header, blocks[-1].messages, False
        blocks = [block for block in blocks if block.height >= due]
        for block in blocks:
            if block.header:
                demand_checkpoint(self.checkpoint, block.header, 'other-block')
        self.end = self.end or next((block for block in blocks if block.time >= self.until), None)
        entries = (self.entry_of(block, *each) for block in blocks if self.since <= block.time < self.until for each in block.messages)
        return list(filter(None, entries))

    def demand_continuation(self, blocks):
        """Blocks that reach back beyond the last one must have it too. If they jump over it, its parent is the link."""
        height, by_height = self.last['height'], {block.height: block for block in blocks}
        same, parent = by_height.get(height), by_height.get(height - 1)
        if same and same.header:
            is_linked = same.header['id'] == self.last['id']
        else:
            why = 'the export jumps over block %d, where the previous one ends; export it with --from %d' % (height, height + 1)
            demand(parent and parent.header, 'out-of-order', why)
            demand_child(parent.header, self.last)
            is_linked = (same.time, same.messages) == (self.last['time'], self.last_messages) if same else not self.last_messages
        demand(is_linked, 'broken-link', 'block %d differs from that of the previous export' % height)

    def entry_of(self, block, index, encoded, message):
        entry = {'height': block.height, 'index': index, 'time': block.time, 'id': message['id'].hex()}
        if isinstance(self.namespace, list):
            entry['namespace'] = message['namespace']
        verdict = judge_sender(self.trust, self.senders, encoded, block.height)
        if 'reason' in verdict:
            self.reasons[verdict['reason']] += 1
        if 'reason' not in verdict or self.senders is None:
            entry = {**entry, 'sender': None, 'content': message['data'], **verdict, **content_fields(message, verdict)}
            return {**entry, 'content': entry['content'].hex()}
        return None

    def finish(self):
        demand(self.last, 'incomplete', 'the export is empty')
        self.demand_linked()
        end, pinned = self.last['height'], self.checkpoint['height'] if self.checkpoint else self.first
        demand(pinned <= end, 'incomplete', 'the export ends at block %d, the checkpoint is block %d' % (end, pinned))
        demand(pinned >= self.first, 'incomplete', 'the checkpoint is older than the export')
        bound, time = ('start', self.since) if self.until == math.inf else ('end', self.until)
        why = 'no block proves the %s of the period: the export is proven up to block %d (%s)' % (bound, end, time_text(self.last['time']))
        demand(self.last['time'] >= time, 'incomplete', why + ('. %s, and export again' % IDLE_CHAIN_ADVICE) * (bound == 'end'))
        if self.end:
            demand_not_ahead(self.end, 'incomplete')
