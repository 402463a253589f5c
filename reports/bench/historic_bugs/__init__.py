"""A regression set of real bugs, each with a vulnerable version and a later fixed version."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from typing import Any

from fuzzfarm.reports.bench.historic_bugs.symptom import Symptom

LABEL = (
    "This is a regression set. Its bugs were known when the generators were written, which contain "
    "values from them such as 325, R/0 and Asia/Hebron. The results do not predict how many "
    "unknown bugs are found."
)
RULE = (
    "A crash counts only if it has the bug's own symptom in the vulnerable release, and its input "
    "passes in the fixed release."
)


@dataclasses.dataclass(frozen=True, slots=True)
class Bug:
    """A historic bug. The `pins_` fields are the exact environments in which it did and did not
    occur.

    `difficulty` ranges from 1 (random bytes find it) to 5 (it needs state, a time zone or
    concurrency).
    """

    id: str
    target: str
    package: str
    vulnerable: str
    fixed: str
    what: str
    """The class of the bug, such as a wrong exception, a hang or a wrong result."""
    oracle: str
    symptom: Symptom
    input: str
    difficulty: int
    link: str
    series: str
    """The name of the file that lists the bug. The README in this folder describes each one."""
    pins_vulnerable: tuple[str, ...] = ()
    pins_fixed: tuple[str, ...] = ()

    @property
    def selection(self) -> str:
        """The selection that a user would type.

        It names no check or subject, so it gives no hint.
        """
        return f"{self.target}@{self.package}=={self.vulnerable}"


def bugs() -> list[Bug]:
    """Return all bugs from the JSON files in this folder, with the `public` series first."""
    found: list[Bug] = []
    for path in sorted(pathlib.Path(__file__).parent.glob("*.json"), reverse=True):
        records: list[dict[str, Any]] = json.loads(path.read_text(encoding="utf-8"))
        found += (_bug(record, path.stem) for record in records)
    return found


def _bug(record: dict[str, Any], series: str) -> Bug:
    names = {field.name for field in dataclasses.fields(Bug)}
    values: dict[str, Any] = {
        name: tuple(value) if isinstance(value, list) else value
        for name, value in record.items()
        if name in names
    }
    values["symptom"] = Symptom(**record["symptom"])
    return Bug(what=record["class"], series=series, **values)
