"""Runs the Python verifier on the test vectors.

    vectors.py --vectors FILE     test/vectors/proofs.json, set-proofs.json, synchronous.json or forest.json
    vectors.py --spans FILE       test/vectors/span-proofs.json
    vectors.py --genesis FILE     test/vectors/genesis.json
    vectors.py --signatures FILE  test/vectors/ed25519-strict.json
    vectors.py --senders FILE     test/vectors/signed-messages.json
    vectors.py --lists FILE       test/vectors/senders.json
    vectors.py --sealed FILE      test/vectors/sealed-messages.json, with a second implementation of docs/protocol.md, section 9
    vectors.py --ethereum FILE    test/vectors/ethereum.json, with a second implementation of docs/guides/ethereum.md
"""
import hashlib
import hmac
import json
import math
import re
import struct
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[2] / 'python'))
from diseq_verify import *  # noqa: E402, F403


def check_vectors(path, verify=verify):
    with open(path, encoding='utf-8') as file:
        content = json.load(file)
    trust = Trust(content['genesis'])
    wrong = [] if trust.hash.hex() == content['genesisHash'] else ['the genesis hash']
    bases = {'genesis': trust}
    if 'sets' in content:
        bases['sets'] = read_sets(trust, content['sets'])
        bases['checkpoint'] = trust.with_checkpoint(content['checkpoint'])
    renamed = 0
    for vector in content['vectors']:
        compact = json.dumps(vector['proof'], ensure_ascii=False, separators=(',', ':'))
        try:
            proven = verify(bases[vector.get('basis', 'genesis')], vector.get('text', compact))
            # The verdict of a range also repeats the proof's namespace and its headers' times.
            if 'times' in proven:
                proven = {name: value for name, value in proven.items() if name not in ('namespace', 'times')}
            if not vector['valid'] or proven != vector['proves']:
                wrong.append('%s: accepted, proving %s' % (vector['name'], proven))
        except Refused as refusal:
            if vector['valid']:
                wrong.append('%s: refused, %s' % (vector['name'], refusal.args))
            renamed += refusal.args[0] != vector.get('refusal')
    for each in wrong:
        print(each)
    print('%d vectors, %d wrong, %d refused by another name' % (len(content['vectors']), len(wrong), renamed))
    return 1 if wrong else 0


def check_genesis_files(path):
    with open(path, encoding='utf-8') as file:
        vectors = json.load(file)['vectors']
    wrong = 0
    for vector in vectors:
        try:
            found = Trust(parse_json(vector['text'])).hash.hex()
        except Refused:
            found = None
        if found != vector['hash']:
            wrong += 1
            print('%s: %s' % (vector['name'], found))
    print('%d genesis files, %d wrong' % (len(vectors), wrong))
    return 1 if wrong else 0


def check_signatures(path):
    with open(path, encoding='utf-8') as file:
        vectors = json.load(file)['vectors']
    wrong = 0
    for vector in vectors:
        key, message, signature = (bytes.fromhex(vector[name + 'Hex']) for name in ('publicKey', 'message', 'signature'))
        holds = len(key) == 32 and len(signature) == 64 and signature_holds(key, message, signature)
        if holds != vector['valid']:
            wrong += 1
            print('%s: %s' % (vector['name'], holds))
    print('%d signatures, %d wrong' % (len(vectors), wrong))
    return 1 if wrong else 0


def check_senders(path):
    content = parse_json(text_of(path))
    trust, wrong = Trust(content['genesis']), []
    for vector in content['vectors']:
        try:
            found = verify_sender(trust, bytes.fromhex(vector['message']), vector['height'])
        except Refused as refusal:
            found = {'refusal': refusal.args[0]}
        if found != vector['result']:
            wrong.append(vector['name'])
    print('%d signed messages; wrong: %s' % (len(content['vectors']), wrong or 'none'))
    return 1 if wrong else 0


def check_lists(path):
    content, wrong = parse_json(text_of(path)), 0
    for vector in content['vectors']:
        try:
            senders = read_senders(re.sub(r'\$(\w)', lambda match: content['keys'][match[1]], vector['text']))
            found = [[key, each.name, each.first, each.last] for key, ranges in senders.items() for each in ranges]
        except Refused as refusal:
            found = ': '.join([*getattr(refusal, 'places', []), refusal.args[1]])
        expected = vector.get('refusal') or [
            [content['keys'][key], name or content['keys'][key], first, math.inf if last is None else last]
            for key, name, first, last in vector['senders']
        ]
        if found != expected:
            wrong += 1
            print('%r: %s' % (vector['text'], found))
    print('%d lists, %d wrong' % (len(content['vectors']), wrong))
    return 1 if wrong else 0


# --- Sealed messages ----------------------------------------------------------------------------------------------


def scalar_of(seed):
    return int.from_bytes(hashlib.sha512(seed).digest()[:32], 'little') & (2**254 - 8) | 2**254


