"""The other proofs, and the choice of a verifier by type."""

import struct

from .ed25519 import key_point, signature_holds
from .encodings import Reader, decode_message
from .headers import read_finality, read_header, read_headers, untied
from .namespace_proofs import ids_of, range_of, read_blocks, verify_namespace, verify_selection
from .refusals import Refused, demand
from .set_chains import follow_links, verify_sets
from .strict_json import MAX_INTEGER, base64_of, fields, hex_of, integer_of, list_of, parse_json
from .subjects import NAMESPACE_PROOF, SELECTION_PROOF, SPAN_PROOF
from .trees import path_of, range_holds
from .trie_proofs import key_of, verify_trie


def verify_finality(trust, proof):
    names = ['type', 'header', 'finalization', 'message', 'index', 'path']
    has_trie = 'trie' in proof
    fields(proof, names + (['trie'] if has_trie else []))
    index, path = integer_of(proof['index']), path_of(proof['path'])
    message = decode_message(base64_of(proof['message']), trust.message_bytes)
    header = read_header(trust, proof['header'])
    holds = range_holds(header['sequenceRoot'], [message['id']], index, header['messageCount'], path)
    demand(holds, 'not-in-sequence')
    finality = read_finality(trust, proof['finalization'], header)
    proven = {
        'id': message['id'].hex(), 'index': index, 'height': header['height'], 'time': header['time'],
        'signers': finality['signers'], 'power': finality['power'], **untied(trust, header['height']),
    }  # fmt: skip
    if 'liarsNeeded' in finality:
        proven['liarsNeeded'] = finality['liarsNeeded']
    if has_trie:
        demand(isinstance(proof['trie'], dict) and proof['trie'].get('type') == 'diseq/1/trie-proof', 'malformed')
        trie = verify_trie(trust, proof['trie'])
        demand(trie['key'] == key_of(message['data']).hex(), 'other-key')
        demand(trie['data'] is not None, 'not-in-trie')
        proven['trieHeight'], proven['trieStateHeight'] = trie['height'], trie['stateHeight']
    return proven


def verify_header_chain(trust, proof):
    _, headers, finalization = fields(proof, ['type', 'headers', 'finalization'])
    headers = read_headers(trust, headers)
    read_finality(trust, finalization, headers[-1])
    last = headers[-1]
    return {'from': headers[0]['height'], 'to': last['height'], 'id': last['id'].hex(), **untied(trust, last['height'])}


def verify_receipt(trust, proof):
    _, node, time, height, ids, signature = fields(
        proof, ['type', 'node', 'time', 'finalHeight', 'ids', 'signature']
    )
    key, signature = hex_of(node, 32), hex_of(signature, 64)
    data = struct.pack('>QQ', integer_of(time, MAX_INTEGER), integer_of(height, MAX_INTEGER))
    data += struct.pack('>I', len(list_of(ids, 100_000))) + b''.join(hex_of(each, 32) for each in ids)
    demand(key_point(key) is not None, 'bad-node-key')
    demand(signature_holds(key, trust.signed('receipt', data), signature), 'bad-signature')
    owners = [index for index, each in enumerate(trust.newest.validators) if each['nodeKey'] == node]
    return {'node': node, 'ids': ids, 'validator': owners[0] if owners else None}


def verify_fork(trust, proof):
    _, *both = fields(proof, ['type', 'first', 'second'])
    found = []
    for each in both:
        header, finalization = fields(each, ['header', 'finalization'])
        header = read_header(trust, header)
        found.append((header, read_finality(trust, finalization, header)['signers']))
    (first, first_signers), (second, second_signers) = found
    demand(first['height'] == second['height'], 'two-heights')
    demand(first['id'] != second['id'], 'same-block')
    signers = [each for each in first_signers if each in second_signers]
    return {'height': first['height'], 'signersOfBoth': signers}


SIGNED_KINDS = [None, 'pool-commitment', 'notarize', 'nullify', 'finalize', 'proposal']


def decode_statement(data):
    reader = Reader(data, 'bad-evidence')
    tag, height = reader.number(1), reader.number(8)
    demand(1 <= tag <= 5, 'bad-evidence')
    if tag == 1:
        time, before = reader.number(8), b''
        count = reader.number(4)
        demand(count <= 26_214, 'bad-evidence')
        for _ in range(count):
            batch_id = reader.raw(32)
            demand(batch_id > before and reader.number(8) <= time, 'bad-evidence', 'entries')
            before = batch_id
        statement = (tag, height, None, None)
    else:
        statement = (tag, height, reader.number(4), None if tag == 3 else reader.raw(32))
    reader.end()
    return statement


