"""The list of crashes in the body of a group's issue, with the last known result of each.

A state directory may know only some of the crashes. Each therefore has one line with a marker, and
a machine rewrites only the lines about which it has later data.
"""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Mapping, Sequence
from typing import Final

from packaging.version import Version

from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.harness.crashes.lifecycle import version_key
from fuzzfarm.triage.github import markers
from fuzzfarm.triage.github.markdown import code
from fuzzfarm.triage.github.markers import ReplayMarker
from fuzzfarm.triage.text import safe

HEADING: Final = "### Crashes with the same probable cause"
MAX_MEMBERS: Final = 150
"""The most crashes in one issue. A larger group continues in another issue."""
MAX_TITLED: Final = 40
"""The number of crashes that are listed with their titles."""
MAX_TITLE: Final = 100
MAX_VERSION: Final = 40
LINE_CHARS: Final = 200
"""The characters that are reserved for a line without a title, whatever its result will be."""
RESULT_CHARS: Final = 70
"""The characters that a result can add to a line."""
MAX_CHARS: Final = 65_000
"""The size up to which a body may grow. GitHub accepts 65,536 characters."""


@dataclasses.dataclass(frozen=True, slots=True)
class RosterUpdate:
    """A body after an update, with the crashes that were added and those that fail again."""

    body: str
    added: tuple[Crash, ...]
    returned: tuple[Crash, ...]


@functools.lru_cache(1024)  # called for each pair of crash and issue, and bodies are long
def read(body: str) -> Mapping[str, ReplayMarker | None]:
    """Return the listed crash IDs. The result is None for a crash without a conclusive replay."""
    return dict(filter(None, map(markers.read_member, body.split("\n"))))


def section(crashes: Sequence[Crash]) -> str:
    """Return the list for a new issue."""
    return updated("", crashes, close_after=1).body.strip()


def reserved(body: str) -> int:
    """Return the number of characters by which the results can lengthen the listed lines."""
    return RESULT_CHARS * len(read(body))


def room(body: str) -> int:
    """Return the number of crashes that can be added to a body."""
    listed = max(len(read(body)), 1)  # an issue for a single crash gets a line for that one, too
    free = MAX_CHARS - len(body) - reserved(body) - 2 * LINE_CHARS
    titled = min(max(MAX_TITLED - listed, 0), free // (LINE_CHARS + MAX_TITLE))
    return max(0, min(MAX_MEMBERS - listed, (free - titled * MAX_TITLE) // LINE_CHARS))


def updated(body: str, crashes: Sequence[Crash], close_after: int) -> RosterUpdate:
    """Add the crashes that a body does not list, and record later results of those that it does."""
    by_name = {name: crash for crash in crashes for name in crash.aliases}
    by_name |= {crash.id: crash for crash in crashes}
    lines, returned, end = body.split("\n"), {}, None
    for at, line in enumerate(lines):
        if (member := markers.read_member(line)) is None:
            continue
        (name, before), end = member, at + 1
        crash = by_name.get(name)
        if crash is not None and (after := _later(before, crash, close_after)) != before:
            lines[at] = _line(name, after, crash, list(read(body)).index(name))
            if before is not None and before.is_fixed:
                returned[crash.id] = crash
    listed = read(body)
    added = tuple(it for it in crashes if listed.keys().isdisjoint((it.id, *it.aliases)))
    new = [
        _line(crash.id, _later(None, crash, close_after), crash, at)
        for at, crash in enumerate(added, len(listed))
    ]
    if end is not None:
        lines[end:end] = new
    elif new:
        lines = [body.rstrip(), "", HEADING, "", *new, ""]
    return RosterUpdate("\n".join(lines), added, tuple(returned.values()))


def order(result: ReplayMarker | Trial) -> tuple[Version, float]:
    """Return the sort key by which the newest version, and then the latest replay, comes last."""
    return version_key(result.version), result.time_s


def passed(crash: Crash, close_after: int) -> Trial | None:
    """Return the verification that shows the fix, or None if it has too few replays."""
    if crash.state != "fixed" or crash.gap:
        return None
    last = max((one for one in crash.trials.values() if not one.failed), key=order)
    return last if last.tries >= close_after else None


def failed(crash: Crash) -> Trial | None:
    """Return the failing verification of the newest version, or None if there is none."""
    return max((one for one in crash.trials.values() if one.failed), key=order, default=None)


def _later(recorded: ReplayMarker | None, crash: Crash, close_after: int) -> ReplayMarker | None:
    """Return the local result of a crash if it is worth recording, or else the recorded one.

    The newest failing version is recorded, so that an outdated fix cannot count as one.
    """
    is_failing = crash.is_failing
    trial = failed(crash) if is_failing else passed(crash, close_after)
    if trial is None:
        return recorded
    version = safe(trial.version or "")[:MAX_VERSION]
    result = ReplayMarker(not is_failing, version, round(trial.time_s, 3))
    if recorded is None:
        return result
    is_news = result.is_fixed != recorded.is_fixed or (is_failing and version != recorded.version)
    return result if is_news and order(result) > order(recorded) else recorded


def _line(name: str, result: ReplayMarker | None, crash: Crash, position: int) -> str:
    words = [f"- `{name}`"]
    if position < MAX_TITLED:
        is_cut = len(crash.title) > MAX_TITLE
        words.append(code(crash.title[: MAX_TITLE - 1] + "…" if is_cut else crash.title))
    if result is not None and result.is_fixed:
        words.append(f"(fixed in {code(result.version)})" if result.version else "(fixed)")
    return " ".join([*words, markers.member(name, result)])
