"""Hidden markers (one-line HTML comments) that identify fuzzfarm's issues and comments.

`<!-- fuzzfarm crash-… -->` marks an issue as belonging to that crash, and a `member` marker lists
one crash of a group. The other markers give the purpose of a comment or carry data. Text from a
crash cannot contain a marker: see `markdown`.
"""

from __future__ import annotations

import dataclasses
import functools
import json
import re
from typing import Any

_CRASH = r"crash-[0-9a-f]{12}"
_OWNER = re.compile(rf"<!-- fuzzfarm ({_CRASH}) -->")
_MEMBER = re.compile(
    rf'<!-- fuzzfarm member ({_CRASH})(?: (fixed|failed) (\d{{1,12}}(?:\.\d+)?) ("[^\n]*?"))? -->'
)
_DUPLICATE = re.compile(rf"<!-- fuzzfarm duplicate of #(\d+): ({_CRASH}) -->")
_SIGHTINGS = re.compile(rf"<!-- fuzzfarm sightings ({_CRASH}) -->")
_FACTS = re.compile(rf"<!-- fuzzfarm facts ({_CRASH}) (\{{.*\}}) -->")
_STEP = re.compile(rf'<!-- fuzzfarm (closed|reopened) ({_CRASH}) ("[^\n]*?") -->')
_COMMIT_DATE = re.compile(r"<!-- fuzzfarm committed (\d{1,12}) -->")
_REPLAYED = re.compile(r"<!-- fuzzfarm replayed (\d{1,12}(?:\.\d{1,20})?) -->")
_SOURCE = re.compile(r"<!-- fuzzfarm source ([+\w]{1,100}) -->")
_FILER = re.compile(r"<!-- fuzzfarm filer ([0-9a-f]{12}) -->")
_DISMISSAL = re.compile(r"\n?<!-- fuzzfarm dismissed (\d{1,12}\.\d{1,20}) -->")
_REPLACES = re.compile(r"^.*<!-- fuzzfarm replaces #(\d{1,12}) -->\s*", re.MULTILINE)

UNVERIFIED = "<!-- fuzzfarm unverified -->"
"""The marker of the comment that explains why an issue cannot be verified."""


def owner(crash: str) -> str:
    """Return the marker that identifies an issue as belonging to this crash."""
    return f"<!-- fuzzfarm {crash} -->"


@functools.lru_cache(1024)  # called for each pair of crash and issue, and bodies are long
def owners(body: str) -> frozenset[str]:
    """Return the IDs of the crashes that an issue's body is marked with."""
    return frozenset(_OWNER.findall(body))


def disowned(body: str, crash: str, number: int) -> str:
    """Return the body rewritten as a duplicate of issue `number`, without its crashes' markers."""
    marked = _OWNER.sub(lambda found: f"<!-- fuzzfarm duplicate of #{number}: {found[1]} -->", body)
    note = f"Duplicate of #{number}: two machines filed {crash} at the same moment.\n\n"
    return f"{note}{_MEMBER.sub('', marked)}"


def replacing(body: str, number: int) -> str:
    """Return the body of the locked issue `number`, rewritten for the issue that replaces it."""
    note = f"This bug is back. Its description is copied from #{number}, which is locked."
    description = _REPLACES.sub("", without_dismissal(body))
    return f"{note} <!-- fuzzfarm replaces #{number} -->\n\n{description}"


@functools.lru_cache(1024)  # called for each pair of crash and issue, and bodies are long
def read_replaced(body: str) -> int | None:
    """Return the number of the locked issue that the one with this body replaces, or None."""
    found = _REPLACES.search(body)
    if found is None or is_disowned(body):
        return None
    return int(found[1])


@dataclasses.dataclass(frozen=True, slots=True)
class ReplayMarker:
    """The replay at `time_s` that showed a listed crash to be fixed, or to fail."""

    is_fixed: bool
    version: str
    time_s: float


def member(crash: str, result: ReplayMarker | None) -> str:
    """Return the marker that lists a crash in the issue of a group."""
    if result is None:
        return f"<!-- fuzzfarm member {crash} -->"
    what = "fixed" if result.is_fixed else "failed"
    return f"<!-- fuzzfarm member {crash} {what} {result.time_s:.3f} {_encoded(result.version)} -->"


def read_member(line: str) -> tuple[str, ReplayMarker | None] | None:
    """Return the crash ID and the result in a line's `member` marker, or None if it has none."""
    found = _MEMBER.search(line)
    if found is None:
        return None
    try:
        version = str(json.loads(found[4] or '""'))
    except ValueError:  # someone edited it
        return found[1], None
    return found[1], ReplayMarker(found[2] == "fixed", version, float(found[3])) if found[
        2
    ] else None


