"""A target that fails on purpose in three ways, to test that the farm detects crashes."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.canary.reference:Canary",
            summary="dies of EX (exception), HA (hang) and ME (memory)",
            instrument=("fuzzfarm.targets.canary.reference",),
        ),
    },
    checks={
        "sing": Fuzz(
            check="fuzzfarm.targets.canary.sing:check",
            summary="any input is sung to its end",
            max_size_bytes=64,
            timeout_s=0.2,
            memory_mib=64,
        ),
    },
    on_purpose=True,
)
