"""The comparison of two versions of the user's loader or runtime. An input is a module."""

from __future__ import annotations

import contextlib
import functools
import itertools
import random
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit.comparing import Comparison, Step
from fuzzfarm.targets.toolkit import drawing, features
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.token_mutations import Words
from fuzzfarm.targets.wasm.checks import runtime_limits
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.explaining import shrinking
from fuzzfarm.targets.wasm.inputs import examples, grammar, hostile, leb128, proposals
from fuzzfarm.targets.wasm.inputs.flawed import flaws
from fuzzfarm.targets.wasm.inputs.planted import planted
from fuzzfarm.targets.wasm.interface import ALL, MVP, ModuleLoader
from fuzzfarm.targets.wasm.reference.validator import Checked
from fuzzfarm.targets.wasm.subjects.runtime import OwnRuntime

MOST_BYTES: Final = 1500
_HEADER_BYTES: Final = 8


def _examples(loader: ModuleLoader) -> Iterator[bytes]:
    if not isinstance(loader, OwnRuntime):
        yield from (data for data in examples.examples() if len(data) <= MOST_BYTES)


def _of_stored(loader: ModuleLoader, data: bytes) -> bytes | None:
    return None if isinstance(loader, OwnRuntime) or len(data) > MOST_BYTES else data


def _draw(loader: ModuleLoader, rng: random.Random) -> bytes:
    draw = drawing.from_random(rng)
    if isinstance(loader, OwnRuntime):  # the search tests its time limit, as a hang ends this
        return hostile.build_single(draw, may_be_slow=False)
    return proposals.build(draw) if draw.chance(0.3) else grammar.GRAMMAR.build(draw)


def _mutate(loader: ModuleLoader, data: bytes, words: Words, rng: random.Random) -> bytes | None:
    if isinstance(loader, OwnRuntime):
        return None
    numbers = [int(number) for number in words.numbers if 0 <= number < 2**64]
    if numbers and len(data) > _HEADER_BYTES and rng.random() < 0.3:
        # The numbers of a loader are its opcodes, flags and limits.
        number = rng.choice(numbers)
        at = rng.randrange(_HEADER_BYTES, len(data))
        encoded = bytes([number]) if number < 256 else leb128.unsigned(number)
        return data[:at] + encoded + data[at + 1 :]
    chosen = grammar.LOADED if rng.random() < 0.6 else grammar.GRAMMAR
    return chosen.mutate(data, MOST_BYTES, rng)


def _send(loader: ModuleLoader, data: bytes) -> list[Step] | None:
    if not isinstance(loader, OwnRuntime):
        loader.accepts(data)
        return None
    # Which error ends a module may depend on the machine's speed.
    runs = (runtime_limits.run_of(probe, loader) for probe in runtime_limits.probes(data))
    return [
        Step(f"succeeds({module!r})", Ending.RESULT, loader.succeeds(module, milliseconds))
        for module, milliseconds, _ in runs
    ]


def _claims(loader: ModuleLoader, data: bytes) -> Iterator[Claim]:
    """Yield the claims of the specification, which leaves a loader no dialect."""

    def claim(*declarations: tuple[str, object]) -> Claim:
        return Claim("load", data, tuple(itertools.starmap(features.declaration, declarations)))

    if isinstance(loader, OwnRuntime):
        yield Claim("limits", data)
        return
    yield claim()
    for case in planted().get(data, ()):
        yield claim(("exposes" if case.values else "distinguishes", [case.word]))
    checked = verdict(data)
    if isinstance(checked, Checked):
        yield claim(("accepts", [MVP, *sorted(checked.features)]))
    elif data in flaws():
        yield claim(("rejects", [flaws()[data]]))
    elif checked is not None and _enforces(loader, checked):
        yield claim(("validates", ALL))


def _enforces(loader: ModuleLoader, rule: str) -> bool:
    """Return whether a loader rejects all examples that break a rule.

    Otherwise the base may have rejected a module only for a part that it did not know yet.
    """
    breaking = _examples_by_rule().get(rule, [])
    with contextlib.suppress(Exception):  # the examples show this crash themselves
        return bool(breaking) and not any(loader.accepts(data) for data in breaking)
    return False


@functools.cache
def _examples_by_rule() -> dict[str, list[bytes]]:
    found: dict[str, list[bytes]] = {}
    for data in flaws():
        found.setdefault(str(verdict(data)), []).append(data)
    return found


def _is_well_formed(data: bytes) -> bool:
    return isinstance(verdict(data), Checked)


def _smaller(data: bytes) -> Iterator[bytes]:
    """Yield smaller modules that are valid, or that break the same rule."""
    if data in planted() or data in flaws():  # the checks know these by their bytes
        return
    before = verdict(data)
    for candidate in shrinking.edited(data):
        found = verdict(candidate)
        are_valid = isinstance(before, Checked) and isinstance(found, Checked)
        if are_valid or found == before:
            yield candidate


def _smaller_claims(claim: Claim) -> Iterator[Claim]:
    return (claim._replace(data=data) for data in _smaller(claim.data))


COMPARISON: Final = Comparison(
    examples=_examples,
    draw=_draw,
    mutate=_mutate,
    of_stored=_of_stored,
    send=_send,
    claims=_claims,
    smaller_claims=_smaller_claims,
    smaller=_smaller,
    is_well_formed=_is_well_formed,
    cost=4,
)
