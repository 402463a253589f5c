"""The names and the password with which clients log in."""

from __future__ import annotations

import dataclasses
import functools
import hashlib
from typing import Final

from fuzzfarm.targets.mysql.inputs.dialog import Options

PASSWORD: Final = "secret"


@dataclasses.dataclass(frozen=True, slots=True)
class User:
    """The names that a client sends when it connects."""

    name: str = "root"
    database: str = ""
    program: str = "farm"


LONG: Final = User("u" * 32, "d" * 64, "p" * 260)
"""The longest user and database names that MySQL allows, and a program name with a three-byte
length.
"""
SHORT: Final = User()


def user(options: Options) -> User:
    """Return the names that the client uses for these options."""
    return LONG if options.long_names else SHORT


@functools.lru_cache(maxsize=16)
def hashed(algorithm: str, password: bytes) -> tuple[bytes, bytes]:
    """Return the digest of a password and the digest of that digest."""
    once = hashlib.new(algorithm, password).digest()
    return once, hashlib.new(algorithm, once).digest()


@functools.lru_cache(maxsize=16)
def masked(algorithm: str, digest: bytes, salted: bytes) -> bytes:
    """Return `digest` XOR the hash of `salted`.

    The result is cached because most dialogs use the same challenge.
    """
    mask = hashlib.new(algorithm, salted).digest()
    return (int.from_bytes(digest) ^ int.from_bytes(mask)).to_bytes(len(digest))
