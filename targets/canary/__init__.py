"""A target that fails on purpose in three ways, to test that the farm detects crashes."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.canary.reference:Canary",
            summary="fails on the prefixes EX (exception), HA (hang) and ME (out of memory)",
            instrument=("fuzzfarm.targets.canary.reference",),
        ),
    },
    checks={
        "sing": Fuzz(
            check="fuzzfarm.targets.canary.sing:check",
            summary="the subject returns the length of every input",
            max_size_bytes=64,
            timeout_s=0.2,
            memory_mib=64,
        ),
    },
    on_purpose=True,
)
