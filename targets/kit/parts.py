"""Finds the parts with which a target tests the user's code: in its kit, or else in its modules."""

from __future__ import annotations

import importlib
from collections.abc import Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.kit.comparing import Comparison
from fuzzfarm.targets.kit.trials import Trials
from fuzzfarm.targets.toolkit.kinds import Subject
from fuzzfarm.targets.toolkit.references import load


class Terms(NamedTuple):
    """The words that an entry of the settings may use for one target."""

    features: Any
    """The dataclass of the features."""
    traits: tuple[str, ...]
    operations: Sequence[str]
    """The keys of the table `methods`."""
    thresholds: dict[str, str]
    """The keys of numbers, each with the check that it switches on."""


def terms_of(subject: Subject) -> Terms:
    """Return the terms of the target to which a subject belongs."""
    if subject.kit is not None:
        kit = load(subject.kit)
        return Terms(kit.features, kit.traits, kit.operations, {})
    interface = importlib.import_module(f"{_package(subject)}.interface")
    return Terms(
        interface.Features,
        (*interface.Trait, *getattr(interface, "OPERATION_TRAITS", ())),
        getattr(interface, "OPERATIONS", ()),
        getattr(interface, "THRESHOLDS", {}),
    )


def trials_of(subject: Subject) -> Trials:
    """Return the trials of the features that the user has not declared."""
    usual = f"{_package(subject)}.subjects.code_trials:TRIALS"
    trials: Trials = load(f"{subject.kit}.trials" if subject.kit else usual)
    return trials


def comparison_of(subject: Subject) -> Comparison:
    """Return the way in which two versions of the user's code are compared."""
    usual = f"{_package(subject)}.subjects.comparison:COMPARISON"
    comparison: Comparison = load(f"{subject.kit}.comparison" if subject.kit else usual)
    return comparison


def _package(subject: Subject) -> str:
    return f"fuzzfarm.targets.{subject.of_target}"