def agreement(seed, key):
    """X25519, computed on the Edwards curve."""
    _, y, z, _ = point_mul(scalar_of(seed), point_decode(key))
    return ((z + y) * pow(z - y, P - 2, P) % P).to_bytes(32, 'little')


def field_times(a, b):
    return 0 if b == 0 else (a if b & 1 else 0) ^ field_times((a << 1) ^ (0x11B if a & 0x80 else 0), b >> 1)


def xor(a, b):
    return bytes(x ^ y for x, y in zip(a, b))


def check_sealed(path):
    vectors, wrong = parse_json(text_of(path))['vectors'], []
    for vector in vectors:
        genesis, secret, content, encoded, block = (
            bytes.fromhex(vector[name]) for name in ('genesisHash', 'secret', 'content', 'message', 'blockId')
        )
        terms = struct.pack('>IQ', vector['setNumber'], vector['opensAt'])

        def KDF(label, *parts):
            return H(b'diseq/1/seal-' + label + b'\0' + genesis + terms + b''.join(parts))

        unit = math.gcd(*(each['power'] for each in vector['validators']))
        total = sum(each['power'] for each in vector['validators']) // unit
        faulty = (total - 1) // (3 if vector['faultModel'] == 'byzantine' else 2)
        key = point_encode(point_mul(scalar_of(KDF(b'key', secret)), BASE))
        coefficients = [secret] + [KDF(b'coefficient', secret, bytes([k])) for k in range(1, faulty + 1)]
        data, point, answers = text_bytes('diseq/1/sealed') + terms + key + bytes([total]), 0, []
        for index, each in enumerate(vector['validators']):
            # From the validator's side: the sender uses its own seed and the voting key.
            agreed, shares = agreement(bytes.fromhex(each['votingSeed']), key), b''
            for point in range(point + 1, point + 1 + each['power'] // unit):
                share = bytes(32)
                for term in reversed(coefficients):
                    share = xor(term, [field_times(byte, point) for byte in share])
                data += xor(share, KDF(b'share', agreed, key, bytes([point]))) + KDF(b'check', key, bytes([point]), share)
                shares += share
            answer = text_bytes('diseq/1/answer') + H(encoded) + block + struct.pack('>HB', index, 1) + shares
            answers.append(answer.hex() if shares else None)
        padded = struct.pack('>I', len(content)) + content + bytes(-(len(content) + 4) % 256)
        data += struct.pack('>I', len(padded)) + xor(padded, hashlib.shake_256(KDF(b'body', secret)).digest(len(padded)))
        whole = decode_message(encoded, 65536)['data']
        sender, sealed = (whole[15:47], whole[111:]) if 'senderSeed' in vector else (bytes(32), whole)
        unsigned = encoded[: -len(whole) - 4] + struct.pack('>I', len(data)) + data
        is_signed = signature_holds(key, b'diseq/1/sealed\0' + genesis + sender + H(unsigned), sealed[-64:])
        if sealed[:-64] != data or not is_signed or answers != vector['answers']:
            wrong.append(vector['name'])
    print('%d sealed messages; wrong: %s' % (len(vectors), wrong or 'none'))
    return 1 if wrong else 0


# --- Signatures for contracts on Ethereum -------------------------------------------------------------------------

KECCAK_ROUNDS = []


def keccak(data):
    """Keccak-256 as Ethereum has it, with the padding from before SHA-3."""
    mask = 2**64 - 1

    def turned(word, by):
        return ((word << by) | (word >> (64 - by))) & mask if by else word

    if not KECCAK_ROUNDS:
        register = 1
        for _ in range(24):
            constant = 0
            for power in range(7):
                constant |= (register & 1) << (2**power - 1)
                register = (register << 1) ^ (0x171 if register >> 7 else 0)
            KECCAK_ROUNDS.append(constant)
    data += b'\1' + bytes(-(len(data) + 2) % 136) + b'\x80' if len(data) % 136 != 135 else b'\x81'
    lanes = [0] * 25
    for start in range(0, len(data), 136):
        for at in range(17):
            lanes[at] ^= int.from_bytes(data[start + 8 * at : start + 8 * at + 8], 'little')
        for constant in KECCAK_ROUNDS:
            sums = [lanes[x] ^ lanes[x + 5] ^ lanes[x + 10] ^ lanes[x + 15] ^ lanes[x + 20] for x in range(5)]
            lanes = [lanes[at] ^ sums[(at + 4) % 5] ^ turned(sums[(at + 1) % 5], 1) for at in range(25)]
            x, y, moved = 1, 0, lanes[1]
            for step in range(24):
                x, y = y, (2 * x + 3 * y) % 5
                lanes[x + 5 * y], moved = turned(moved, (step + 1) * (step + 2) // 2 % 64), lanes[x + 5 * y]
            lanes = [
                lanes[at] ^ (~lanes[at - at % 5 + (at + 1) % 5] & lanes[at - at % 5 + (at + 2) % 5] & mask)
                for at in range(25)
            ]  # fmt: skip
            lanes[0] ^= constant
    return b''.join(lane.to_bytes(8, 'little') for lane in lanes[:4])


SECP_P = 2**256 - 2**32 - 977
SECP_N = 0xFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFFEBAAEDCE6AF48A03BBFD25E8CD0364141
SECP_G = (
    0x79BE667EF9DCBBAC55A06295CE870B07029BFCDB2DCE28D959F2815B16F81798,
    0x483ADA7726A3C4655DA4FBFC0E1108A8FD17B448A68554199C47D08FFB10D4B8,
)


def secp_add(p, q):
    """The sum of two points; None is the neutral one."""
    if p is None or q is None:
        return p or q
    if p[0] == q[0]:
        if (p[1] + q[1]) % SECP_P == 0:
            return None
        slope = 3 * p[0] * p[0] * pow(2 * p[1], -1, SECP_P)
    else:
        slope = (q[1] - p[1]) * pow(q[0] - p[0], -1, SECP_P)
    x = (slope * slope - p[0] - q[0]) % SECP_P
    return x, (slope * (p[0] - x) - p[1]) % SECP_P


def secp_mul(scalar, point):
    result = None
    while scalar > 0:
        if scalar & 1:
            result = secp_add(result, point)
        point, scalar = secp_add(point, point), scalar >> 1
    return result


def address_of(point):
    return keccak(b''.join(each.to_bytes(32, 'big') for each in point))[-20:]


def ethereum_address(voting_seed):
    def hmac_of(key, data):
        return hmac.new(key, data, hashlib.sha256).digest()

    key, label = hmac_of(bytes(32), voting_seed), b'diseq/1/ethereum'
    first = hmac_of(key, label + b'\1')
    wide = (first + hmac_of(key, first + label + b'\2'))[:48]
    return address_of(secp_mul(int.from_bytes(wide, 'big') % (SECP_N - 1) + 1, SECP_G))


def ethereum_signer(statement, signature):
    """The address that signed the hash of a statement, or None."""
    r, s = (int.from_bytes(part, 'big') for part in (signature[:32], signature[32:]))
    is_odd, s = s >> 255, s & (2**255 - 1)
    if not (0 < r < SECP_N and 0 < s <= SECP_N // 2):
        return None
    y = pow(r**3 + 7, (SECP_P + 1) // 4, SECP_P)
    if (y * y - r**3 - 7) % SECP_P != 0:
        return None
    point = (r, y if y % 2 == is_odd else SECP_P - y)
    digest = int.from_bytes(keccak(b'\x19Ethereum Signed Message:\n32' + statement), 'big')
    inverse = pow(r, -1, SECP_N)
    return address_of(secp_add(secp_mul(-digest * inverse % SECP_N, SECP_G), secp_mul(s * inverse % SECP_N, point)))


def check_ethereum(path):
    vectors, wrong = parse_json(text_of(path)), []
    genesis = bytes.fromhex(vectors['genesisHash'])
    addresses = []
    for each in vectors['validators']:
        seed, key, address, card = (bytes.fromhex(each[name]) for name in ('votingSeed', 'votingKey', 'address', 'card'))
        addresses.append(address)
        signed = b'diseq/1/ethereum-address\0' + genesis + address
        if ethereum_address(seed) != address or not signature_holds(key, signed, card):
            wrong.append(each['address'])
    known, powers = vectors['list'], {}
    for each in known['attesters']:
        powers[each['address']] = powers.get(each['address'], 0) + each['power']
    data = struct.pack('>QQ', known['height'], known['threshold'])
    data += b''.join(bytes.fromhex(address) + struct.pack('>Q', powers[address]) for address in sorted(powers))
    if data.hex() != known['bytes']:
        wrong.append('list')
    for each in vectors['statements']:
        statement = keccak(b'diseq/1/ethereum-' + each['kind'].encode() + b'\0' + genesis + bytes.fromhex(each['bytes']))
        signers = [ethereum_signer(statement, bytes.fromhex(signature)) for signature in each['signatures']]
        if statement.hex() != each['hash'] or signers != addresses:
            wrong.append(each['kind'])
    print('%d validators, %d statements; wrong: %s' % (len(addresses), len(vectors['statements']), wrong or 'none'))
    return 1 if wrong else 0


CHECKS = {
    '--vectors': check_vectors,
    '--spans': lambda path: check_vectors(path, verify_spans),
    '--genesis': check_genesis_files,
    '--signatures': check_signatures,
    '--senders': check_senders,
    '--lists': check_lists,
    '--sealed': check_sealed,
    '--ethereum': check_ethereum,
}

if __name__ == '__main__':
    sys.exit(CHECKS[sys.argv[1]](sys.argv[2]))
