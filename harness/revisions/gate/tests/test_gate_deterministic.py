"""A gate's verdict depends on stable branch numbers and on repeatable failures."""

from __future__ import annotations

import pytest

from fuzzfarm.harness.workers.instrumentation import patch_cache
from fuzzfarm.targets.toolkit import cpu_time, growth, resource

MANY = "def f(x):\n" + "".join(f"    if x == {n} or x > {n}: x += {n}\n" for n in range(100))


@pytest.mark.integration
@pytest.mark.parametrize(
    "hooks", [patch_cache.CALLS, patch_cache.COUNTS, patch_cache.Hooks(True, False)]
)
def test_branches_are_numbered_in_the_order_of_the_code(hooks: patch_cache.Hooks) -> None:
    """A function compiled twice is patched to the same bytes, whatever its objects' addresses."""
    pytest.importorskip("atheris")
    kept: list[object] = []
    made = set()
    for size in (1, 3000, 77):
        kept.append([object() for _ in range(size)])  # this changes the free addresses
        made.add(patch_cache._new_patch(compile(MANY, "many.py", "exec").co_consts[0], hooks))
    assert len(made) == 1


def test_timing_does_not_affect_a_deterministic_run(monkeypatch: pytest.MonkeyPatch) -> None:
    """Timed code still runs, but its duration is ignored."""
    monkeypatch.setattr(resource, "deterministic", True)
    runs: list[bytes] = []
    assert not cpu_time.exceeds(runs.append, b"x", -1.0)
    growth.require_linear("linear", runs.append, b"abc" * 9)
    assert runs == [b"x"]
