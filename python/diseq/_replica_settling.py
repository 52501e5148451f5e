"""Decides the next step in settling a stored request (protocol section 12). Pure.

test/vectors/replica-settling.json holds src/client/sqlite/settling.ts to the same table.
"""

from typing import Literal, NamedTuple

Stored = Literal['gone', 'outcome', 'over', 'open']
Sent = Literal['not-yet', 'done', 'early', 'missing', 'failed']
SettlingStep = Literal['return', 'pruned', 'expired', 'fail', 'search-recent', 'search-all', 'reread', 'send', 'wait']


class Facts(NamedTuple):
    stored: Stored = 'open'
    """What the database has for the request. `over`: no outcome, and its last block is applied."""
    was_applied: bool = False
    """Whether this database, or the one that the request comes from, has applied it."""
    is_long_lived: bool = False
    """Whether nodes may forget it while it is still valid."""
    is_caught_up: bool = False
    searched: Literal['none', 'recent', 'all'] = 'none'
    """The outcomes in which this call has looked for its id."""
    reread: Literal['not-yet', 'absent', 'maybe'] = 'not-yet'
    """The result of reading again the blocks whose outcomes the database lacks. `maybe`: found, or pruned."""
    sent: Sent = 'not-yet'
    """The result of this call's send. `early`: final before its signature counts. `missing`: final in a block whose
    outcomes the database lacks. `done`: any other position, or only a node's word that it is too late."""


def next_step(facts: Facts) -> SettlingStep:
    """The first row that applies."""
    stored, was_applied, is_long_lived, is_caught_up, searched, reread, sent = facts
    is_over = stored == 'over'
    may_be_early = is_over or was_applied or sent in ('early', 'missing')
    # Expiring the request, or sending one that nodes may have forgotten, is right only if no block so far has it.
    must_be_absent = is_over or (is_long_lived and is_caught_up and sent == 'not-yet')
    rows: list[tuple[bool, SettlingStep]] = [
        (stored == 'outcome', 'return'),
        (stored == 'gone', 'pruned'),
        (searched == 'none', 'search-recent'),
        (searched == 'recent' and may_be_early, 'search-all'),
        (sent == 'missing' or reread == 'maybe' or (must_be_absent and was_applied), 'pruned'),
        (must_be_absent and reread == 'not-yet', 'reread'),
        (is_over, 'expired'),
        (sent == 'not-yet' and (not is_long_lived or is_caught_up), 'send'),
        (sent == 'failed', 'fail'),
    ]
    return next((step for applies, step in rows if applies), 'wait')
