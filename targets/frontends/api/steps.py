"""The stored form of an input: one JSON object on each line, for each request."""

from __future__ import annotations

import dataclasses
import itertools
import json
import re
from collections.abc import Iterable, Iterator
from typing import Any, Final

from fuzzfarm.targets.support import json_lines

MOST: Final = 32
"""The maximum number of requests in one input."""
SECOND: Final = "second"
NOBODY: Final = "nobody"
"""The values of `Step.user` for the second user, and for a request without credentials."""
_NAMED: Final = "$steps."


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
    """OpenAPI runtime expressions by slot. `$steps.NAME.response.body#/id` refers to the step with
    that name, and `$response.body#/id` to the previous one.
    """
    report: int = 0
    """The index of the violation to report if the response has several, so none hides another."""
    name: str = ""
    user: str = ""
    """The sender: empty for the first user, `SECOND` or `NOBODY`."""

    @property
    def is_read(self) -> bool:
        """Whether the method changes nothing."""
        return self.operation.startswith(("GET ", "HEAD ", "OPTIONS "))

    @property
    def content(self) -> bytes | None:
        """The bytes of the body."""
        return None if self.body is None else self.body.encode("utf-8", "surrogateescape")


_USUAL: Final = tuple(dataclasses.asdict(Step("")).items())


def link_to(name: str, expression: str) -> str:
    """Return the link to a runtime expression over the step with this name."""
    return f"{_NAMED}{name}.{expression.removeprefix('$')}"


def source_of(link: str) -> tuple[str, str]:
    """Return the name of the step that a link refers to, if it has one, and its expression.

    >>> source_of(link_to("a", "$response.body#/id")), source_of("$statusCode")
    (('a', '$response.body#/id'), ('', '$statusCode'))
    """
    if not link.startswith(_NAMED):
        return "", link
    name, _, expression = link.removeprefix(_NAMED).partition(".")
    return name, f"${expression}"


def write(steps: Iterable[Step]) -> bytes:
    """Return the input for these requests. Fields that have their default are left out."""
    records = ({k: v for k, usual in _USUAL if (v := getattr(it, k)) != usual} for it in steps)
    return "".join(f"{json.dumps(record)}\n" for record in records).encode("ascii")


def read(data: bytes) -> list[Step]:
    """Return the requests of an input, or an empty list if it is malformed."""
    try:
        return list(itertools.islice(_steps(data), MOST))
    except ValueError:
        return []


def review(data: bytes) -> str:
    """Return a warning about a file, or an empty string. Raise ValueError if it is malformed."""
    if not list(itertools.islice(_steps(data), MOST)):
        raise ValueError("line 1 is not a request: the file has only blank lines and comments")
    for step, (number, _) in zip(read(data), json_lines.lines_of(data), strict=False):
        for name, value in step.headers.items():
            if max(name + value, default="") > "\xff":
                return f"line {number}: the header {name} is not sent: write it in Latin-1"
    try:
        rest = next(itertools.islice(json_lines.lines_of(data), MOST, None), None)
    except ValueError as error:
        return str(error)
    return (
        f"line {rest[0]} and later ones are not sent: an input has {MOST} requests" if rest else ""
    )


def _steps(data: bytes) -> Iterator[Step]:
    for number, line in json_lines.lines_of(data, "a request"):
        try:
            yield _step(json_lines.object_in(line))
        except ValueError as error:
            raise ValueError(f"line {number} is not a request: {error}") from None


def _step(record: dict[str, Any]) -> Step:
    try:
        step = Step(**record)
    except TypeError:
        _, *others = (field.name for field in dataclasses.fields(Step))
        raise ValueError(f"use the key operation, and any of {', '.join(others)}") from None
    try:
        texts = [*step.path.values(), *step.headers.values(), *step.links.values()]
        "".join([step.operation, step.query, step.name, *texts]).encode("utf-8")
        bytes(step.content or b"")
        range(step.report)
    except (UnicodeError, TypeError, AttributeError):
        raise ValueError(
            "operation, query and body must be strings, and path, headers and links must be "
            "objects with strings"
        ) from None
    if step.user not in ("", SECOND, NOBODY):
        raise ValueError(f"user must be {SECOND} or {NOBODY}, or be left out")
    return step


def tokens(data: bytes) -> list[bytes]:
    """Split an input into escapes, words and single bytes, for the minimizer."""
    return re.findall(rb"\\{1,2}u[0-9a-f]{4}|\\.|%[0-9A-F]{2}|\w+|.", data, re.DOTALL)
