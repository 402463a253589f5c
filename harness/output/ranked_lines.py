"""Lists the groups of built-in targets one to a line, below a heading for each tier of harm."""

from __future__ import annotations

import collections
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.cause_groups.severity import Harm
from fuzzfarm.harness.events.events import CrashesGrouped
from fuzzfarm.harness.events.finding import Finding
from fuzzfarm.harness.output import fitting

HEADINGS: Final[dict[str, str]] = {
    Harm.SECURITY: "possible security bugs",
    Harm.VALID: "on valid input",
    Harm.EXTREME: "on huge or deep input, or with a high cost",
    Harm.MALFORMED: "only on malformed input",
}
_COUNTED_AS: Final[dict[str, str]] = {
    **HEADINGS,
    Harm.SECURITY: "about security",
    Harm.EXTREME: "on extreme input",
    Harm.LENIENCY: "of leniency",
}


def line(group: CrashesGrouped, finding: Finding, age: str, width: int) -> str:
    """Return the one line of a group whose first crash has this finding and this age."""
    others = len(group.crashes) - 1
    more = f" (+{others})" if others else ""
    if group.harm == Harm.LENIENCY:
        name = finding.package.partition(" ")[0] or finding.function or finding.fuzzed
        text = f"{age}{more}: {name} tolerates malformed input"
    else:
        text = f"{age}{more}: {finding.headline or finding.title}"
    return fitting.cut(f"{finding.crash}  {text}", width)


def headings(groups: Sequence[CrashesGrouped]) -> Iterator[list[str]]:
    """Yield the lines above each group: a heading where a tier begins, if there are several."""
    has_tiers = len({group.harm for group in groups if group.harm}) > 1
    previous = groups[0].harm if groups else ""
    for group in groups:
        begins = has_tiers and group.harm != previous and group.harm in HEADINGS
        yield [f"{HEADINGS[group.harm]}:"] if begins else []
        previous = group.harm


def by_tier(groups: Sequence[CrashesGrouped]) -> str:
    """Count some groups by their tiers, as in ` (2 on valid input)`, if they have tiers."""
    counts = collections.Counter(group.harm for group in groups if group.harm in _COUNTED_AS)
    parts = ", ".join(f"{count:,} {_COUNTED_AS[harm]}" for harm, count in counts.items())
    return f" ({parts})" if parts else ""
