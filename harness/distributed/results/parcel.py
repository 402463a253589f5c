"""The format of the findings in an order or a report. This module does no I/O."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.corpora.archive.pack import MOST_BYTES
from fuzzfarm.harness.crashes.crash import Crash, Trial
from fuzzfarm.harness.crashes.crash_json import to_json
from fuzzfarm.harness.distributed.messages import NodeError, decode, encode
from fuzzfarm.harness.jobs.input_files import LARGEST_BYTES

MAX_BYTES: Final = MOST_BYTES + 2 * LARGEST_BYTES
"""The size limit of a parcel, which has room for the largest pack and the largest crash."""
MAX_CRASHES: Final = 200
"""The most crashes in one report."""
MAX_INPUTS: Final = 20_000
"""The most inputs and verdicts in one report."""
MAX_BLOCKED: Final = 100
"""The most inputs of blocked attempts that a run stores."""
ELSEWHERE: Final = "elsewhere"
"""The run name under which a node stores the occurrences that it did not see itself."""


@dataclasses.dataclass(frozen=True, slots=True)
class CrashNews:
    """A crash, or the facts that a node has added to one."""

    id: str
    facts: Mapping[str, Any] = dataclasses.field(default_factory=dict)
    """The node's own occurrences (`runs`) and reproduction attempts (`trials`)."""
    files: Mapping[str, bytes] = dataclasses.field(default_factory=dict)
    """The content of the crash's folder. It is empty if the receiver has the same example."""


@dataclasses.dataclass(frozen=True, slots=True)
class Parcel:
    """The findings that travel in one message."""

    pack: bytes = b""
    crashes: Sequence[CrashNews] = ()
    blocked: Sequence[bytes] = ()
    """The inputs on which the sandbox blocked an operation."""
    folders: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """The folders of a node by their role, such as `project`."""
    quota: int = 0
    """The most inputs that a node may send in each report, or 0 if that has not changed."""


_FILES: Final = ("crash.json", "input", "trace.txt")


def files_of(crash: Crash) -> dict[str, bytes]:
    """Return the content of a crash's folder, by file name."""
    trace = crash.example.failure.text.encode("utf-8", "backslashreplace")
    return dict(zip(_FILES, (json.dumps(to_json(crash)).encode(), crash.data, trace), strict=True))


def facts_of(crash: Crash, trials: Iterable[Trial]) -> dict[str, Any]:
    """Return the facts of a node's crash: its own occurrences, and these reproduction attempts."""
    return {
        "runs": [
            [f"{run} {seen.first_s}", seen.count]
            for run, seen in crash.runs.items()
            if not run.startswith(ELSEWHERE)
        ],
        "trials": [[it.version, it.failed, it.tries, it.source] for it in trials],
        "checks": crash.checks,
        "subjects": crash.subjects,
    }


def wrap(parcel: Parcel) -> bytes:
    """Return a parcel as bytes. A parcel without content has none."""
    if not (parcel.pack or parcel.crashes or parcel.blocked or parcel.folders or parcel.quota):
        return b""
    header = {
        "crashes": [[news.id, news.facts, bool(news.files)] for news in parcel.crashes],
        "folders": parcel.folders,
        "quota": parcel.quota,
    }
    files = [news.files[name] for news in parcel.crashes if news.files for name in _FILES]
    return encode(header, [parcel.pack, *files, *parcel.blocked])


def unwrap(findings: bytes) -> Parcel:
    """Return the parcel in these bytes. Raise NodeError if they are malformed or too many."""
    if not findings:
        return Parcel()
    if len(findings) > MAX_BYTES:
        raise NodeError(f"its findings are larger than {MAX_BYTES >> 20} MiB")
    match decode(findings):
        case {"crashes": [*records], "folders": dict(folders), "quota": int(quota)}, [pack, *parts]:
            crashes = [_news(record, parts) for record in records]
            return Parcel(pack, crashes, parts[:MAX_BLOCKED], folders, quota)
    raise NodeError("its findings are malformed")


def _news(record: object, parts: list[bytes]) -> CrashNews:
    """Return the news in a record of the header, and remove its files from `parts`."""
    match record:
        case [str(name), dict(facts), False]:
            return CrashNews(name, facts)
        case [str(name), dict(facts), True] if len(parts) >= len(_FILES):
            return CrashNews(name, facts, {file: parts.pop(0) for file in _FILES})
    raise NodeError("its findings are malformed")
