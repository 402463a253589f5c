"""Any Python package or function, by its name: `fuzz run mylib`, `fuzz run mylib:parse`."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Machine, Programs, Property, Subject, Target
from fuzzfarm.targets.toolkit.sizes import ROOM_BYTES

METHODS = "methods"
"""The check for sequences of calls, and the option that prepares a class for that check."""
WHOLE = "package"
"""The check for the whole public API of a package."""
_HERE = "fuzzfarm.targets.frontends.pyfunction"
_CALLS = f"{_HERE}.calling:calls"

TARGET = Target(
    subjects={
        "name": Subject(
            adapter="fuzzfarm.targets.frontends.pyfunction.calling:prepare",
            summary="a package, or a function or class as MODULE:FUNCTION or FILE.py:FUNCTION",
            argument="MODULE:FUNCTION",
            describe="fuzzfarm.targets.frontends.pyfunction.describing:describe",
        ),
    },
    checks={
        "call": Fuzz(
            f"{_HERE}.calling:check",
            "the function returns or rejects its input on purpose",
            max_size_bytes=ROOM_BYTES,  # for sample files; mutations follow the largest seed
            max_resized_bytes=ROOM_BYTES,
            growth_share=0.1,
            fields=f"{_HERE}.calling:fields",
            prepare=f"{_HERE}.calling:probe",
        ),
        "typed": Programs(
            _CALLS,
            "the function returns or rejects on purpose any arguments that fit its tests or hints",
            former=Property(
                f"{_HERE}.old_inputs.typed:strategy", f"{_HERE}.old_inputs.typed:check", ""
            ),
        ),
        METHODS: Programs(
            _CALLS,
            "each call in a sequence of method calls on one object returns or rejects on purpose",
            former=Machine(f"{_HERE}.old_inputs.sequences:machine", "", steps=16),
        ),
        WHOLE: Programs(
            _CALLS,
            "the public API returns or rejects on purpose, and keeps the properties of its tests",
            timeout_s=2.0,
        ),
    },
)
