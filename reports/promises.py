"""Puts what a run has learned about a subject's promises into words, for all report formats."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.events.events import ContractChecked
from fuzzfarm.targets.toolkit.features import Holding, held, joined

EXPLANATION: Final = (
    "A run also tries the optional promises. They fail no run until they are saved in "
    "pyproject.toml."
)


def rows(subject: ContractChecked) -> Iterator[tuple[str, str, str]]:
    """Yield a label, the promises or the signature that it applies to, and a remark or ""."""
    has_changed = subject.former_shape not in ("", subject.shape)
    yield "Signature", subject.shape, f"it was {subject.former_shape}" if has_changed else ""
    if kept := [*subject.provides, *joined(held(subject.features))]:
        yield "Keeps", ", ".join(kept), ""
    for name in subject.lost:
        yield "Has lost", name, f'if that is intended, declare lacks = ["{name}"]'
    alike: dict[tuple[str, str], list[str]] = {}
    for result in subject.features:
        if result["verdict"] != Holding.HOLDS:
            label = "Does not keep" if result["verdict"] == Holding.DIFFERS else "Undecided"
            if result.get("may_be_security_bug"):
                label = "Possible security bug"
            alike.setdefault((label, result["detail"]), []).append(result["declaration"])
    for (label, detail), declarations in alike.items():
        yield label, ", ".join(joined(declarations)), detail
    if subject.saved:
        yield "Saved", ", ".join(subject.saved), f"in {subject.saved_in}"
