"""Ed25519 by the rule of the document (cofactorless, strict encodings)."""

import hashlib
from functools import lru_cache

P = 2**255 - 19
L = 2**252 + 27742317777372353535851937790883648493
D = -121665 * pow(121666, P - 2, P) % P
SQRT_M1 = pow(2, (P - 1) // 4, P)


def point_add(p, q):
    a = (p[1] - p[0]) * (q[1] - q[0]) % P
    b = (p[1] + p[0]) * (q[1] + q[0]) % P
    c = 2 * p[3] * q[3] * D % P
    d = 2 * p[2] * q[2] % P
    e, f, g, h = b - a, d - c, d + c, b + a
    return (e * f % P, g * h % P, f * g % P, e * h % P)


def point_mul(scalar, point):
    result = (0, 1, 1, 0)
    while scalar > 0:
        if scalar & 1:
            result = point_add(result, point)
        point = point_add(point, point)
        scalar >>= 1
    return result


def point_encode(point):
    inverse = pow(point[2], P - 2, P)
    x, y = point[0] * inverse % P, point[1] * inverse % P
    return (y | ((x & 1) << 255)).to_bytes(32, 'little')


def point_decode(data):
    """The point of a canonical encoding, or None."""
    number = int.from_bytes(data, 'little')
    sign, y = number >> 255, number & ((1 << 255) - 1)
    if y >= P:
        return None
    square = (y * y - 1) * pow(D * y * y + 1, P - 2, P) % P
    x = pow(square, (P + 3) // 8, P)
    if (x * x - square) % P != 0:
        x = x * SQRT_M1 % P
    if (x * x - square) % P != 0 or (x == 0 and sign == 1):
        return None
    if x & 1 != sign:
        x = P - x
    return (x, y, 1, x * y % P)


BASE = point_decode((4 * pow(5, P - 2, P) % P).to_bytes(32, 'little'))


@lru_cache(maxsize=4096)
def key_point(key):
    """The point of a key that can verify anything, or None."""
    point = point_decode(key)
    if point is None or point_encode(point_mul(8, point)) == point_encode((0, 1, 1, 0)):
        return None
    return point


@lru_cache(maxsize=None)
def native_verifier():
    """Verifies with `cryptography`, which is many times faster; None if that is not installed."""
    try:
        from cryptography.exceptions import InvalidSignature
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

        Ed25519PublicKey.from_public_bytes(point_encode(BASE))
    except Exception:  # Also an old or broken installation.
        return None

    def holds(key, message, signature):
        try:
            Ed25519PublicKey.from_public_bytes(key).verify(signature, message)
            return True
        except (InvalidSignature, ValueError):
            return False

    return holds


def signature_holds(key, message, signature):
    r, s = signature[:32], int.from_bytes(signature[32:], 'little')
    if native_verifier():
        # OpenSSL checks the same equation, but also accepts keys of small order and with a non-canonical encoding.
        return s < L and native_verifier()(key, message, signature) and key_point(key) is not None
    point = key_point(key)
    if point is None or s >= L or point_decode(r) is None:
        return False
    k = int.from_bytes(hashlib.sha512(r + key + message).digest(), 'little') % L
    negated = (P - point[0], point[1], point[2], P - point[3])
    return point_encode(point_add(point_mul(s, BASE), point_mul(k, negated))) == r
