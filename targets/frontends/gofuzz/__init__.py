"""The Fuzz functions of your Go packages, unchanged: `fuzz run ./parser/`."""

from fuzzfarm.targets.toolkit.kinds import GoFuzz, Subject, Target
from fuzzfarm.targets.toolkit.permissions import Exemption

TARGET = Target(
    permissions=Exemption(
        code="Go fuzz tests", reason="You wrote them for fuzzing, and they run unchanged."
    ),
    subjects={
        "package": Subject(
            adapter="builtins:dict",
            summary="a Fuzz function in a Go package",
            argument="FOLDER?func=NAME",
            describe="fuzzfarm.targets.frontends.gofuzz.describing:describe",
        ),
    },
    checks={"fuzz": GoFuzz("the function does not panic, fail, hang or exit")},
)
