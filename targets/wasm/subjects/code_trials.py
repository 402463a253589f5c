"""The features that a run tries on the user's loader, and the valid inputs of the gate."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials
from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.interface import ALL, MVP, PROPOSALS, SECTIONS, ModuleLoader
from fuzzfarm.targets.wasm.reference.validator import Checked


def _features(_loader: ModuleLoader) -> Iterator[Trial]:
    for depth in (ALL, SECTIONS):
        yield Trial("validates", depth, ("load",))
    for part in (MVP, *PROPOSALS):
        yield Trial("accepts", [part], ("load",), cost=1 if part == MVP else 4)


def _valid_inputs(loader: ModuleLoader, inputs: Iterable[bytes]) -> Iterator[bytes]:
    declared = loader.declared
    for data in inputs:
        checked = verdict(data)
        if not isinstance(checked, Checked) or 0 < declared.max_bytes < len(data):
            continue
        if not declared.accepts or checked.features <= set(declared.accepts):
            yield data


def _send(loader: ModuleLoader, data: bytes) -> None:
    loader.verdicts(data)


TRIALS: Final = Trials(_features, _valid_inputs, _send)
