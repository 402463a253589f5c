"""Makes damaged copies of the messages that real nodes send, whatever their format."""

from __future__ import annotations

import random
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.gossip.interface import Envelope, content_of
from fuzzfarm.targets.toolkit.rules import depends_on

COPIES: Final = 8
"""The number of damaged copies of each datagram."""
_HEADER_BYTES: Final = 12
_TOKEN: Final = re.compile(rb'"[^"]*"|-?\d+(?:\.\d+)?|\w+')
_OTHER_TOKENS: Final = (b"", b"0", b"-1", b"9" * 12, b"1e999", b"null", b'""', b"[]", b"{}")


def copies(rng: random.Random, data: bytes) -> Iterator[bytes]:
    """Yield damaged copies of a message. A message that is neither bytes nor text has none."""
    content = content_of(data)
    if not isinstance(content, bytes | bytearray | str):
        return
    depends_on("survives-damage")
    for _ in range(COPIES):
        if not isinstance(data, Envelope):
            yield _damaged(rng, data)
        elif isinstance(content, str):
            text = _damaged(rng, content.encode(errors="replace")).decode(errors="replace")
            yield Envelope.of(data.sender, text)
        else:
            yield Envelope.of(data.sender, _damaged(rng, bytes(content)))


def _damaged(rng: random.Random, data: bytes) -> bytes:
    # Kinds and lengths are usually near the beginning.
    position = rng.randint(0, min(len(data), rng.choice((_HEADER_BYTES, len(data)))))
    head = data[:position]
    tail = data[position:]
    width = rng.choice((1, 2, 4, 8))
    variants = [
        head,
        head + tail[width:],
        head + rng.randbytes(width) + tail,
        head + rng.randbytes(1) + tail[1:],
        head + rng.choice((b"\x00", b"\x7f", b"\xff")) * width + tail[width:],
    ]
    if tokens := [*_TOKEN.finditer(data)]:
        token = rng.choice(tokens)
        variants.append(data[: token.start()] + rng.choice(_OTHER_TOKENS) + data[token.end() :])
    return rng.choice(variants)
