"""Proofs of validator sets."""

from .encodings import H, decode_header
from .headers import read_finality, read_header, untied
from .refusals import demand
from .strict_json import base64_of, fields, list_of
from .trust import ValidatorSet, decode_set


def read_sets(trust, proof):
    """The trust with all sets of a set chain."""
    _, links = fields(proof, ['type', 'links'])
    return follow_links(trust, list_of(links, 1_000), 0)


def follow_links(trust, links, start):
    """The trust with the sets of these links. Those of heights before `start` are skipped."""
    demand(links, 'malformed', 'no links')
    for link in links:
        encoded, finalization, following = fields(link, ['header', 'finalization', 'set'])
        if 1 <= decode_header(base64_of(encoded))['height'] < start:
            continue
        header, data = read_header(trust, encoded), base64_of(following)
        demand(not untied(trust, header['height']), 'other-validators', 'before the checkpoint')
        demand(trust.set_at(header['height']) is trust.newest, 'other-validators', 'an earlier set')
        demand(header['nextValidatorsHash'] != header['validatorsHash'], 'other-set', 'no change')
        demand(H(data) == header['nextValidatorsHash'], 'other-set')
        content = decode_set(data)
        read_finality(trust, finalization, header)
        following = ValidatorSet(header['height'] + 1, *content, data, trust.genesis['faultModel'])
        trust = trust.with_sets(trust.sets + [following])
    return trust


def verify_sets(trust, proof):
    added = read_sets(trust, proof).sets[len(trust.sets) :]
    names = {'from': 'start', 'number': 'number', 'powers': 'powers', 'quorum': 'quorum'}
    return {'sets': [{name: getattr(each, field) for name, field in names.items()} for each in added]}


def height_of_link(link):
    return decode_header(base64_of(fields(link, ['header', 'finalization', 'set'])[0]))['height']
