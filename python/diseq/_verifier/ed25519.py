"""Ed25519 by the rule of the document (cofactorless, strict encodings)."""

import hashlib
from functools import cache, lru_cache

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
ORDER_8_Y = 0x05FC536D880238B13933C6D305ACDFD5F098EFF289F4C345B027B2C28F95E826
# The eight points of small order have these five values of y.
SMALL_ORDER_YS = {0, 1, P - 1, ORDER_8_Y, P - ORDER_8_Y}


def is_weak_key(key):
    """Whether a key has small order or a non-canonical encoding. Decoding it would cost several signature checks."""
    y = int.from_bytes(key, 'little') & ((1 << 255) - 1)
    return y >= P or y in SMALL_ORDER_YS


@lru_cache(maxsize=4096)
def key_point(key):
    """The point of a key that can verify anything, or None."""
    return None if is_weak_key(key) else point_decode(key)


@cache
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
        # OpenSSL checks the same equation, but also accepts weak keys.
        return s < L and not is_weak_key(key) and native_verifier()(key, message, signature)
    point = key_point(key)
    if point is None or s >= L or point_decode(r) is None:
        return False
    k = int.from_bytes(hashlib.sha512(r + key + message).digest(), 'little') % L
    negated = (P - point[0], point[1], point[2], P - point[3])
    return point_encode(point_add(point_mul(s, BASE), point_mul(k, negated))) == r
