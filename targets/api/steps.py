"""The stored form of an input: one JSON object on each line, for each request."""

from __future__ import annotations

import dataclasses
import json
import re
from collections.abc import Iterable
from typing import Final

MOST: Final = 4
"""The maximum number of requests in one input."""


@dataclasses.dataclass(frozen=True, slots=True)
class Step:
    """One request, without the address, the base path and the configured headers."""

    operation: str
    """The method and the path template, such as `GET /notes/{id}`."""
    path: dict[str, str] = dataclasses.field(default_factory=dict)
    """The percent-encoded values of the path's parameters."""
    query: str = ""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    body: str | None = None
    """The body as UTF-8, with surrogate escapes for other bytes."""
    links: dict[str, str] = dataclasses.field(default_factory=dict)
    """OpenAPI runtime expressions over the previous exchange, by `path.NAME` or `query.NAME`."""
    report: int = 0
    """The index of the violation to report if the response has several, so none hides another."""

    @property
    def content(self) -> bytes | None:
        """The bytes of the body."""
        return None if self.body is None else self.body.encode("utf-8", "surrogateescape")


def write(steps: Iterable[Step]) -> bytes:
    """Return the input for these requests. Fields that have their default are left out."""
    usual = dataclasses.asdict(Step(""))
    records = ({k: v for k, v in dataclasses.asdict(it).items() if v != usual[k]} for it in steps)
    return "".join(f"{json.dumps(record)}\n" for record in records).encode("ascii")


def read(data: bytes) -> list[Step]:
    """Return the requests of an input, or an empty list if it is malformed."""
    try:
        steps = [Step(**json.loads(line)) for line in data.splitlines()[:MOST]]
        for step in steps:
            texts = [*step.path.values(), *step.headers.values(), *step.links.values()]
            "".join([step.operation, step.query, *texts]).encode("utf-8")
            bytes(step.content or b"")
            range(step.report)
    except (ValueError, TypeError, AttributeError, RecursionError):
        return []
    return steps


def tokens(data: bytes) -> list[bytes]:
    """Split an input into escapes, words and single bytes, for the minimizer."""
    return re.findall(rb"\\{1,2}u[0-9a-f]{4}|\\.|%[0-9A-F]{2}|\w+|.", data, re.DOTALL)
