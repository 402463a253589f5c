"""The scenarios that need a configurable server: compression and tenants."""

from __future__ import annotations

import importlib.util
import itertools
import random
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.kv.checks.stress.load import Batch, flood
from fuzzfarm.targets.kv.reference.session import password_of
from fuzzfarm.targets.kv.subjects.servers import Private
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, encode

Configured = Callable[[Mapping[str, Any]], Private]
"""A function that returns a server with the given configuration, which starts on first use."""
VALUES: Final = 10_000
TENANTS: Final = 10
WRITES: Final = 1000
SECRET: Final = "a secret"
LIBRARIES: Final = {"gzip": "zlib", "zstd": "zstandard", "brotli": "brotli"}


def compression(start: Configured, scale: float) -> str:
    """Check that 10,000 values survive each compression algorithm, and return the ratios."""
    items = []
    for way, library in LIBRARIES.items():
        if importlib.util.find_spec(library) is None:
            from fuzzfarm.targets.support import install_advice

            items.append(f"{way} left out: {install_advice.for_farm([library])}")
            continue
        server = start({"memory": "0", "compression": way, "compress_from_bytes": 64})
        with scenario.separately():
            items.append(round_trip(server, way, scale))
        server.stop()
    return ", ".join(items)


def round_trip(server: Private, way: str, scale: float) -> str:
    """Write and read compressible values, and return the ratio if the server reports its memory."""
    values = list(_values(max(10, int(VALUES * scale))))
    pairs = [(b"c%d" % number, value) for number, value in enumerate(values)]
    before = _used_bytes(server)
    flood(server, [written(pairs)], f"compression, {way}")
    used = _used_bytes(server) - before
    flood(server, [read(pairs)], f"compression, {way}, read back")
    return f"{way} {sum(map(len, values)) / used:.1f}:1" if used > 0 else f"{way} read back"


def tenants(start: Configured, scale: float) -> str:
    """Have 10 tenants write the same 1,000 key names at once, and check that they are isolated."""
    server = start({"password": SECRET, "tenants": True})
    hosts = [b"shop.example-%d" % number for number in range(TENANTS)]
    writes = max(10, int(WRITES * scale))
    own = {host: [(b"t%d" % n, b"%d of %b" % (n, host)) for n in range(writes)] for host in hosts}
    with scenario.separately():
        for play, what in ((written, "tenants"), (read, "tenants, read back")):
            flood(server, [_entered(host, play(pairs)) for host, pairs in own.items()], what)
    stranger = server.connect()
    for host, other in itertools.pairwise(hosts):
        password = password_of(SECRET, other)
        for refused in ((b"GET", b"t0"), (b"AUTH", host, password), (b"GET", b"t0")):
            if not isinstance(stranger.ask(*refused), Refusal):
                raise Violation(
                    "stress: tenants: a client without valid credentials is not rejected",
                    f"the server accepted {refused}",
                    key="stress: tenants: a stranger is let in",
                )
    stranger.close()
    server.stop()
    return f"{TENANTS} tenants, {writes:,} keys each, all isolated"


def _values(count: int) -> Iterator[bytes]:
    """Yield compressible values of varying length. Every tenth value is random bytes instead."""
    rng = random.Random(1)
    words = [rng.randbytes(4).hex().encode() for _ in range(200)]
    for number in range(count):
        size = rng.randrange(10, 400)
        yield rng.randbytes(size) if number % 10 == 0 else b" ".join(rng.choices(words, k=size))


def written(pairs: list[tuple[bytes, bytes]]) -> Iterator[Batch]:
    """Yield the batches that store these keys and values."""
    for first in range(0, len(pairs), 50):
        some = pairs[first : first + 50]
        yield b"".join([encode((b"SET", *pair)) for pair in some]), b"+OK\r\n" * len(some), 1


def read(pairs: list[tuple[bytes, bytes]]) -> Iterator[Batch]:
    """Yield the batches that read these keys and expect these values."""
    for first in range(0, len(pairs), 50):
        some = pairs[first : first + 50]
        replies = b"".join([b"$%d\r\n%b\r\n" % (len(value), value) for _, value in some])
        yield b"".join([encode((b"GET", key)) for key, _ in some]), replies, len(some)


def _entered(host: bytes, exchanges: Iterator[Batch]) -> Iterator[Batch]:
    yield encode((b"AUTH", host, password_of(SECRET, host))), b"+OK\r\n", 1
    yield from exchanges


def _used_bytes(server: Private) -> int:
    answer = server.ask(b"INFO")
    lines = answer.split(b"\r\n") if isinstance(answer, bytes) else []
    found = [line for line in lines if line.startswith(b"used_memory:")]
    return max(int(found[0].partition(b":")[2]), 1) if found else 1
