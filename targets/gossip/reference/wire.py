"""The datagram format: a message authentication code (MAC) followed by JSON."""

from __future__ import annotations

import hashlib
import hmac
import json
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.gossip.reference.state import Delta, Known, delta_of
from fuzzfarm.targets.toolkit import faults

CODE_BYTES: Final = 16
_JSON: Final = json.JSONEncoder(separators=(",", ":"), check_circular=False)


class Datagram(NamedTuple):
    """The decoded content of a datagram."""

    digest: Mapping[str, Known]
    """The sender's digest of all members that it knows."""
    news: Sequence[Delta] = ()
    """The updates for the receiver."""
    asks: int = 0
    """The number of further datagrams that this exchange may take, such as a reply and its
    reply."""


def key_of(cluster: str, secret: bytes) -> bytes:
    """Derive the key with which a cluster authenticates its datagrams."""
    return hmac.digest(secret, b"fuzzfarm gossip 1 " + cluster.encode(), "sha256")


def sealed(key: bytes, content: bytes) -> bytes:
    """Return the content prefixed with its MAC."""
    return _code(key, content) + content


def _code(key: bytes, content: bytes) -> bytes:
    return hashlib.blake2b(content, key=key, digest_size=CODE_BYTES).digest()


def opened(key: bytes, data: bytes) -> bytes | None:
    """Return the content of a datagram, or None if its MAC does not match the key."""
    code, content = data[:CODE_BYTES], data[CODE_BYTES:]
    right = hmac.compare_digest(_code(key, content), code)
    return content if right or faults.on("trusts-strangers") else None


def encode(key: bytes, message: Datagram) -> bytes:
    """Encode a message as an authenticated datagram."""
    if faults.on("count-in-a-byte"):
        news = [
            delta._replace(entries=delta.entries[: len(delta.entries) % 256])
            for delta in message.news
        ]
        message = message._replace(news=news)
    return sealed(key, _JSON.encode(message).encode())


def decode(key: bytes, data: bytes) -> Datagram | None:
    """Decode a datagram, or return None if it is malformed or belongs to another cluster."""
    content = opened(key, data)
    if content is None:
        return None
    try:
        digest, news, asks = json.loads(content.decode())
        if type(asks) is not int:
            return None
        for generation, heartbeat, top, floor in digest.values():
            if not type(generation) is type(heartbeat) is type(top) is type(floor) is int:
                return None
        return Datagram(digest, tuple(map(delta_of, news)), asks)
    except (ValueError, TypeError, AttributeError, RecursionError):
        return None
