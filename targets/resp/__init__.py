"""Redis protocol (RESP2, RESP3) parsers: yours, a reference, redis-py, hiredis and fakeredis."""

from __future__ import annotations

from fuzzfarm.targets.resp.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import (
    CODE,
    Fuzz,
    Subject,
    Target,
    code_subject,
    shipped_subject,
)
from fuzzfarm.targets.toolkit.sizes import ROOM_BYTES

MAX_SIZE_BYTES = 64 * 1024
GRAMMAR = "fuzzfarm.targets.resp.inputs.stream_grammar:GRAMMAR"
YOURS = code_subject(
    "resp", "your parser: parse(bytes), or a class with feed(bytes)", has_examples=True
)
PARSERS = (
    "reference",
    "redis-py",
    "redis-py-resp3",
    "redis-py-async",
    "redis-py-hiredis",
    "hiredis",
    "fakeredis",
)
"""The subjects that parse a stream. The others are complete clients, with checks of their own."""


# A run has one job for each pair of a check and one of its subjects. The job's worker instruments
# the modules in `instrument`, calls the adapter once, and then calls `check(data, subject)` for
# each input. Functions are named by strings, so that listing the target imports no parser.
TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.resp.subjects.reference:reference",
            summary="fuzzfarm's own incremental parser for RESP2 and RESP3",
            instrument=("fuzzfarm.targets.resp.reference.parser",),
        ),
        "redis-py": Subject(
            adapter="fuzzfarm.targets.resp.subjects.redis_py.parsers:redis_py",
            summary="the pure-Python RESP2 parser of redis-py",
            package="redis",
            # Before redis-py 5.0, the parser was in `redis.connection`.
            instrument=("redis._parsers", "redis.connection"),
            requires=("redis>=4.4",),
        ),
        "redis-py-resp3": Subject(
            adapter="fuzzfarm.targets.resp.subjects.redis_py.parsers:redis_py_resp3",
            summary="the pure-Python RESP3 parser of redis-py",
            package="redis",
            instrument=("redis._parsers",),
            requires=("redis>=5",),
        ),
        "redis-py-async": Subject(
            adapter="fuzzfarm.targets.resp.subjects.redis_py.wrapped_parsers:redis_py_async",
            summary="the asyncio parsers of redis-py for RESP2 and RESP3",
            package="redis",
            instrument=("redis._parsers",),
            requires=("redis>=5",),
        ),
        "redis-py-hiredis": Subject(
            adapter="fuzzfarm.targets.resp.subjects.redis_py.wrapped_parsers:redis_py_hiredis",
            summary="redis-py's blocking and asyncio wrappers around hiredis",
            package="redis",
            instrument=("redis._parsers", "fuzzfarm.targets.resp.reference.parser"),
            requires=("redis>=5", "hiredis>=3"),
            pins={">=5": ("hiredis>=3",)},
        ),
        "hiredis": shipped_subject(
            YOURS,
            "fuzzfarm.targets.resp.libraries.hiredis:Parser?resp3",
            "hiredis, a C parser for RESP2 and RESP3",
            package="hiredis",
            instrument=("hiredis",),
            requires=("hiredis>=3",),
        ),
        "fakeredis": Subject(
            adapter="fuzzfarm.targets.resp.subjects.fakeredis:fakeredis",
            summary="the command parser of fakeredis's TCP server",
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
            adapter="fuzzfarm.targets.resp.subjects.redis_py.async_clients:redis_asyncio",
            summary="the complete asyncio client of redis-py",
            package="redis",
            instrument=("redis.asyncio.client", "redis.asyncio.connection"),
            requires=("redis>=4.2",),
            pins={"<5": ("async-timeout>=4",)},
        ),
        "redis-py-clients": Subject(
            adapter="fuzzfarm.targets.resp.subjects.redis_py.clients:Clients",
            summary="redis-py's blocking and asyncio clients, with its Python parsers and hiredis",
            package="redis",
            # Before redis-py 5.0, the parser was in `redis.connection` and the response callbacks
            # were in `redis.client`.
            instrument=("redis._parsers", "redis.connection", "redis.client"),
            requires=("redis>=4.4",),
            # The check also runs these clients with the C parser, hiredis.
            pins={"<5": ("async-timeout>=4",), ">=5": ("hiredis>=3",)},
        ),
        CODE: YOURS,
    },
    faults=FAULTS,
    explainer="fuzzfarm.targets.resp.explaining.explainer:EXPLAINER",
    checks={
        "parse": Fuzz(
            check="fuzzfarm.targets.resp.checks.parse:check",
            summary="only documented errors are raised, and declared limits and linear costs hold",
            grammar=GRAMMAR,
            subjects=(*PARSERS, CODE),
            max_size_bytes=MAX_SIZE_BYTES,
            max_resized_bytes=ROOM_BYTES,
            timeout_s=10.0,
            weight=2.0,
        ),
        "chunks": Fuzz(
            check="fuzzfarm.targets.resp.checks.chunks:check",
            summary="splitting a stream into chunks does not change its frames or errors",
            grammar=GRAMMAR,
            subjects=(*PARSERS, CODE),
            max_size_bytes=MAX_SIZE_BYTES,
            max_resized_bytes=ROOM_BYTES,
        ),
        "roundtrip": Fuzz(
            check="fuzzfarm.targets.resp.checks.roundtrip:check",
            summary="generated frames are parsed back with their data and structure",
            grammar=GRAMMAR,
            subjects=(*PARSERS, CODE),
            max_size_bytes=MAX_SIZE_BYTES,
            max_resized_bytes=ROOM_BYTES,
        ),
        "serve": Fuzz(
            check="fuzzfarm.targets.resp.checks.serve:check",
            summary="the server sends one well-formed reply per command and returns values intact",
            grammar=GRAMMAR,
            subjects=("reference", "fakeredis"),
            max_size_bytes=MAX_SIZE_BYTES,
            max_resized_bytes=ROOM_BYTES,
        ),
        "differential": Fuzz(
            # This adds the subject's baselines, and then calls `checks/differential.py`.
            check="fuzzfarm.targets.resp.subjects.baselines:check",
            summary="two parsers return the same frames and reject the same input",
            grammar=GRAMMAR,
            subjects=PARSERS,
            max_size_bytes=MAX_SIZE_BYTES,
            max_resized_bytes=ROOM_BYTES,
        ),
        "replies": Fuzz(
            check="fuzzfarm.targets.resp.subjects.redis_py.replies:check",
            summary="a well-formed reply gives the same complete value in every client mode",
            grammar="fuzzfarm.targets.resp.subjects.redis_py.reply_input:GRAMMAR",
            subjects=("redis-py-clients",),
            seeds="replies",
            dictionary=None,
            max_size_bytes=512,
            weight=3.0,
        ),
        "pubsub": Fuzz(
            check="fuzzfarm.targets.resp.subjects.redis_py.pubsub:check",
            summary="a subscriber receives its messages and recovers from a malformed one",
            grammar=GRAMMAR,
            subjects=("redis-py",),
            max_size_bytes=MAX_SIZE_BYTES,
            weight=0.3,
        ),
        "cancel": Fuzz(
            check="fuzzfarm.targets.resp.subjects.redis_py.cancel:check",
            summary="the reply to a cancelled request never goes to the next request",
            subjects=("redis-py-asyncio",),
            seeds="cancel",
            dictionary=None,
            max_size_bytes=32,
            weight=0.5,
        ),
    },
)
