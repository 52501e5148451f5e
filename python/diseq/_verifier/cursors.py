"""A consumer's position, and the blocks that it trusts."""

from collections import namedtuple

from .refusals import demand
from .strict_json import MAX_INTEGER, fields, has, hex_of, integer_of
from .subjects import demand_subject, subject_in
from .trust import Trust

# A trusted block that earlier ones must lead to. `source` says what it is, for errors. A page that has every header may
# continue after a passable one.
Pin = namedtuple('Pin', 'height id source is_passable', defaults=[False])


def start_cursor(trust, namespace, first, checkpoint):
    first = max(1, integer_of(first, MAX_INTEGER))
    if checkpoint is None or checkpoint['height'] >= first:
        checkpoint = trust.checkpoint_at({'height': 0, 'id': trust.hash, 'time': trust.genesis['time']})
    position = {'from': first, 'number': 1, 'next': {'height': first, 'index': 0}}
    subject = {'namespace': '', 'namespaces': namespace} if isinstance(namespace, list) else {'namespace': namespace}
    return {'type': 'diseq/1/cursor', **subject, **position, 'checkpoint': checkpoint}


def demand_cursor(trust, namespace, cursor):
    names = ['type', 'namespace', 'from', 'number', 'next', 'checkpoint'] + ['pin'] * has(cursor, 'pin')
    kind, name, first, number, following, own, *pin = fields(cursor, names + [each for each in ('namespaces', 'since') if has(cursor, each)])[: len(names)]
    demand(name == '' or 'namespaces' not in cursor, 'malformed', 'it has both a namespace and a selection')
    demand(kind == 'diseq/1/cursor', 'other-type')
    anchor = trust.with_checkpoint(own).checkpoint
    first, number, height, _ = (integer_of(each, MAX_INTEGER) for each in [first, number, *fields(following, ['height', 'index'])])
    demand(1 <= first <= height and number >= 1 and anchor['height'] < height, 'malformed', 'its position was changed')
    integer_of(cursor.get('since', 0), MAX_INTEGER)
    demand_subject(subject_in(cursor), namespace)
    for pin_height, pin_id in (fields(each, ['height', 'id']) for each in pin):
        integer_of(pin_height, MAX_INTEGER)
        hex_of(pin_id, 32)


def with_pin(cursor: dict, *pins) -> dict:
    """The cursor with the highest pin. That and `since` are left out once the anchor has reached them, because earlier
    releases refuse fields that they do not know."""
    pin = max(filter(None, [cursor.get('pin'), *pins]), key=lambda each: each['height'], default=None)
    bare = {name: value for name, value in cursor.items() if name != 'pin'}
    if 'since' in bare and (cursor['number'] > 1 or cursor['since'] <= cursor['checkpoint']['time']):
        del bare['since']
    return {**bare, 'pin': pin} if pin and pin['height'] > cursor['checkpoint']['height'] else bare


def pins_of(cursor: dict, given) -> list:
    """The cursor's pin and the trusted checkpoint, ascending. `given` is the trust of that checkpoint, or None."""
    pins = [Pin(given.checkpoint['height'], given.checkpoint['id'], 'the checkpoint')] if given else []
    if 'pin' in cursor:
        pins.append(Pin(cursor['pin']['height'], bytes.fromhex(cursor['pin']['id']), "the cursor's pin", True))
    return sorted(pins)


def known_block(cursor: dict, given) -> Pin:
    """The highest block that the cursor or the trusted checkpoint shows to be final."""
    # Until the first message, `next` may be a start that is still in the future.
    read = 0 if cursor['number'] == 1 else cursor['next']['height'] - (cursor['next']['index'] == 0)
    own = max(read, cursor['checkpoint']['height'], cursor.get('pin', {}).get('height', 0))
    trusted = given.checkpoint['height'] if given else 0
    return Pin(own, None, 'the cursor') if own > trusted else Pin(trusted, None, 'the checkpoint')


def demand_consistent(cursor: dict, anchor: Trust, given: Trust) -> None:
    """What can be compared offline between a cursor, whose trust is `anchor`, and the trusted checkpoint."""
    trusted = given.checkpoint
    for block in filter(None, [cursor['checkpoint'], cursor.get('pin')]):
        is_same = block['height'] != trusted['height'] or block['id'] == trusted['id'].hex()
        demand(is_same, 'other-history', "its block is not the checkpoint's")
    if trusted['height'] < anchor.checkpoint['height'] and anchor.newest.hash != given.newest.hash:
        why = 'its block is from validators that the checkpoint has replaced'
        demand(anchor.newest.number > given.newest.number, 'other-history', why)
