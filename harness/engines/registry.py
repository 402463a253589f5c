"""The table of engines. Each is imported only when a job needs it."""

from __future__ import annotations

import functools
from typing import TYPE_CHECKING, Final

from fuzzfarm.harness.engines import reproducers
from fuzzfarm.harness.engines.interface import Engine
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.references import load

if TYPE_CHECKING:
    from fuzzfarm.targets.discovery.selection import Selected
    from fuzzfarm.targets.toolkit.kinds import Check

ENGINES: Final = {
    "atheris": "fuzzfarm.harness.engines.atheris.engine:ENGINE",
    "choices": "fuzzfarm.harness.engines.choices.engine:ENGINE",
    "go": "fuzzfarm.harness.engines.go.engine:ENGINE",
    "libfuzzer": "fuzzfarm.harness.engines.libfuzzer.engine:ENGINE",
    "programs": "fuzzfarm.harness.engines.programs.engine:ENGINE",
    "pytest": "fuzzfarm.harness.engines.choices.engine:PYTEST",
    "scenarios": "fuzzfarm.harness.engines.scenarios.engine:ENGINE",
    "schedules": "fuzzfarm.harness.engines.schedules.engine:ENGINE",
    "strategy": "fuzzfarm.harness.engines.choices.engine:STRATEGY",
    "wire": "fuzzfarm.harness.engines.wire.engine:ENGINE",
}


@functools.cache
def engine_named(name: str) -> Engine:
    """Return the engine with this name, or the one that a `module:object` reference names."""
    if name not in ENGINES and ":" not in name:
        raise FarmError(f"there is no engine {name!r}: use one of {', '.join(ENGINES)}")
    engine = load(ENGINES.get(name, name), f"engine {name}")
    if not isinstance(engine, Engine):
        raise FarmError(f"engine {name} must be an Engine, but is a {type(engine).__name__}")
    return engine


def engine_of(check: Check) -> Engine:
    """Return the usual engine of a check, which also replays and minimizes its inputs."""
    return engine_named(check.engine)


def reproducer_of(failing: reproducers.Failing) -> reproducers.Reproducer:
    """Return a failing input in the user's terms.

    Each engine recognizes its own failures, because a stored crash must read the same on a machine
    that cannot load its target.
    """
    for engine in map(engine_named, ENGINES):
        if engine.reproducer and (found := engine.reproducer(failing)):
            return found
    return reproducers.of_bytes(failing)


def name_for(asked: str | None, check: Check) -> str:
    """Return the engine for `--engine`. The engine that a check once had stands for its own."""
    former = getattr(check, "former", None)
    return check.engine if asked in (None, former and former.engine) else asked or ""


def require_usable(name: str, selected: Selected) -> None:
    """Raise FarmError unless the engine with this name can fuzz the selected check."""
    asked, usual = engine_named(name_for(name, selected.check)), engine_of(selected.check)
    if asked is usual:
        return
    if usual.inputs.name in ("choices", "programs"):
        takes = "Hypothesis test cases" if usual.inputs.is_choices else "programs"
        reason = f"the check takes {takes}, not bytes"
    else:
        unsupported = "the engine does not support this kind of check"
        reason = asked.rejects(selected) if asked.rejects else unsupported
    if reason:
        raise FarmError(
            f"--engine {name} cannot fuzz {selected.name}: {reason}; "
            f"omit --engine to use the {usual.name} engine"
        )
