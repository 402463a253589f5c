"""Shrinks a failing sequence on the running server, without making it rely on the server's data."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.api import slots, steps
from fuzzfarm.targets.frontends.api.planning.building import Steps
from fuzzfarm.targets.frontends.api.planning.mutations import with_literal
from fuzzfarm.targets.frontends.api.planning.runs import Order, Run, Task

MOST_TRIALS: Final = 40


def shrink(failing: Run, *, most_trials: int = MOST_TRIALS) -> Task:
    """Remove requests and values, and end with the smallest sequence that fails in the same way."""
    best = failing.steps[: len(failing.history) + 1]
    # The server keeps what the writes have stored, so a read without values now fails without them.
    keeps_writes = best[-1].is_read and not best[-1].path and not best[-1].query
    tried: set[bytes] = set()
    while most_trials:
        untried = (it for it in _smaller(best, keeps_writes) if steps.write(it) not in tried)
        if (candidate := next(untried, None)) is None:
            break
        tried.add(steps.write(candidate))
        most_trials -= 1
        run = yield Order(candidate, is_trial=True)
        if run.failure == failing.failure:
            best = candidate[: len(run.history) + 1]
    yield Order(best, is_shrunk=True)


def _smaller(sequence: Steps, keeps_writes: bool) -> Iterator[Steps]:
    sources = {steps.source_of(link)[0] for it in sequence for link in it.links.values()}
    spare = [it for it in sequence[:-1] if it.name not in sources]
    spare = [it for it in spare if it.is_read or not keeps_writes]
    for removed in (spare, *([it] for it in reversed(spare))) if spare else ():
        yield [it for it in sequence if it not in removed]
    for index in reversed(range(len(sequence) - 1 if keeps_writes else 0, len(sequence))):
        step = sequence[index]
        usual = {k: it for k, it in step.headers.items() if k.lower() == "content-type"}
        for plain in (dataclasses.replace(step, headers=usual), dataclasses.replace(step, user="")):
            if plain != step:
                yield [*sequence[:index], plain, *sequence[index + 1 :]]
        for slot, value in slots.values_of(step).items():
            for simpler in _simpler(slot, value, is_linked=slot in step.links):
                yield with_literal(sequence, index, slot, simpler)


def _simpler(slot: str, value: Any, *, is_linked: bool) -> Iterator[Any]:
    if slot != "body." and not slot.startswith("path."):
        yield slots.ABSENT
    if type(value) is str and len(value) > 24 and not is_linked:
        yield from (value[: len(value) // 2], value[len(value) // 2 :])
