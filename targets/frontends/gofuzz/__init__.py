"""The Fuzz functions of your Go packages, unchanged: `fuzz run ./parser/`."""

from fuzzfarm.targets.toolkit.kinds import GoFuzz, Subject, Target

TARGET = Target(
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
