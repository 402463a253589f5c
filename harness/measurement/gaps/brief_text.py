"""Formats a brief as text. With the default limit, it has fewer than 200 lines."""

from __future__ import annotations

import collections
import textwrap
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.measurement.blockers.listing import INPUT_COLUMNS, cut, one_line, printable
from fuzzfarm.harness.measurement.gaps.brief_records import Brief, Covered, PropertyNeed
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.targets.frontends.pyfunction.programs import properties

COLUMNS: Final = 120
LONG, SHORT = 20, 5
"""The numbers of lines for the lists, apart from that of the described callables."""


def lines(brief: Brief) -> Iterator[str]:
    """Yield the lines of a brief."""
    since = f", changed since {brief.base}" if brief.base else ""
    yield f"# Properties for {brief.package}{since}"
    yield from _limited([f"Note: {printable(note)}" for note in brief.notes], SHORT)
    if not brief.covered.all_callables:
        yield "No public callable was found to reach changed code."
        return
    sections = {
        "Existing properties": _covered(brief.covered),
        "Callables that most need a property": [
            line for need in brief.callables for line in _need(need)
        ],
        "Other callables that need one": _limited(_by_owner(brief.other_callables), LONG),
        "Laws that held for most calls; check that they are promised": _limited(_laws(brief), LONG),
        "Rejections that no property triggers": _limited(_rejections(brief), LONG),
    }
    for heading, body in sections.items():
        if body:
            yield from ("", f"## {heading}", *body)


def _limited(body: Sequence[str], most: int) -> list[str]:
    if len(body) <= most:
        return list(body)
    return [*body[: most - 1], "(--json has the rest, or name one module.)"]


def _wrapped(names: Iterable[str]) -> list[str]:
    text = printable(", ".join(names))
    return textwrap.wrap(text, COLUMNS, break_long_words=False, break_on_hyphens=False)


def _by_owner(names: Sequence[str]) -> list[str]:
    """Return lines in which each module or class is named once, before its members."""
    members = collections.defaultdict[str, list[str]](list)
    for name in names:
        owner, _, member = name.rpartition(".")
        members[owner].append(member)
    return _wrapped(f"{owner}.{{{', '.join(own)}}}" for owner, own in members.items())


def _covered(covered: Covered) -> list[str]:
    if not covered.tests:
        return ["None were measured."]
    tests = []
    for test in covered.tests:
        name = test.name.partition("::")[2]
        tests.append(f"{name} ({test.problem})" if test.problem else name)
    return [
        f"{counted(len(tests), 'test')}, with {covered.branches:,} of {covered.all_branches:,} "
        "branches:",
        *_limited(_wrapped(tests), SHORT),
        f"They call {len(covered.callables):,} of {counted(covered.all_callables, 'callable')}:",
        *_limited(_by_owner(covered.callables), SHORT),
    ]


def _need(need: PropertyNeed) -> Iterator[str]:
    yield cut(f"- {need.name}({need.parameters})", INPUT_COLUMNS)
    state = "called by a property" if need.is_called else "no property"
    untested = counted(need.untested, "untested statement")
    yield printable(f"  {need.file}:{need.line}; {state}; reaches {untested}")
    if need.promise:
        yield cut(f"  {need.promise}", COLUMNS)
    if need.unvaried:
        yield cut(f"  never varied: {', '.join(need.unvaried)}", COLUMNS)
    for sample in need.samples:
        yield f"  >>> {one_line(sample)}"


def _laws(brief: Brief) -> list[str]:
    """Return a line for each law, but only one for the protocols of a class."""
    body, protocols = [], collections.defaultdict[str, list[str]](list)
    for law in brief.laws:
        if law.kind in properties.OF_DATA_MODEL:
            protocols[law.subject].append(law.kind)
        else:
            body.append(f"- {law.title} ({law.evidence})")
    return [*body, *(f"- {name}: {', '.join(kinds)}" for name, kinds in protocols.items())]


def _rejections(brief: Brief) -> list[str]:
    return [
        cut(f"- {rejection.file}:{rejection.line} {rejection.code}", COLUMNS)
        for rejection in brief.rejections
    ]
