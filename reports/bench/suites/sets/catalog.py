"""Builds the suites of each set."""

from __future__ import annotations

import pathlib
from typing import Final

from fuzzfarm.reports.bench.suites.cases import Suite
from fuzzfarm.reports.bench.suites.sets import report_bugs, tuning_bugs

BUGS: Final = {"tuning": tuning_bugs.BUGS, "report": report_bugs.BUGS}
STRUCTURES: Final = "structures"
NAMES: Final = (*BUGS, STRUCTURES)
_LIBRARIES: Final = {"cachetools": "5.5.2", "intervaltree": "3.2.1", "pyrsistent": "0.20.0"}
"""The libraries of `structures`. Hypothesis must not use them, as it does sortedcontainers."""
_FOLDER: Final = pathlib.Path(__file__).parent
_TESTS: Final = "test_suite.py"


def suites(name: str) -> list[Suite]:
    """Return the suites of a set."""
    if name != STRUCTURES:
        return [tasks(name)]
    environ = (("PYRSISTENT_NO_C_EXTENSION", "1"),)
    return [
        Suite(
            f"{library}=={version}", _TESTS, environ, source=_tests(library), needs_deep_faults=True
        )
        for library, version in _LIBRARIES.items()
    ]


def tasks(name: str, *, has_bugs: bool = True) -> Suite:
    """Return the suite of `tuning` or `report`, with its library as the project's own package."""
    modules = {path.stem: path.read_bytes() for path in sorted((_FOLDER / name).glob("*.py"))}
    for bug in BUGS[name] if has_bugs else ():
        before, after = modules[bug.module].split(bug.old.encode())
        modules[bug.module] = before + bug.new.encode() + after
    files = tuple((f"{name}/{module}.py", source) for module, source in modules.items())
    return Suite(name, _TESTS, source=_tests(name), modules=files)


def _tests(name: str) -> bytes:
    source = (_FOLDER / f"{name}_suite.py").read_bytes()
    return source.replace(f"from {__package__}.".encode(), b"from ")
