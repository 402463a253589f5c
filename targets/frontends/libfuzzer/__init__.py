"""Your own libFuzzer binaries, in C, C++ or Rust: `fuzz run build/fuzz_parse`."""

from fuzzfarm.targets.frontends.libfuzzer.kind import Binary
from fuzzfarm.targets.toolkit.kinds import Subject, Target
from fuzzfarm.targets.toolkit.permissions import HARNESS

TARGET = Target(
    subjects={
        "file": Subject(
            adapter="fuzzfarm.targets.frontends.libfuzzer.elf:read",
            summary="an executable that was linked with libFuzzer",
            argument="PATH",
            describe="fuzzfarm.targets.frontends.libfuzzer.describing:describe",
        ),
        "cargo": Subject(
            adapter="fuzzfarm.targets.frontends.libfuzzer.elf:read",
            summary="a target of a cargo-fuzz folder, which fuzzfarm builds",
            argument="FOLDER?bin=NAME",
            describe="fuzzfarm.targets.frontends.libfuzzer.cargo_naming:describe",
        ),
    },
    checks={"fuzz": Binary("the fuzz target neither crashes, hangs nor leaks")},
    # Many harnesses write each input to a fixed file in /tmp.
    permissions=HARNESS,
)
