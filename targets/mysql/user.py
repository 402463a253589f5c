"""Who connects: names short or long, and a password that has to be proved."""

from __future__ import annotations

import dataclasses
import functools
import hashlib
from typing import Final

from fuzzfarm.targets.mysql.dialog import Options

PASSWORD: Final = "secret"


@dataclasses.dataclass(frozen=True, slots=True)
class User:
    """Names that a client sends when it connects."""

    name: str = "root"
    database: str = ""
    program: str = "farm"


LONG: Final = User("u" * 32, "d" * 64, "p" * 260)
"""MySQL's own limits for users and databases; a program name whose length takes three bytes."""
SHORT: Final = User()


def user(options: Options) -> User:
    """Who connects in a dialog."""
    return LONG if options.long_names else SHORT


@functools.lru_cache(maxsize=16)
def hashed(algorithm: str, password: bytes) -> tuple[bytes, bytes]:
    """The digest of a password, and the digest of that."""
    once = hashlib.new(algorithm, password).digest()
    return once, hashlib.new(algorithm, once).digest()


@functools.lru_cache(maxsize=16)
def masked(algorithm: str, digest: bytes, salted: bytes) -> bytes:
    """Bytes of `digest` XOR the hash of `salted`; cached, as most dialogs have one challenge."""
    mask = hashlib.new(algorithm, salted).digest()
    return (int.from_bytes(digest) ^ int.from_bytes(mask)).to_bytes(len(digest))
