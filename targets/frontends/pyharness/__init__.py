"""Your own atheris harnesses, unchanged: `fuzz run fuzz/fuzz_parse.py`."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target
from fuzzfarm.targets.toolkit.permissions import HARNESS
from fuzzfarm.targets.toolkit.sizes import ROOM_BYTES

TARGET = Target(
    subjects={
        "file": Subject(
            adapter="fuzzfarm.targets.frontends.pyharness.capture:load",
            summary="a Python file that calls atheris.Setup and atheris.Fuzz",
            argument="PATH",
            describe="fuzzfarm.targets.frontends.pyharness.describing:describe",
        ),
    },
    checks={
        "atheris": Fuzz(
            "fuzzfarm.targets.frontends.pyharness.capture:check",
            "the harness's callback raises no exception",
            max_resized_bytes=ROOM_BYTES,
            growth_share=0.05,
            fields="fuzzfarm.targets.frontends.pyharness.capture:fields",
        ),
    },
    # Many harnesses write each input to a fixed file in /tmp.
    permissions=HARNESS,
)
