"""The file in which a replay describes its Hypothesis test case while it runs.

Each entry is written at once, because the test may kill its process.
"""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import json
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any, BinaryIO, Final, NamedTuple

from fuzzfarm.harness.failures.case_report import CaseReport, choices_digest
from fuzzfarm.harness.failures.meaning import Meaning, Value, from_record, step_from
from fuzzfarm.targets.support.secrets.masking import mask

NAME: Final = "case.jsonl"
REQUEST: Final = "case-request.json"
MOST_SOURCE: Final = 200_000
"""The maximum number of characters in all expressions of one test case."""
LONGEST_LINE: Final = 2000
"""The maximum number of characters that a report has of one argument or step."""
MOST_LINES: Final = 200
"""The maximum number of steps in a report. A longer test case keeps its first and last steps."""
_ENCODER: Final = json.JSONEncoder()
_file: BinaryIO | None = None
_request: CaseRequest | None = None


class EntryKind(enum.StrEnum):
    """The subject of an entry."""

    TEST = "test"
    PROMISE = "promise"
    ARGUMENT = "argument"
    LINE = "line"
    RUNNING = "running"
    """The step that has begun, or "" once Hypothesis has printed it as a line."""
    STEP = "step"
    DRAW = "draw"
    RESULTS = "results"
    STRATEGIES = "strategies"
    UNNAMED_CALL = "unnamed call"
    EXECUTED = "executed"
    SITE = "site"
    RULE_CALL = "rule call"
    UNPACKS = "unpacks"
    GENERATOR = "generator"
    CALLS = "calls"


Entry = tuple[EntryKind, Any]


class CaseRequest(NamedTuple):
    """The supervisor's instructions for the test case of one execution."""

    meaning: Meaning | None = None
    """The values to give to the test instead of those from the choices."""
    wants_site: bool = False
    traced: Sequence[str] = ()
    """The names of the files whose executed lines are wanted."""
    is_strict: bool = False
    """Whether every value must come from its source, even if the choices give an equal one."""


class RuleCall(NamedTuple):
    """The facts about a step of a state machine that only an exported test needs."""

    data: Sequence[str]
    """The parameters that take `st.data()`."""
    bundles: int
    has_precondition: bool
    initializers: int
    """The number of initializing rules that had not run before the step."""
    unpacks: bool = False
    """Whether the rule returned `multiple`."""


@dataclasses.dataclass(frozen=True, slots=True)
class GivenSite:
    """The place of a `@given` function, and what pytest supplies to its test."""

    is_machine: bool
    is_async: bool
    data: Sequence[str]
    """The parameters that take `st.data()`."""
    file: str
    line: int
    own_module: str
    own_name: str
    """The qualified name of the function. The remaining fields describe pytest's test."""
    root: str = ""
    folders: Sequence[str] = ()
    """The project's folders from which modules are imported."""
    modules: Sequence[str] = ()
    """The modules that the expressions of this record need."""
    module: str = ""
    owner: str = ""
    """An expression for the test's class, or else its module."""
    name: str = ""
    machine: str = ""
    """An expression for the class of the state machine, if it can be imported."""
    is_inner: bool = False
    takes_self: bool = False
    parameters: Sequence[str] = ()
    marks: Sequence[str] = ()
    fixtures: Sequence[tuple[str, str]] = ()
    """The `conftest.py` of each fixture, or "" for the test's module, and its name there."""


class CaseLog(NamedTuple):
    """The content of a log."""

    report: CaseReport
    site: GivenSite | None
    calls: tuple[RuleCall, ...]
    executed: frozenset[tuple[str, ...]]
    """The file name and the code of each traced line that the test executed."""


def ask(folder: pathlib.Path, wanted: CaseRequest) -> None:
    """Leave a request in the folder of the next execution."""
    meaning = wanted.meaning and dataclasses.asdict(wanted.meaning)
    (folder / REQUEST).write_text(json.dumps([meaning, *wanted[1:]]), "ascii")


