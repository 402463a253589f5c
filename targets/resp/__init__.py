"""Redis protocol (RESP2, RESP3) parsers: yours, a reference, redis-py and hiredis."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.resp.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import CODE, Fuzz, Target, code_subject, shipped_subject
from fuzzfarm.targets.toolkit.sizes import ROOM_BYTES

ME: Final = "fuzzfarm.targets.resp"
MAX_SIZE_BYTES: Final = 64 * 1024
GRAMMAR: Final = f"{ME}.inputs.stream_grammar:GRAMMAR"
YOURS: Final = code_subject(
    "resp", "your parser: parse(bytes), or a class with feed(bytes)", has_examples=True
)
_PROMISES_OF_REFERENCE: Final = (
    "resp3",
    "linear",
    "rejects=overflow",
    "max-depth=32",
    "max-elements=1048576",
    "max-bulk-bytes=536870912",
    f"allow={ME}.inputs.frames.ProtocolError",
)

# A run has one job for each pair of a check and a subject. The job's worker instruments the modules
# in `instrument`, calls the adapter once, and then calls `check(data, subject)` for each input.
# Functions are named by strings, so that listing the target imports no parser.
TARGET = Target(
    subjects={
        "reference": shipped_subject(
            YOURS,
            f"{ME}.reference.faulty_parsers:decoder?{'&'.join(_PROMISES_OF_REFERENCE)}",
            "fuzzfarm's own incremental parser for RESP2 and RESP3",
            instrument=(f"{ME}.reference.parser",),
        ),
        "hiredis": shipped_subject(
            YOURS,
            f"{ME}.libraries.hiredis:Parser?resp3&linear",
            "hiredis, a C parser for RESP2 and RESP3",
            package="hiredis",
            instrument=("hiredis",),
            requires=("hiredis>=3",),
        ),
        "redis-py": shipped_subject(
            YOURS,
            f"{ME}.libraries.redis_py:Resp2Parser?linear",
            "the Python parser of redis-py for RESP2",
            package="redis",
            instrument=("redis._parsers",),
            requires=("redis>=5",),
        ),
        "redis-py-resp3": shipped_subject(
            YOURS,
            f"{ME}.libraries.redis_py:Resp3Parser?resp3&linear",
            "the Python parser of redis-py for RESP3",
            package="redis",
            instrument=("redis._parsers",),
            requires=("redis>=5",),
        ),
        CODE: YOURS,
    },
    defaults=("reference", "hiredis", "redis-py", "redis-py-resp3"),
    faults=FAULTS,
    explainer=f"{ME}.explaining.explainer:EXPLAINER",
    checks={
        "parse": Fuzz(
            check=f"{ME}.checks.parse:check",
            summary="only documented errors are raised, and declared limits and linear costs hold",
            grammar=GRAMMAR,
            max_size_bytes=MAX_SIZE_BYTES,
            max_resized_bytes=ROOM_BYTES,
            timeout_s=10.0,
            weight=2.0,
        ),
        "chunks": Fuzz(
            check=f"{ME}.checks.chunks:check",
            summary="splitting a stream into chunks does not change its frames or errors",
            grammar=GRAMMAR,
            max_size_bytes=MAX_SIZE_BYTES,
            max_resized_bytes=ROOM_BYTES,
        ),
        "roundtrip": Fuzz(
            check=f"{ME}.checks.roundtrip:check",
            summary="generated frames are parsed back with their data and structure",
            grammar=GRAMMAR,
            max_size_bytes=MAX_SIZE_BYTES,
            max_resized_bytes=ROOM_BYTES,
        ),
    },
)
