"""The `storm` scenario: many clients write concurrently, and then every key is read back."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.targets.kv.checks.stress.load import Batch, flood
from fuzzfarm.targets.kv.subjects.connections import NumberedConnections
from fuzzfarm.targets.kv.subjects.shared_server import Shared
from fuzzfarm.targets.support.errors import ServerGoneError
from fuzzfarm.targets.toolkit.servers.leftovers import cleaning
from fuzzfarm.targets.toolkit.wire.resp_client import encode

CLIENTS: Final = 100
KEYS: Final = 10_000
"""The number of keys that each client writes at scale 1."""
TOGETHER: Final = 100
"""The number of commands that a client sends in one pipeline."""
KEY_BYTES: Final = 200
"""Memory for one small key. Redis 7.0 takes about 110 bytes, and more while it rehashes."""
CLIENT_BYTES: Final = 1 << 16
"""Memory for the buffers of one connection."""
_WHO: Final = b"\0\0"
"""The placeholder for a client's number in the requests that all clients share."""
_NAMES: Final = tuple(b"%02d" % number for number in range(CLIENTS))
_LOOK_EVERY: Final = 20
"""The number of exchanges between two checks of the free memory of a user's server."""
Block = list[tuple[bytes, bytes]]
"""The keys and values that a client sends in one pipeline."""


def storm(server: NumberedConnections, scale: float) -> str:
    """Have 100 clients write 10,000 keys each and read some meanwhile, then read every key."""
    keys = max(TOGETHER, int(KEYS * scale))
    if not isinstance(server, Shared):
        return _play(server, _blocks(b"", keys), lambda _: True)
    load_bytes = CLIENTS * (keys * KEY_BYTES + CLIENT_BYTES)
    server.require_room("scenario storm", load_bytes, "lower --scale")
    server.last_input = b"storm %g" % scale
    blocks = _blocks(server.prefix, keys)
    sent = reached = 0

    def goes_on(block: int) -> bool:
        nonlocal sent, reached
        sent, reached = sent + 1, max(reached, block + 1)
        if sent % _LOOK_EVERY == 0:  # other clients may have taken the memory meanwhile
            with contextlib.suppress(ServerGoneError):  # the flood reports a server that is gone
                server.require_room("the rest of scenario storm", 0, "lower --scale")
        return not is_ending()

    with cleaning(lambda: server.delete(_keys(blocks[:reached]))) as is_ending:
        return _play(server, blocks, goes_on)


def _play(server: NumberedConnections, blocks: list[Block], goes_on: Callable[[int], bool]) -> str:
    """Write and read all blocks. A client stops when `goes_on` rejects its next block's index."""

    def client(name: bytes, exchanges: list[Batch]) -> Iterator[Batch]:
        for index, (request, expected, count) in enumerate(exchanges):
            if not goes_on(index):
                return
            yield request.replace(_WHO, name), expected.replace(_WHO, name), count

    # All clients share these bytes, because otherwise the generator would be the bottleneck.
    writes, reads = [*map(_writes, blocks)], [*map(_reads, blocks)]
    written = flood(server, [client(name, writes) for name in _NAMES], "storm")
    read = flood(server, [client(name, reads) for name in _NAMES], "storm, read back")
    return f"{CLIENTS * sum(map(len, blocks)):,} keys; written: {written}; read: {read}"


def _blocks(prefix: bytes, keys: int) -> list[Block]:
    starts = range(0, keys, TOGETHER)
    return [_pairs(prefix, first, min(first + TOGETHER, keys)) for first in starts]


def _keys(blocks: list[Block]) -> Iterator[list[bytes]]:
    """Yield the keys of these blocks, in one batch for each block and client."""
    for block in blocks:
        for name in _NAMES:
            yield [key.replace(_WHO, name) for key, _ in block]


def _pairs(prefix: bytes, first: int, end: int) -> list[tuple[bytes, bytes]]:
    """Return the keys and values for the numbers from `first` up to, but excluding, `end`."""
    return [
        (b"%b%b:%d" % (prefix, _WHO, n), b"value %d of %b" % (n, _WHO)) for n in range(first, end)
    ]


def _writes(pairs: list[tuple[bytes, bytes]]) -> Batch:
    key, value = pairs[0]
    request = b"".join([encode((b"SET", *pair)) for pair in pairs]) + encode((b"GET", key))
    return request, b"+OK\r\n" * len(pairs) + _bulk(value), len(pairs) + 1


def _reads(pairs: list[tuple[bytes, bytes]]) -> Batch:
    request = b"".join([encode((b"GET", key)) for key, _ in pairs])
    return request, b"".join([_bulk(value) for _, value in pairs]), len(pairs)


def _bulk(value: bytes) -> bytes:
    return b"$%d\r\n%b\r\n" % (len(value), value)
