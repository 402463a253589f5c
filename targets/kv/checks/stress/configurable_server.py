"""The scenarios that need a configurable server: compression, tenants and the memory limit."""

from __future__ import annotations

import importlib.util
import itertools
import random
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.kv.checks.stress.load import Exchange, flood
from fuzzfarm.targets.kv.reference.session import password_of
from fuzzfarm.targets.kv.subjects.servers import Private
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.resp_client import Refusal, encode

Configured = Callable[[Mapping[str, Any]], Private]
"""A function that returns a server with the given configuration, which starts on first use."""
VALUES: Final = 10_000
TENANTS: Final = 10
WRITES: Final = 1000
SECRET: Final = "a secret"
LIMIT_MB: Final = 10
VALUE_BYTES: Final = 10_000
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
    for play, what in ((written, "tenants"), (read, "tenants, read back")):
        exchanges = [_entered(host, play(pairs)) for host, pairs in own.items()]
        flood(server, exchanges, what)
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


def memory(server: Private, scale: float) -> str:
    """Fill a 10 MB server until it rejects writes, and check that the stored data is intact."""
    talk = server.connect()
    kept: list[int] = []
    refused = 0
    value = random.Random(1).randbytes(VALUE_BYTES)
    many = int(3 * LIMIT_MB * (1 << 20) * min(scale, 1.0) / VALUE_BYTES) + 2000
    for number in range(many):
        reply = talk.ask(b"SET", b"m%d" % number, value + b"%d" % number)
        if isinstance(reply, Refusal):
            if reply.kind != "OOM":
                raise Violation(
                    "stress: memory: a write fails with an error other than OOM",
                    reply.decode(),
                    key="stress: memory: another error than OOM",
                )
            refused += 1
        else:  # a write may fit after a rejected one, because client buffers count as memory too
            kept.append(number)
    if not refused:
        raise Violation(
            "stress: memory: the server exceeds its memory limit",
            f"it stored {len(kept):,} values of {VALUE_BYTES:,} bytes in {LIMIT_MB} MB",
            key="stress: memory: the limit is not kept",
        )
    if not isinstance(talk.ask(b"SET", b"m0", value * 2), Refusal):
        raise Violation(
            "stress: memory: a full server lets an existing value grow",
            key="stress: memory: a value grows where there is no room",
        )
    for number in kept:
        if talk.ask(b"GET", b"m%d" % number) != value + b"%d" % number:
            raise Violation("stress: memory: old data is lost or changed", f"key {number}")
    talk.close()
    return f"{len(kept):,} values stored, {refused:,} rejected"


def _values(count: int) -> Iterator[bytes]:
    """Yield compressible values of varying length. Every tenth value is random bytes instead."""
    rng = random.Random(1)
    words = [rng.randbytes(4).hex().encode() for _ in range(200)]
    for number in range(count):
        size = rng.randrange(10, 400)
        yield rng.randbytes(size) if number % 10 == 0 else b" ".join(rng.choices(words, k=size))


def written(pairs: list[tuple[bytes, bytes]]) -> Iterator[Exchange]:
    """Yield the batches that store these keys and values."""
    for first in range(0, len(pairs), 50):
        some = pairs[first : first + 50]
        yield b"".join([encode((b"SET", *pair)) for pair in some]), b"+OK\r\n" * len(some), 1


def read(pairs: list[tuple[bytes, bytes]]) -> Iterator[Exchange]:
    """Yield the batches that read these keys and expect these values."""
    for first in range(0, len(pairs), 50):
        some = pairs[first : first + 50]
        replies = b"".join([b"$%d\r\n%b\r\n" % (len(value), value) for _, value in some])
        yield b"".join([encode((b"GET", key)) for key, _ in some]), replies, len(some)


def _entered(host: bytes, exchanges: Iterator[Exchange]) -> Iterator[Exchange]:
    yield encode((b"AUTH", host, password_of(SECRET, host))), b"+OK\r\n", 1
    yield from exchanges


def _used_bytes(server: Private) -> int:
    answer = server.ask(b"INFO")
    lines = answer.split(b"\r\n") if isinstance(answer, bytes) else []
    found = [line for line in lines if line.startswith(b"used_memory:")]
    return max(int(found[0].partition(b":")[2]), 1) if found else 1
