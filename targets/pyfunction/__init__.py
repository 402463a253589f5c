"""Any Python function, by its name: `fuzz run mylib.dates:parse`."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Property, Subject, Target

TARGET = Target(
    subjects={
        "name": Subject(
            adapter="fuzzfarm.targets.pyfunction.calling:prepare",
            summary="a function, method or class, named as MODULE:FUNCTION or FILE.py:FUNCTION",
            argument="MODULE:FUNCTION",
            describe="fuzzfarm.targets.pyfunction.describing:describe",
        ),
    },
    checks={
        "call": Fuzz(
            "fuzzfarm.targets.pyfunction.calling:check",
            "the function returns or rejects its input on purpose",
        ),
        "typed": Property(
            "fuzzfarm.targets.pyfunction.calling:strategy",
            "fuzzfarm.targets.pyfunction.calling:check_typed",
            "the function returns or rejects on purpose any arguments that fit its type hints",
        ),
    },
)
