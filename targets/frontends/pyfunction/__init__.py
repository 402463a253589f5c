"""Any Python function, by its name: `fuzz run mylib.dates:parse`."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Machine, Property, Subject, Target
from fuzzfarm.targets.toolkit.sizes import ROOM_BYTES

METHODS = "methods"
"""The check for sequences of calls, and the option that prepares a class for that check."""

TARGET = Target(
    subjects={
        "name": Subject(
            adapter="fuzzfarm.targets.frontends.pyfunction.calling:prepare",
            summary="a function, method or class, named as MODULE:FUNCTION or FILE.py:FUNCTION",
            argument="MODULE:FUNCTION",
            describe="fuzzfarm.targets.frontends.pyfunction.describing:describe",
        ),
    },
    checks={
        "call": Fuzz(
            "fuzzfarm.targets.frontends.pyfunction.calling:check",
            "the function returns or rejects its input on purpose",
            max_size_bytes=ROOM_BYTES,  # for sample files; mutations follow the largest seed
            max_resized_bytes=ROOM_BYTES,
            growth_share=0.1,
            fields="fuzzfarm.targets.frontends.pyfunction.calling:fields",
        ),
        "typed": Property(
            "fuzzfarm.targets.frontends.pyfunction.calling:strategy",
            "fuzzfarm.targets.frontends.pyfunction.calling:check_typed",
            "the function returns or rejects on purpose any arguments that fit its type hints",
        ),
        METHODS: Machine(
            "fuzzfarm.targets.frontends.pyfunction.sequences:machine",
            "each call in a sequence of method calls on one object returns or rejects on purpose",
            steps=16,
        ),
    },
)
