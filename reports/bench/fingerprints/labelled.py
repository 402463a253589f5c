"""Reads and writes the data set's files: `texts/NNNN.txt`, `live/NNNN.json` and `labels.tsv`."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from collections.abc import Iterable

from fuzzfarm.harness.failures.failure import Failure, from_record

LABELS = "labels.tsv"
PARTS = ("dev", "held-out")
"""The parts of the data set.

`dev` is for tuning the fingerprint, `held-out` only for scoring it.
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Occurrence:
    """One crash caused by an injected bug, and the conditions that produced it.

    `name` is the stem of its file names. `own` lists the package's modules. `expected` is the type
    of the injected failure. `live` is true if the live exception was recorded in addition to the
    text.
    """

    name: str
    bug: str
    package: str
    part: str
    expected: str
    own: tuple[str, ...]
    commit: str
    route: str
    entry: str
    layout: str
    python: str
    live: bool


def text_file(folder: pathlib.Path, occurrence: Occurrence) -> pathlib.Path:
    """Return the path of the crash's text, as a terminal or a log showed it."""
    return folder / "texts" / f"{occurrence.name}.txt"


def live_file(folder: pathlib.Path, occurrence: Occurrence) -> pathlib.Path:
    """Return the path of the record of the crash's live exception, which may not exist."""
    return folder / "live" / f"{occurrence.name}.json"


def live_failure(folder: pathlib.Path, occurrence: Occurrence) -> Failure:
    """Return the failure as a worker would have recorded it.

    Raise OSError if there is no record.
    """
    return from_record(json.loads(live_file(folder, occurrence).read_text(encoding="utf-8")))


def save(folder: pathlib.Path, occurrences: Iterable[Occurrence]) -> None:
    """Write the labels file: a header, then one tab-separated line for each crash."""
    names = [field.name for field in dataclasses.fields(Occurrence)]
    lines = ["\t".join(names)]
    for occurrence in occurrences:
        values = {**dataclasses.asdict(occurrence), "own": ",".join(occurrence.own)}
        lines.append("\t".join(str(values[name]) for name in names))
    (folder / LABELS).write_text("\n".join(lines) + "\n", encoding="utf-8")


def load(folder: pathlib.Path, part: str = "all") -> list[Occurrence]:
    """Return the crashes of one part, or of `all`. Raise OSError if the data set is not built."""
    header, *lines = (folder / LABELS).read_text(encoding="utf-8").splitlines()
    names = header.split("\t")
    found = []
    for line in lines:
        row = dict(zip(names, line.split("\t"), strict=True))
        own, live = tuple(row.pop("own").split(",")), row.pop("live") == "True"
        found.append(Occurrence(**row, own=own, live=live))  # all other fields are strings
    return [item for item in found if part in ("all", item.part)]
