"""Finds out, on a node, which requirements it meets and which versions of packages it has."""

from __future__ import annotations

import json
import pathlib
import sys
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.planning.project_python.interpreter import PROBE_LIMIT_S, probe
from fuzzfarm.harness.planning.project_python.switch import variables_for
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.processes import python_children

Question = Mapping[str, Sequence[str]]
"""The `requirements` to check, and the `packages` whose versions are wanted."""
_PROGRAM: Final = f"""\
from fuzzfarm.targets.support import farm_packages
farm_packages.prefer_own_libraries()
from {__name__} import main
main()
"""


def answer(question: Question) -> dict[str, Any]:
    """Return the `unmet` requirements and the `versions` of the packages for this interpreter."""
    return {
        "unmet": [text for text in question["requirements"] if not requirements.is_met(text)],
        "versions": {name: requirements.installed(name) or "" for name in question["packages"]},
    }


def answer_in(python: str | None, question: Question, cwd: pathlib.Path) -> dict[str, Any]:
    """Answer as the supervisor of a run would in an interpreter. Raise FarmError if it fails."""
    found = None if python is None else probe(python)
    if found is None or found.is_current:
        return answer(question)
    done = python_children.run(
        [found.executable, "-P", "-c", _PROGRAM],
        PROBE_LIMIT_S,
        json.dumps(question).encode(),
        env=variables_for(found),
        cwd=cwd,
    )
    if done.returncode != 0:
        cause = done.stderr.strip().rpartition("\n")[2]
        raise MissingError(f"fuzzfarm does not start in the project's environment: {cause}")
    return dict(json.loads(done.stdout.splitlines()[-1]))


def main() -> None:
    """Answer the question on stdin, in the last line of stdout."""
    sys.stdout.write(f"\n{json.dumps(answer(json.load(sys.stdin)))}\n")
