"""Checks that an export is complete."""

from collections import Counter

from .headers import demand_checkpoint, demand_child
from .namespace_proofs import read_blocks
from .proofs import verify
from .refusals import demand
from .senders import judge_sender
from .strict_json import has, parse_json
from .subjects import NAMESPACE_PROOF, SELECTION_PROOF, SPAN_PROOF, demand_subject, subject_in


class Audit:
    """Follows consecutive proofs of a namespace or a selection, as `diseq proof --namespace NAME --to latest` exports them."""

    def __init__(self, trust, namespace, first=1, checkpoint=None, senders=None):
        self.trust, self.namespace, self.first, self.checkpoint = trust, namespace, first, checkpoint
        self.senders, self.last, self.entries, self.reasons = senders, None, [], Counter()

    def add(self, text):
        proof = parse_json(text)
        is_export = has(proof, 'type') and proof['type'] in (NAMESPACE_PROOF, SPAN_PROOF, SELECTION_PROOF)
        demand(is_export, 'other-type', 'expected the output of "diseq proof --namespace"')
        trust, blocks = verify(self.trust, text, {proof['type']: lambda known, bare: (known, read_blocks(known, bare, self.checkpoint))})
        demand_subject(subject_in(proof), self.namespace)
        height, due = blocks[0].height, self.last['height'] + 1 if self.last else self.first
        demand(height <= due, 'incomplete', 'block %d is missing' % due)
        demand(height == due, 'out-of-order', 'expected block %d, not %d' % (due, height))
        if self.last:
            demand_child(self.last, blocks[0].header)
        self.trust, self.last = trust, blocks[-1].header
        for block in blocks:
            if block.header:
                demand_checkpoint(self.checkpoint, block.header, 'other-block')
            for each in block.messages:
                self.add_entry(block, *each)

    def add_entry(self, block, index, encoded, message):
        entry = {'height': block.height, 'index': index, 'time': block.time, 'id': message['id'].hex()}
        if isinstance(self.namespace, list):
            entry['namespace'] = message['namespace']
        verdict = judge_sender(self.trust, self.senders, encoded, block.height)
        if 'reason' in verdict:
            self.reasons[verdict['reason']] += 1
        if 'reason' not in verdict or self.senders is None:
            self.entries.append({**entry, 'sender': None, 'content': message['data'].hex(), **verdict})

    def finish(self):
        demand(self.last, 'incomplete', 'the export is empty')
        end, pinned = self.last['height'], self.checkpoint['height'] if self.checkpoint else self.first
        demand(pinned <= end, 'incomplete', 'the export ends at block %d, the checkpoint is block %d' % (end, pinned))
        demand(pinned >= self.first, 'incomplete', 'the checkpoint is older than the export')