def verify_evidence(trust, proof):
    _, encoded = fields(proof, ['type', 'evidence'])
    reader = Reader(base64_of(encoded), 'bad-evidence')
    validator, parts = reader.number(2), []
    for _ in range(2):
        kind = reader.number(1)
        data = reader.raw(reader.number(4))
        parts.append((kind, data, reader.raw(64)))
    reader.end()
    (first_kind, first, _), (second_kind, second, _) = parts
    demand(first < second, 'bad-evidence', 'not ascending')
    a, b = decode_statement(first), decode_statement(second)
    demand(a[0] == first_kind and b[0] == second_kind, 'bad-evidence', 'not of its kind')
    demand(validator < len(trust.newest.validators), 'unknown-validator')
    conflict = None
    if a[1] == b[1] and a[0] == b[0] == 1:
        conflict = 'pool-commitments'
    elif a[1:3] == b[1:3] and {a[0], b[0]} == {3, 4}:
        conflict = 'finalize-and-nullify'
    elif a[1:3] == b[1:3] and a[0] == b[0] and a[3] != b[3]:
        conflict = {2: 'notarizes', 4: 'finalizes', 5: 'proposals'}.get(a[0])
    elif trust.genesis['faultModel'] == 'synchronous' and a[1] == b[1] and a[0] == b[0] == 4 and a[3] != b[3]:
        conflict = 'finalizes-of-a-height'
    demand(conflict is not None, 'bad-evidence', 'no contradiction')
    key = bytes.fromhex(trust.newest.validators[validator]['votingKey'])
    for kind, data, signature in parts:
        message = trust.signed(SIGNED_KINDS[kind], data)
        demand(signature_holds(key, message, signature), 'bad-signature')
    return {'validator': validator, 'height': a[1], 'conflict': conflict}


VERIFIERS = {
    'diseq/1/finality-proof': verify_finality,
    NAMESPACE_PROOF: verify_namespace,
    SELECTION_PROOF: verify_selection,
    'diseq/1/trie-proof': verify_trie,
    'diseq/1/trie-range-proof': verify_trie,
    'diseq/1/header-chain': verify_header_chain,
    'diseq/1/receipt': verify_receipt,
    'diseq/1/fork': verify_fork,
    'diseq/1/evidence': verify_evidence,
    'diseq/1/set-chain': verify_sets,
}


def verify(trust, text, verifiers=VERIFIERS):
    proof = parse_json(text)
    demand(isinstance(proof, dict) and 'type' in proof, 'malformed', 'no type')
    verifier = verifiers.get(proof['type']) if isinstance(proof['type'], str) else None
    demand(verifier is not None, 'other-type', 'check a span proof with "audit"' if proof['type'] == SPAN_PROOF else '')
    first = proof
    try:
        if 'sets' in proof and verifier is not verify_sets:
            links = list_of(proof.pop('sets'), 10_000)
            first = links[0] if links else None
            return verifier(follow_links(trust, links, trust.newest.start), proof)
        return verifier(trust, proof)
    except Refused as refusal:
        reason = refusal.args[0]
        if reason in ('other-chain', 'other-validators', 'bad-signature') and is_foreign(trust, first):
            reason = 'other-chain' if reason == 'other-validators' and 'set' in first else reason
            raise Refused(reason, 'no validator in this genesis file signed it') from None
        raise


def verify_spans(trust, text):
    """Like `verify`, for a span proof. `verify` refuses one, because its callers expect every block."""

    def verifier(known, proof):
        blocks = read_blocks(known, proof)
        shown = [{'height': each.height, 'time': each.time, 'messages': ids_of(each)} for each in blocks if each.messages]
        return {'namespace': proof['namespace'], **range_of(known, blocks), 'blocks': shown}

    return verify(trust, text, {SPAN_PROOF: verifier})


def is_foreign(trust, final):
    """Whether this is a final header, and no signature of it is by a trusted validator on this chain."""
    if 'finalization' not in final:
        return False
    reader = Reader(base64_of(final['finalization']), 'bad-finalization')
    message = trust.signed('finalize', b'\4' + reader.raw(45)[1:])
    keys = [bytes.fromhex(each['votingKey']) for each in trust.newest.validators]
    signed = [(reader.number(2), reader.raw(64)) for _ in range(min(reader.number(2), 256))]
    return not any(at < len(keys) and signature_holds(keys[at], message, signature) for at, signature in signed)
