"""XXH3 with 64 bits and no seed, by xxHash's specification. It places buckets in partitions."""

from struct import unpack_from

_MASK = 2**64 - 1
_P32 = (0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D)
_P64 = (
    0x9E3779B185EBCA87,
    0xC2B2AE3D27D4EB4F,
    0x165667B19E3779F9,
    0x85EBCA77C2B2AE63,
    0x27D4EB2F165667C5,
)
_MX1, _MX2 = 0x165667919E3779F9, 0x9FB21C651E98DF25
_SECRET = bytes.fromhex(
    "b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671f"
    "cb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c"
    "3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8"
    "a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364"
    "eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e"
    "2b16be587d47a1fc8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e"
)


def _word(data: bytes, at: int, size: int = 8) -> int:
    return int.from_bytes(data[at : at + size], "little")


def _key(at: int, size: int = 8) -> int:
    return _word(_SECRET, at, size) ^ _word(_SECRET, at + size, size)


def _fold(a: int, b: int) -> int:
    return (a * b ^ a * b >> 64) & _MASK


def _avalanche(value: int) -> int:
    value &= _MASK
    value = (value ^ value >> 37) * _MX1 & _MASK
    return value ^ value >> 32


def _mix(data: bytes, at: int, secret_at: int) -> int:
    low, high = unpack_from("<QQ", data, at)
    return _fold(low ^ _word(_SECRET, secret_at), high ^ _word(_SECRET, secret_at + 8))


def _short(data: bytes, size: int) -> int:
    if size > 8:
        low, high = _word(data, 0) ^ _key(24), _word(data, size - 8) ^ _key(40)
        swapped = int.from_bytes(low.to_bytes(8, "little"), "big")
        return _avalanche(size + swapped + high + _fold(low, high))
    if size > 3:
        value = (_word(data, size - 4, 4) | _word(data, 0, 4) << 32) ^ _key(8)
        value = (value ^ value << 49 ^ value >> 15 ^ value << 24 ^ value >> 40) * _MX2 & _MASK
        value = (value ^ (value >> 35) + size) * _MX2 & _MASK
        return value ^ value >> 28
    value = _key(56)
    if size:
        value = (data[-1] | size << 8 | data[0] << 16 | data[size >> 1] << 24) ^ _key(0, 4)
    value = (value ^ value >> 33) * _P64[1] & _MASK
    value = (value ^ value >> 29) * _P64[2] & _MASK
    return value ^ value >> 32


def _long(data: bytes, size: int) -> int:
    sums = [_P32[2], *_P64[:4], _P32[1], _P64[4], _P32[0]]

    def add_stripe(at: int, secret_at: int) -> None:
        keys = unpack_from("<8Q", _SECRET, secret_at)
        for lane, word in enumerate(unpack_from("<8Q", data, at)):
            keyed = word ^ keys[lane]
            sums[lane ^ 1] = sums[lane ^ 1] + word & _MASK
            sums[lane] = sums[lane] + (keyed & 0xFFFFFFFF) * (keyed >> 32) & _MASK

    for stripe in range((size - 1) // 64):
        add_stripe(64 * stripe, 8 * (stripe % 16))
        if stripe % 16 == 15:
            for lane, key in enumerate(unpack_from("<8Q", _SECRET, 128)):
                sums[lane] = (sums[lane] ^ sums[lane] >> 47 ^ key) * _P32[0] & _MASK
    add_stripe(size - 64, 121)
    keyed = [each ^ key for each, key in zip(sums, unpack_from("<8Q", _SECRET, 11))]
    return _avalanche(size * _P64[0] + sum(map(_fold, keyed[::2], keyed[1::2], strict=True)))


def xxh3(data: bytes) -> int:
    size = len(data)
    if size <= 16:
        return _short(data, size)
    if size > 240:
        return _long(data, size)
    total = size * _P64[0]
    if size <= 128:
        for i in range((size + 31) // 32):
            total += _mix(data, 16 * i, 32 * i) + _mix(data, size - 16 * (i + 1), 32 * i + 16)
        return _avalanche(total)
    total = _avalanche(total + sum(_mix(data, 16 * i, 16 * i) for i in range(8)))
    total += sum(_mix(data, 16 * i, 16 * (i - 8) + 3) for i in range(8, size // 16))
    return _avalanche(total + _mix(data, size - 16, 119))
