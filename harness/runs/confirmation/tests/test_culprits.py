"""The search for the smallest code that has to run without instrumentation."""

from __future__ import annotations

import json

import pytest

from fuzzfarm.harness.runs.confirmation.culprit_search import (
    MAX_EXPERIMENTS,
    CodeTree,
    CulpritSearch,
)


def listing(modules: int, functions: int) -> str:
    """Return a listing in which each function has one inner function."""
    lines = []
    for module in (f"m{number}" for number in range(modules)):
        parents = {module: ""}
        for function in (f"{module}:{module}f{number}" for number in range(functions)):
            parents |= {function: module, f"{function}.<locals>.inner": function}
        lines.append(json.dumps({"module": module, "file": f"/{module}.py", "parents": parents}))
    return "\n".join(lines)


def search(needed: set[str], evidence: str = "") -> tuple[set[str], int]:
    """Return the result for a failure that needs these exclusions, and the experiments it took."""

    def helps(names: tuple[str, ...]) -> bool:
        wholes = tuple(f"{name}{separator}" for name in names for separator in ":.")
        return all(one in names or one.startswith(wholes) for one in needed)

    found = CulpritSearch(CodeTree.read(listing(40, 30), evidence))
    steps, count = found.steps(), 0
    with pytest.raises(StopIteration):  # noqa: PT012 - the loop ends in no other way
        names = next(steps)
        while True:
            assert helps(found.names), "a run may end at any moment, and report these"
            count += 1
            names = steps.send(helps(names))
    assert helps(found.names)
    return set(found.names), count


@pytest.mark.parametrize(
    "needed",
    [
        {"m0:m0f0"},
        {"m39:m39f29"},
        {"m7"},
        {"m7:m7f3.<locals>.inner"},
        {"m3:m3f1", "m3:m3f20"},
        {"m3:m3f9", "m21"},
    ],
)
def test_exactly_the_needed_code_is_found(needed: set[str]) -> None:
    assert search(needed)[0] == needed


def test_code_that_the_traceback_mentions_is_tried_first() -> None:
    needed = {"m39:m39f29"}
    assert search(needed, "    marshal.dumps(m39f29.__code__)") == (needed, 3)
    assert search(needed)[1] > 10


def test_many_functions_of_one_module_become_the_module() -> None:
    assert search({f"m0:m0f{number}" for number in range(12)})[0] == {"m0"}


def test_the_number_of_experiments_is_bounded() -> None:
    _, count = search({f"m{number}:m{number}f29" for number in range(0, 40, 2)})
    assert count <= MAX_EXPERIMENTS + 2
