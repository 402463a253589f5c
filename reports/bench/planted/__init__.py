"""A parser with twelve injected bugs, for `fuzz bench keepgoing`."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target
from fuzzfarm.targets.toolkit.permissions import Permissions

TARGET = Target(
    subjects={
        "parser": Subject(
            adapter="fuzzfarm.reports.bench.planted.parser:Parser",
            summary="records with twelve bugs: nine exceptions, a hang, memory, a native death",
            instrument=("fuzzfarm.reports.bench.planted.parser",),
        ),
    },
    checks={
        "parse": Fuzz(
            check="fuzzfarm.reports.bench.planted.parse:check",
            summary="records parse",
            max_size_bytes=24,
            timeout_s=0.5,
            memory_mib=32,
        ),
    },
    permissions=Permissions(write=("$PLANTED_LOG",)),
)
