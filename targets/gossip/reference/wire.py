"""Datagrams of the cluster: JSON behind a code that only those who know the secret can make."""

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


class Message(NamedTuple):
    """Datagram as values."""

    digest: Mapping[str, Known]
    """Knowledge of the sender, in numbers."""
    news: Sequence[Delta] = ()
    """News for the receiver."""
    asks: int = 0
    """Number of datagrams that this talk may still take: an answer, and one to that."""


def key_of(cluster: str, secret: bytes) -> bytes:
    """The key of a cluster: nobody else's datagrams are understood."""
    return hmac.digest(secret, b"fuzzfarm gossip 1 " + cluster.encode(), "sha256")


def sealed(key: bytes, content: bytes) -> bytes:
    """The content behind its code."""
    return _code(key, content) + content


def _code(key: bytes, content: bytes) -> bytes:
    return hashlib.blake2b(content, key=key, digest_size=CODE_BYTES).digest()


def opened(key: bytes, data: bytes) -> bytes | None:
    """The content; None when it was sealed with another key."""
    code, content = data[:CODE_BYTES], data[CODE_BYTES:]
    right = hmac.compare_digest(_code(key, content), code)
    return content if right or faults.on("trusts-strangers") else None


def encode(key: bytes, message: Message) -> bytes:
    """The message as a datagram."""
    if faults.on("count-in-a-byte"):
        news = [
            delta._replace(entries=delta.entries[: len(delta.entries) % 256])
            for delta in message.news
        ]
        message = message._replace(news=news)
    return sealed(key, _JSON.encode(message).encode())


def decode(key: bytes, data: bytes) -> Message | None:
    """The message of a datagram; None when it is none, or not for this cluster."""
    content = opened(key, data)
    if content is None:
        return None
    try:
        digest, news, asks = json.loads(content.decode())
        if type(asks) is not int:
            return None
        checked = () if faults.on("trusts-short-lists") else digest.values()
        for generation, heartbeat, top, floor in checked:
            if not type(generation) is type(heartbeat) is type(top) is type(floor) is int:
                return None
        return Message(digest, tuple(map(delta_of, news)), asks)
    except (ValueError, TypeError, AttributeError, RecursionError):
        return None
