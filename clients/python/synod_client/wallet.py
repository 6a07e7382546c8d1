"""Keys, addresses and signed transactions."""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from decimal import Decimal
from functools import lru_cache

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

COIN = 100_000_000
"""The base units of one coin. All amounts are whole numbers of base units."""

INPUTS_MAX = 512
"""The maximum number of UTXOs that one transaction can spend."""

Address = str
"""An address as text, such as `syn1…`."""


def coins(amount: str | int | Decimal) -> int:
    """Converts coins, such as `"12.5"`, to base units."""
    units = Decimal(amount) * COIN
    if units != int(units):
        raise ValueError(f"{amount} coins have more than 8 decimal places")
    return int(units)


@dataclass(frozen=True)
class Coin:
    """An unspent output (UTXO)."""

    tx: str
    index: int
    amount: int


@dataclass(frozen=True)
class Payment:
    """A signed transaction: its id and its encoding in hexadecimal."""

    id: str
    transaction: str


class Wallet:
    """A secret key, its public key and its address."""

    def __init__(self, secret: bytes) -> None:
        self._key = Ed25519PrivateKey.from_private_bytes(secret)
        self.secret = secret
        self.public = self._key.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)
        self.address: Address = encode_address(_digest("address", _bytes(self.public))[:20])

    @classmethod
    def create(cls) -> Wallet:
        """Makes a new key."""
        return cls(secrets.token_bytes(32))

    @classmethod
    def seeded(cls, seed: int, name: str) -> Wallet:
        """The test wallet `name` of a network that was created with `synod up --seed`."""
        text = name.encode()
        return cls(_digest("play key", _number(seed) + _bytes(text)))

    def pay(self, chain: str, spent: Sequence[Coin], to: Address, amount: int, fee: int) -> Payment:
        """Signs a transaction that spends `spent`; what is left returns to this wallet."""
        return self.pay_many(chain, spent, [(to, amount)], fee)

    def pay_many(
        self, chain: str, spent: Sequence[Coin], recipients: Sequence[tuple[Address, int]], fee: int
    ) -> Payment:
        """Like `pay`, for several pairs of an address and an amount."""
        amount = sum(value for _, value in recipients)
        change = sum(coin.amount for coin in spent) - amount - fee
        if min((value for _, value in recipients), default=0) <= 0 or change < 0:
            raise ValueError(f"{amount} and the fee of {fee} cannot be paid with these UTXOs")
        outputs = [(value, to) for to, value in recipients]
        outputs += [(change, self.address)] if change else []
        head = _bytes(bytes.fromhex(chain))
        points = [
            _bytes(bytes.fromhex(coin.tx)) + _number(coin.index) + _bytes(self.public)
            for coin in spent
        ]
        # The last number is the kind of the output: 0 is an ordinary output.
        tail = _list(
            _number(value) + _bytes(decode_address(owner)) + _number(0) for value, owner in outputs
        )
        digest = _digest("payment", head + _list(points) + tail)
        signature = _bytes(self._key.sign(digest))
        return Payment(
            digest.hex(), (head + _list(point + signature for point in points) + tail).hex()
        )


def _number(value: int) -> bytes:
    if value < 251:
        return bytes([value])
    for mark, size in ((251, 2), (252, 4), (253, 8)):
        if value < 1 << 8 * size:
            return bytes([mark]) + value.to_bytes(size, "little")
    raise ValueError(f"{value} has more than 64 bits")


def _bytes(value: bytes) -> bytes:
    return _number(len(value)) + value


def _list(items: Iterable[bytes]) -> bytes:
    encoded = list(items)
    return _number(len(encoded)) + b"".join(encoded)


def _digest(domain: str, value: bytes) -> bytes:
    return hashlib.sha256(_bytes(domain.encode()) + value).digest()


_CHARACTERS = "qpzry9x8gf2tvdw0s3jn54khce6mua7l"
_PREFIX = "syn"
_BECH32M = 0x2BC830A3


def encode_address(payload: bytes) -> Address:
    """Writes the 20 bytes of an address as bech32m text (BIP 350)."""
    digits = _regroup(payload, 8, 5)
    checksum = _checksum(digits + [0] * 6) ^ _BECH32M
    digits += [checksum >> 5 * (5 - place) & 31 for place in range(6)]
    return f"{_PREFIX}1" + "".join(_CHARACTERS[digit] for digit in digits)


@lru_cache(maxsize=1024)
def decode_address(address: Address) -> bytes:
    """Reads the 20 bytes of an address, and refuses mistyped ones."""
    prefix, _, text = (
        address.lower() if address.isascii() and address.isupper() else address
    ).rpartition("1")
    digits = [_CHARACTERS.find(character) for character in text]
    if prefix != _PREFIX or len(address) != 42 or -1 in digits or _checksum(digits) != _BECH32M:
        raise ValueError(f"{address!r} is not an address; check for typing errors")
    return bytes(_regroup(digits[:-6], 5, 8))


def _regroup(values: Iterable[int], size: int, new_size: int) -> list[int]:
    """Regroups bits. The last group is filled with zeros if groups become smaller."""
    bits = "".join(f"{value:0{size}b}" for value in values)
    if new_size < size:
        bits += "0" * (-len(bits) % new_size)
    return [int(bits[at : at + new_size], 2) for at in range(0, len(bits) - new_size + 1, new_size)]


def _checksum(digits: Iterable[int]) -> int:
    expanded = (
        [ord(letter) >> 5 for letter in _PREFIX] + [0] + [ord(letter) & 31 for letter in _PREFIX]
    )
    check = 1
    for digit in expanded + list(digits):
        top = check >> 25
        check = (check & 0x1FFFFFF) << 5 ^ digit
        for place, factor in enumerate(
            (0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)
        ):
            check ^= factor if top >> place & 1 else 0
    return check