@contextlib.contextmanager
def writing(folder: pathlib.Path, *, is_last: bool = True) -> Iterator[None]:
    """Within this context, write the entries of this process to an execution's folder.

    Of a sequence of inputs, only the last follows the request.
    """
    global _file, _request  # noqa: PLW0603 - the entries come from inside pytest and Hypothesis
    _request = CaseRequest()
    if is_last and (folder / REQUEST).exists():
        meaning, *rest = json.loads((folder / REQUEST).read_bytes())
        _request = CaseRequest(meaning and from_record(meaning), *rest)
    try:
        with (folder / NAME).open("wb", buffering=0) as _file:
            yield
    finally:
        _file = _request = None


def request() -> CaseRequest | None:
    """Return the request for the running test case, or None if this process keeps no log."""
    return _request


def add(entry: Entry) -> None:
    """Append an entry, without any function that a test may have patched."""
    if _file is not None:
        _file.write(f"{_ENCODER.encode(entry)}\n".encode())


def add_calls(folder: pathlib.Path, calls: Sequence[str]) -> None:
    """Append the calls of a machine's subject to a finished log."""
    with (folder / NAME).open("ab") as file:
        file.write(f"{_ENCODER.encode((EntryKind.CALLS, calls))}\n".encode())


def clear() -> None:
    """Remove all entries, because another test case begins."""
    if _file is not None:
        _file.seek(0)
        _file.truncate()


def read(folder: pathlib.Path, data: bytes, *, is_rebuilt: bool = False) -> CaseLog | None:
    """Return the log of an execution of `data`, or None if it ran no Hypothesis test."""
    found: dict[str, list[Any]] = {kind: [] for kind in EntryKind}
    # The process may have died in the middle of its last entry.
    with contextlib.suppress(FileNotFoundError, ValueError), (folder / NAME).open("rb") as file:
        for kind, content in map(json.loads, file):
            found[kind].append(content)
            if kind == EntryKind.DRAW and found[EntryKind.STEP]:
                found[EntryKind.STEP][-1]["draws"].append(content)
            elif kind == EntryKind.RESULTS and found[EntryKind.STEP]:
                found[EntryKind.STEP][-1]["results"] = content
            elif kind == EntryKind.UNPACKS:
                found[EntryKind.RULE_CALL][-1][-1] = content
    if not found[EntryKind.TEST]:
        return None
    lines = [*found[EntryKind.LINE], *filter(None, found[EntryKind.RUNNING][-1:])]
    if len(lines) > MOST_LINES:
        half = MOST_LINES // 2
        lines[half:-half] = [f"# lines left out: {len(lines) - MOST_LINES}"]
    report = CaseReport(
        test=mask(found[EntryKind.TEST][-1]),
        promise=_shown("".join(found[EntryKind.PROMISE][-1:])),
        arguments=tuple(map(_shown, found[EntryKind.ARGUMENT])),
        steps=tuple(map(_shown, lines)),
        meaning=None if found[EntryKind.UNNAMED_CALL] else _meaning(found, data),
        is_rebuilt=is_rebuilt,
    )
    site = GivenSite(**found[EntryKind.SITE][-1]) if found[EntryKind.SITE] else None
    calls = tuple(RuleCall(*call) for call in found[EntryKind.RULE_CALL])
    return CaseLog(report, site, calls, frozenset(map(tuple, found[EntryKind.EXECUTED])))


def _meaning(found: dict[str, list[Any]], data: bytes) -> Meaning | None:
    steps, strategies = (
        tuple(map(step_from, found[EntryKind.STEP])),
        "".join(found[EntryKind.STRATEGIES]),
    )
    calls = tuple(call for entry in found[EntryKind.CALLS] for call in entry)
    if sum(map(len, calls)) > MOST_SOURCE or any(mask(call) != call for call in calls):
        calls = ()
    if not (steps or strategies or calls):
        return None  # the failure was outside the test cases
    room = MOST_SOURCE

    def is_allowed(value: Value) -> bool:
        nonlocal room
        room -= len(value.source)
        return room >= 0 and mask(value.source) == value.source

    choices = choices_digest(found[EntryKind.TEST][-1], data)
    generator = "".join(found[EntryKind.GENERATOR][-1:])
    steps = () if strategies else steps
    meaning = Meaning(steps, choices, strategies, calls=calls, generator=generator)
    return meaning.with_sources(is_allowed)


def _shown(text: str) -> str:
    text = text.encode(errors="backslashreplace").decode()
    if len(text) < LONGEST_LINE:
        return mask(text)
    return f"{mask(text[:LONGEST_LINE], cut=True)}..."
