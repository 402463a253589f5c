"""Decides from a file's name and its `//go:build` line whether Go compiles it on this machine."""

from __future__ import annotations

import os
import re
import sys
from typing import Final

_SYSTEMS: Final = (
    "aix|android|darwin|dragonfly|freebsd|illumos|ios|js|linux|netbsd|openbsd|plan9|solaris|wasip1"
    "|windows|zos"
)
_PROCESSORS: Final = (
    "386|amd64|arm|arm64|loong64|mips(?:64)?(?:le)?|ppc64(?:le)?|riscv64|s390x|wasm"
)
_SUFFIX: Final = re.compile(rf"(?:_({_SYSTEMS}))?(?:_({_PROCESSORS}))?_test\.go$")
_LINE: Final = re.compile(r"^//go:build (.+)", re.MULTILINE)
_PROCESSOR_NAMES: Final = {"x86_64": "amd64", "aarch64": "arm64", "i686": "386"}


def is_built(name: str, text: str) -> bool:
    """Return whether a test file is part of the build, with the tags in `GOFLAGS`.

    >>> is_built("a_plan9_test.go", ""), is_built("a_test.go", "//go:build go1.18 && !(a || b)")
    (False, True)
    """
    tags, suffix = _tags(), _SUFFIX.search(name)
    if suffix and not tags.issuperset(filter(None, suffix.groups())):
        return False
    line = _LINE.search(text.partition("\npackage ")[0])
    return line is None or _holds(line[1], tags)


def _tags() -> set[str]:
    machine = os.uname().machine
    given = re.findall(r"-tags=(\S*)", os.environ.get("GOFLAGS", ""))[-1:]
    experiments = [f"goexperiment.{it}" for it in os.environ.get("GOEXPERIMENT", "").split(",")]
    own = (sys.platform, _PROCESSOR_NAMES.get(machine, machine), "unix", "gc", "cgo")
    return {*own, *experiments, *"".join(given).split(",")}


def _holds(expression: str, tags: set[str]) -> bool:
    """Evaluate a constraint by reducing it to 0 or 1. A malformed one is left to the compiler."""
    text = re.sub(
        r"[\w.]+", lambda it: str(int(it[0] in tags or it[0].startswith("go1."))), expression
    )
    text, before = "".join(text.split()), ""
    rules = (
        (r"\(([01])\)", r"\1"),
        ("!0", "1"),
        ("!1", "0"),
        (r"(?<!!)1&&1", "1"),
        (r"(?<!!)[01]&&0|(?<!!)0&&1", "0"),
        (r"(?<![!&])0\|\|0(?!&)", "0"),
        (r"(?<![!&])[01]\|\|1(?!&)|(?<![!&])1\|\|0(?!&)", "1"),
    )
    while text != before:
        before = text
        for pattern, result in rules:
            text = re.sub(pattern, result, text)
    return text != "0"
