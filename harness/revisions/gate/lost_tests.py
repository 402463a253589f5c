"""Lists the `@given` tests that a change has taken out of a file that is still fuzzed.

pytest passes without them, so they do not stop the gate. Reading the base's source is enough for
that, and much faster than collecting its tests.
"""

from __future__ import annotations

import ast
import collections
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.support import git

REASON: Final = "the change removes or renames this Hypothesis test"


def items(change: Changes, tests: Iterable[str]) -> Iterator[Item]:
    """Yield an item for each lost test. `tests` are pytest's IDs of those that the gate has."""
    collected = collections.defaultdict[str, set[str]](set)
    for test in tests:
        file, _, name = test.partition("[")[0].partition("::")
        collected[file].add(name)
    for file in sorted(collected) if change.commit else ():
        # The IDs are relative to pytest's root, which may lie below that of the repository.
        for path in (it for it in change.files if str(it).endswith(f"/{file}") and it.is_file()):
            blob = f"{change.commit}:{path.relative_to(change.root)}"
            before = _tests_in(git.output_or_empty(change.root, "show", blob).lstrip("\ufeff"))
            for name in sorted(before - _tests_in(path.read_bytes()) - collected[file]):
                yield not_tested(Owed.TEST, f"{file}::{name}", REASON)


def _tests_in(source: str | bytes) -> set[str]:
    try:
        return set(_decorated(ast.parse(source).body))
    except (SyntaxError, ValueError, RecursionError):
        return set()


def _decorated(body: Iterable[ast.stmt]) -> Iterator[str]:
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from (f"{node.name}::{name}" for name in _decorated(node.body))
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            calls = (ast.unparse(it.func) for it in node.decorator_list if isinstance(it, ast.Call))
            if node.name.startswith("test") and any(it.split(".")[-1] == "given" for it in calls):
                yield node.name
