"""Finds crashes of a built-in target that break one rule, or need the same unusual input."""

from __future__ import annotations

import collections
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.cause_groups.clues import Basis, Clue, Trait, ids, sharing
from fuzzfarm.harness.crashes.cause_groups.locations import site_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.rules import Severity

_CONVERSIONS: Final = ("ValueError", "UnicodeDecodeError", "decimal.InvalidOperation")
"""The errors with which `int`, `float` and the like fail on text that nobody has checked."""


def has_fields(crash: Crash) -> bool:
    """Return whether a crash is a violation whose fields make its wording needless."""
    demonstration = crash.example.failure.demonstration
    if demonstration is None or not demonstration.rule:
        return False
    if crash.kind == "oracle" and site_of(crash) is not None:
        return False  # it only rewords an accidental exception, which its line identifies
    return bool(demonstration.function) or demonstration.severity is Severity.LENIENCY


def demonstrated_traits(crash: Crash) -> Iterator[Trait]:
    """Yield the fact that a crash's demonstration gives, if there is one."""
    failure = crash.example.failure
    demonstration = failure.demonstration
    if demonstration is None:
        return
    needs = " and ".join(demonstration.needs)
    is_costly = crash.kind in ("hang", "memory") or demonstration.severity is Severity.RESOURCES
    if demonstration.severity is Severity.LENIENCY:
        yield Trait(Basis.LENIENCY, (), "only show that malformed input is tolerated")
    elif needs and is_costly:
        # A loop without an end is a hang for one check, and a high cost for another.
        yield Trait(Basis.NEEDS, ("cost", needs), f"use too much time or memory, and need {needs}")
    elif has_fields(crash):
        fact = f"break the promise `{demonstration.rule}`"
        if needs:
            fact += f", and need {needs}"
        yield Trait(Basis.BROKEN_RULE, (demonstration.rule, needs), fact)
    elif failure.type in _CONVERSIONS and demonstration.input_class is InputClass.MALFORMED:
        yield Trait(Basis.CONVERSION, (), "convert malformed input without a guard")
    elif needs and crash.kind != "oracle":
        verb = "end with" if failure.server and crash.kind == "death" else "raise"
        yield Trait(Basis.NEEDS, (failure.type, needs), f"{verb} {failure.type}, and need {needs}")


def same_demonstration(crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues from the demonstrations of one subject's crashes."""
    for trait, members in sharing(crashes, demonstrated_traits):
        yield Clue(ids(members), trait.fact, trait.basis)
    yield from _same_suspect([crash for crash in crashes if has_fields(crash)])


def _same_suspect(crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield a clue for each line that is the suspect of several rules with one severity.

    The clue takes all crashes of those rules and needs, so that it never divides their group.
    """
    alike: dict[Trait, list[Crash]] = collections.defaultdict(list)
    for crash in crashes:
        alike[next(demonstrated_traits(crash))].append(crash)
    at_line: dict[tuple[object, ...], list[list[Crash]]] = collections.defaultdict(list)
    for members in alike.values():
        found = (crash.example.failure.demonstration for crash in members)
        lines = set(filter(None, map(_suspect, filter(None, found))))
        if len(lines) == 1:
            at_line[lines.pop()].append(members)
    for (_, function, code), groups in at_line.items():
        if len(groups) > 1:
            names = ids(crash for members in groups for crash in members)
            yield Clue(names, f"need the line `{code}` of {function}", Basis.SUSPECT)


def _suspect(demonstration: Demonstration) -> tuple[object, ...] | None:
    line = demonstration.suspect
    if line is None:
        return None
    return demonstration.severity, f"{line.module}.{line.function}", line.code
