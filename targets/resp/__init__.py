"""Redis protocol (RESP2, RESP3) parsers: a built-in reference, redis-py, hiredis and fakeredis."""

from __future__ import annotations

from fuzzfarm.targets.toolkit.kinds import Fault, Fuzz, Subject, Target

MAX_SIZE_BYTES = 64 * 1024
GRAMMAR = "fuzzfarm.targets.resp.stream:GRAMMAR"
PARSERS = (
    *("reference", "redis-py", "redis-py-resp3", "redis-py-async", "redis-py-hiredis"),
    *("hiredis", "fakeredis"),
)

FAULTS = {
    "claimed-capacity": Fault("reserves as many slots as an array header claims", ("parse",)),
    "deeper": Fault("parses one level of nesting too many", ("parse",)),
    "recopy": Fault("copies the rest of its input for every element", ("parse",)),
    "torn-line-end": Fault("misses a line end that two chunks share", ("chunks",)),
    "one-null": Fault("takes only -1 for null, and refuses other negative lengths", ("parse",)),
    "echo": Fault("repeats a bad integer in its error text as it came", ("parse",)),
    "one-more": Fault("accepts an array of one element more than allowed", ("parse",)),
    "strict-trailer": Fault("refuses a bulk that is not followed by a line end", ("parse",)),
    "wide-integers": Fault("accepts integers of more than 64 bits", ("parse",)),
    "strict-text": Fault("fails on text that is not UTF-8", ("parse",)),
    "late-frame": Fault("gives a frame only when the next chunk comes", ("chunks", "roundtrip")),
    "lost-sign": Fault("forgets the sign of a negative integer", ("roundtrip", "parse")),
}
"""The bugs that can be injected into the reference parser. Each is a class in `faulty.py`."""

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.resp.subjects:reference",
            summary="the farm's own incremental parser, RESP2 and RESP3",
            instrument=("fuzzfarm.targets.resp.reference",),
        ),
        "redis-py": Subject(
            adapter="fuzzfarm.targets.resp.subjects:redis_py",
            summary="the RESP2 parser of redis-py written in Python",
            package="redis",
            # Before redis-py 5.0, the parser was in `redis.connection`.
            instrument=("redis._parsers", "redis.connection"),
            requires=("redis>=4.4",),
        ),
        "redis-py-resp3": Subject(
            adapter="fuzzfarm.targets.resp.subjects:redis_py_resp3",
            summary="the RESP3 parser of redis-py written in Python",
            package="redis",
            instrument=("redis._parsers",),
            requires=("redis>=5",),
        ),
        "redis-py-async": Subject(
            adapter="fuzzfarm.targets.resp.wrapped:redis_py_async",
            summary="the parsers of redis-py for asyncio, RESP2 and RESP3",
            package="redis",
            instrument=("redis._parsers",),
            requires=("redis>=5",),
        ),
        "redis-py-hiredis": Subject(
            adapter="fuzzfarm.targets.resp.wrapped:redis_py_hiredis",
            summary="what redis-py puts around hiredis, without and with asyncio",
            package="redis",
            instrument=("redis._parsers", "fuzzfarm.targets.resp.reference"),
            requires=("redis>=5", "hiredis>=3"),
            pins={">=5": ("hiredis>=3",)},
        ),
        "hiredis": Subject(
            adapter="fuzzfarm.targets.resp.subjects:hiredis",
            summary="the C parser of hiredis, RESP2 and RESP3",
            package="hiredis",
            # C code produces no coverage. The reference parser reads the same bytes (see
            # `Implementation.guide`), and its coverage guides the fuzzer.
            instrument=("fuzzfarm.targets.resp.reference",),
            requires=("hiredis>=3",),
        ),
        "fakeredis": Subject(
            adapter="fuzzfarm.targets.resp.subjects:fakeredis",
            summary="the command parser behind the TCP server of fakeredis",
            package="fakeredis",
            # Only the parsing modules are instrumented, because `kv` tests the commands.
            instrument=(
                "fakeredis._socket._base",
                "fakeredis._basefakesocket",
                "fakeredis._tcp_server",
                "fakeredis._clients._tcp_server",
            ),
            requires=("fakeredis>=2.30",),
        ),
        "redis-py-asyncio": Subject(
            adapter="fuzzfarm.targets.resp.asynchronous:redis_asyncio",
            summary="the asyncio client of redis-py, whole",
            package="redis",
            instrument=("redis.asyncio.client", "redis.asyncio.connection"),
            requires=("redis>=4.2",),
            pins={"<5": ("async-timeout>=4",)},
        ),
        "redis-py-clients": Subject(
            adapter="fuzzfarm.targets.resp.clients:Clients",
            summary="the clients of redis-py, plain and asyncio, on its own parsers and on hiredis",
            package="redis",
            # Before redis-py 5.0, the parser was in `redis.connection` and the response callbacks
            # were in `redis.client`.
            instrument=("redis._parsers", "redis.connection", "redis.client"),
            requires=("redis>=4.4",),
            # The check also runs these clients with the C parser, hiredis.
            pins={"<5": ("async-timeout>=4",), ">=5": ("hiredis>=3",)},
        ),
    },
    faults=FAULTS,
    checks={
        "parse": Fuzz(
            check="fuzzfarm.targets.resp.parse:check",
            summary="only the documented error, exact limits, linear work and memory",
            grammar=GRAMMAR,
            subjects=PARSERS,
            max_size_bytes=MAX_SIZE_BYTES,
            timeout_s=10.0,
            weight=2.0,
        ),
        "chunks": Fuzz(
            check="fuzzfarm.targets.resp.chunks:check",
            summary="any chunking gives the same frames and the same verdict",
            grammar=GRAMMAR,
            subjects=PARSERS,
            max_size_bytes=MAX_SIZE_BYTES,
        ),
        "roundtrip": Fuzz(
            check="fuzzfarm.targets.resp.roundtrip:check",
            summary="what is encoded is read back the same",
            grammar=GRAMMAR,
            subjects=PARSERS,
            max_size_bytes=MAX_SIZE_BYTES,
        ),
        "serve": Fuzz(
            check="fuzzfarm.targets.resp.serve:check",
            summary="one well-formed reply to each command, and values come back as sent",
            grammar=GRAMMAR,
            subjects=("reference", "fakeredis"),
            max_size_bytes=MAX_SIZE_BYTES,
        ),
        "differential": Fuzz(
            check="fuzzfarm.targets.resp.differential:check",
            summary="pairs of implementations read and refuse the same",
            grammar=GRAMMAR,
            subjects=PARSERS,
            max_size_bytes=MAX_SIZE_BYTES,
        ),
        "replies": Fuzz(
            check="fuzzfarm.targets.resp.replies:check",
            summary="well-formed replies are read whole, and the same however they come",
            grammar="fuzzfarm.targets.resp.asked:GRAMMAR",
            subjects=("redis-py-clients",),
            seeds="replies",
            dictionary=None,
            max_size_bytes=512,
            weight=3.0,
        ),
        "pubsub": Fuzz(
            check="fuzzfarm.targets.resp.pubsub:check",
            summary="a subscriber gets its messages, and gets over a malformed one",
            grammar=GRAMMAR,
            subjects=("redis-py",),
            max_size_bytes=MAX_SIZE_BYTES,
            weight=0.3,
        ),
        "cancel": Fuzz(
            check="fuzzfarm.targets.resp.cancel:check",
            summary="a request that was given up never leaves its reply to the next one",
            subjects=("redis-py-asyncio",),
            seeds="cancel",
            dictionary=None,
            max_size_bytes=32,
            weight=0.5,
        ),
    },
)