def is_disowned(body: str) -> bool:
    """Return whether fuzzfarm closed the issue with this body as a duplicate."""
    return bool(_DUPLICATE.search(body))


def occurrences(crash: str) -> str:
    """Return the marker of the comment that counts this crash's occurrences."""
    return f"<!-- fuzzfarm sightings {crash} -->"


def counts(body: str, crash: str) -> bool:
    """Return whether this comment counts the crash's occurrences."""
    return crash in _SIGHTINGS.findall(body)


def facts(crash: str, record: dict[str, Any]) -> str:
    """Return a marker that carries `record` for later updates. The JSON cannot end the comment."""
    return f"<!-- fuzzfarm facts {crash} {_encoded(record)} -->"


def read_facts(body: str, crash: str) -> dict[str, Any]:
    """Return the record in the crash's last `facts` marker; empty if missing or unreadable."""
    for found in reversed(_FACTS.findall(body)):
        if found[0] == crash:
            try:
                record = json.loads(found[1])
            except (ValueError, RecursionError):  # someone edited it
                return {}
            return record if isinstance(record, dict) else {}
    return {}


@dataclasses.dataclass(frozen=True, slots=True)
class StateMarker:
    """A comment's record that fuzzfarm closed or reopened the issue because of `version`."""

    what: str
    crash: str
    version: str
    committed_s: int = 0
    """The date of the commit that was replayed, in Unix seconds, or 0 if it is unknown."""
    source: str = ""
    """The digest of the code that was replayed, or "" if it is unknown."""
    posted_s: float = dataclasses.field(default=0.0, compare=False)
    """The time of the comment."""
    replayed_s: float = dataclasses.field(default=0.0, compare=False)
    """The time of the failing replay, or 0 if the comment does not record it."""

    @property
    def known_until_s(self) -> float:
        """The time after which a replay is news. GitHub rounds its times down to seconds."""
        return self.replayed_s or self.posted_s + 1


def step(what: str, crash: str, version: str) -> str:
    """Return the marker of a comment about closing or reopening; `what` names which."""
    return f"<!-- fuzzfarm {what} {crash} {_encoded(version)} -->"


def replay_time(time_s: float) -> str:
    """Return the marker that adds the time of the replay to a `step` marker."""
    return f"<!-- fuzzfarm replayed {time_s} -->"


def commit_date(committed_s: int) -> str:
    """Return the marker that adds the date of the replayed commit to a `step` marker."""
    return f"<!-- fuzzfarm committed {committed_s} -->"


def source(digest: str) -> str:
    """Return the marker that adds the digest of the replayed code to a `step` marker, or ""."""
    marker = f"<!-- fuzzfarm source {digest} -->"
    return marker if _SOURCE.fullmatch(marker) else ""


def read_step(body: str, posted_s: float = 0.0) -> StateMarker | None:
    """Parse the `step` marker in a comment; return None if there is no valid one."""
    found = _STEP.search(body)
    if found is None:
        return None
    try:
        version = str(json.loads(found[3]))
    except ValueError:  # someone edited it
        return None
    date = _COMMIT_DATE.search(body)
    digest = _SOURCE.search(body)
    committed_s = int(date[1]) if date else 0
    replayed_s = float(replayed[1]) if (replayed := _REPLAYED.search(body)) else 0.0
    code = digest[1] if digest else ""
    return StateMarker(found[1], found[2], version, committed_s, code, posted_s, replayed_s)


def widened(digest: str) -> str:
    """Return the marker for the news that an input has stopped passing on the code `digest`."""
    return f"<!-- fuzzfarm widened {_encoded(digest)} -->"


def filer(digest: str) -> str:
    """Return the marker that identifies the CI job that has filed an issue."""
    return f"<!-- fuzzfarm filer {digest} -->"


def read_filer(body: str) -> str:
    """Return the digest in the `filer` marker, or "" if there is none."""
    return found[1] if (found := _FILER.search(body)) else ""


def dismissal(time_s: float) -> str:
    """Return the marker for a closing because of the dismissals up to a Unix time."""
    return f"<!-- fuzzfarm dismissed {float(time_s)} -->"


def read_dismissal(body: str) -> float:
    """Return the time in the `dismissal` marker, or 0 if there is none."""
    return float(found[1]) if (found := _DISMISSAL.search(body)) else 0.0


def without_dismissal(body: str) -> str:
    """Return a body without its `dismissal` marker."""
    return _DISMISSAL.sub("", body)


def _encoded(value: object) -> str:
    text = json.dumps(value, separators=(",", ":"), sort_keys=True, ensure_ascii=False)
    return text.replace("<", "\\u003c").replace(">", "\\u003e")
