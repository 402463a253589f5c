"""Describes a crash for the run summary: the failure, its location, its input and its package."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import CrashTold
from fuzzfarm.harness.failures import unnamed
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import blamed, title
from fuzzfarm.harness.failures.origin import causes, with_group_calls
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output import failing_cases, fitting
from fuzzfarm.harness.output.wording import counted, short_path
from fuzzfarm.targets.support.moved import current_name
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.toolkit import front_ends, injection, input_sequences, notes

MOST_LETTERS: Final = 70
"""The number of characters that are shown of an input or of a line of code."""
MOST_LINES: Final = 12
"""The number of lines that are shown from the end of a test case."""
MOST_DETAIL: Final = 450
"""The number of characters that are shown of a note, or of a line of a violation."""
MOST_CAUSES: Final = 8
"""The number of errors inside an exception group that are shown."""
_MACHINERY: Final = (
    "fuzzfarm.harness.",
    "fuzzfarm.targets.support.processes.",
    "fuzzfarm.targets.toolkit.",
    "fuzzfarm.targets.frontends.pyfunction.",
)
_CALL, _REQUEST = "call: ", "Request: "
_VALUE: Final = re.compile(r""".*?: +(?:b?['"]|[\[({<…]|[\w.]+\(|\S*$)""")
"""The beginning of a line that shows a value after a label."""


def describe(crash: Crash, job: Job, suffix: str = "") -> CrashTold:
    """Return the event that describes a crash, with its smallest input so far.

    `suffix` is appended to the replay command.
    """
    example = crash.example
    frame = blamed(example.failure, example.own)
    location = f"{short_path(frame.file)}:{frame.line}" if frame and frame.file else ""
    location = location.removesuffix(":0")  # optimized code may have no line
    package = job.selected.subject.package
    is_bytes = not job.usual_engine.inputs.is_choices
    of_cluster = example.failure.evidence.brief() if example.failure.evidence else []
    cases = tuple(failing_cases.of_crash(crash))
    details = _details(example.failure, crash.title)
    if not cases:
        details += (*failing_cases.suspects(example.failure), *_about_samples(crash, suffix))
    return CrashTold(
        crash=crash.id,
        title=crash.title,
        place=location,
        code=_cut(frame.source or frame.statement) if frame else "",
        whose=f"{package} {job.subject_version or ''}".strip() if package else "",
        input=_shown(crash, is_bytes),
        size_bytes=len(crash.data),
        replay=replay_command(crash, job) + suffix,
        behind=_before(crash, is_bytes),
        test=_test(crash, job),
        causes=_causes(example.failure, example.own),
        kind=crash.kind,
        notes=(*details, *of_cluster)
        if of_cluster
        else tuple(map(_cut_line, _notes(example.failure, details)[-MOST_LINES:])),
        details=() if of_cluster else details,
        checked_at="" if location or of_cluster else _checked_at(example.failure),
        cases=cases,
    )


def _notes(failure: Failure, details: Sequence[str]) -> list[str]:
    return [line for line in notes.of_failure(failure.text) if line not in details]


def _about_samples(crash: Crash, suffix: str) -> tuple[str, ...]:
    """Return the lines that explain an unnamed crash, and point to its other inputs."""
    count = len(crash.other_samples)
    inputs = f"{count} different input{'' if count == 1 else 's'} with this ID"
    more = [f"  `triage show {crash.id}{suffix}` lists {inputs}"] if count else []
    return (*unnamed.notice(crash.example.failure), *more)


def _checked_at(failure: Failure) -> str:
    """Return the line of the check that raised a violation; empty for any other failure."""
    frames = [it for it in failure.frames if not current_name(it.module).startswith(_MACHINERY)]
    if failure.kind != "oracle" or not frames:
        return ""
    return f"{short_path(frames[-1].file)}:{frames[-1].line}"


def _details(failure: Failure, title: str) -> tuple[str, ...]:
    """Return the lines of a violation's message that its title does not show in full."""
    if failure.kind != "oracle":
        return ()
    first, *rest = failure.message.splitlines()[:MOST_LINES] or [""]
    whole = [first] if "…" in title and first not in title else []
    return tuple(_cut_line(line.removeprefix("  ")) for line in (*whole, *rest))


def _cut_line(line: str) -> str:
    return line if len(line) <= MOST_DETAIL else f"{line[: MOST_DETAIL - 1]}…"


def _test(crash: Crash, job: Job) -> str:
    """Return the name of the Hypothesis test that failed, or "" for a check that takes bytes."""
    inputs = job.usual_engine.inputs
    if inputs.test_name is not None:
        return inputs.test_name(input_sequences.split(crash.example.shown)[-1]) or ""
    return crash.example.selection.partition("@")[0] if inputs.is_choices else ""


def _causes(failure: Failure, own: tuple[str, ...]) -> tuple[str, ...]:
    """Return a line for each distinct error inside the failure's exception groups."""
    found = list(dict.fromkeys(_cause(failure, cause, own) for cause in causes(failure)))
    more = [f"and {len(found) - MOST_CAUSES} more"] if len(found) > MOST_CAUSES else []
    return (*found[:MOST_CAUSES], *more)


def _cause(failure: Failure, cause: Failure, own: tuple[str, ...]) -> str:
    """Return the title that the failure would have if its exception groups held only `cause`."""
    return title(with_group_calls(failure, cause), own)


def preview(data: bytes, target: str = "") -> str:
    """Return the data as a Python literal: a string if it is printable text, or else bytes.

    The front end of `target` may show it as code instead. A long result is cut and ends in `…`.

    >>> preview(b"a=1"), preview(b"\\xff1")
    ("'a=1'", "b'\\\\xff1'")
    """
    if code := front_ends.named(target).show_input(data):
        return _cut(published(code.encode()).decode(errors="replace"))
    data = published(data[: 8 * MOST_LETTERS])
    head = data[: 4 * MOST_LETTERS]
    try:
        text = head.decode("utf-8") if head == data else head.decode("utf-8", "ignore")
    except UnicodeDecodeError:
        return _cut(repr(head))
    fine = all(char.isprintable() or char in "\n\r\t" for char in text)
    return _cut(repr(text) if fine else repr(head))


def _shown(crash: Crash, is_bytes: bool) -> tuple[str, ...]:
    """Return the input as lines of text. A test case is shown as the steps from its replay."""
    inputs = input_sequences.split(crash.example.shown)
    is_repeated = crash.kind == "leak" and not crash.example.failure.tool
    if is_repeated and (len(inputs) > 1 or not is_bytes):
        what = "input" if is_bytes else "test case"
        return (f"{len(inputs)} {what}{'' if len(inputs) == 1 else 's'}, run repeatedly",)
    if is_bytes:
        return (preview(inputs[-1], crash.target) + (", run repeatedly" if is_repeated else ""),)
    program, _, rest = crash.example.failure.text.partition("\n\n")
    lines = [line for line in program.splitlines() if rest and not line.startswith("# at ")]
    return tuple(line.rstrip()[: 2 * MOST_LETTERS] for line in lines[-MOST_LINES:])


def _before(crash: Crash, is_bytes: bool) -> tuple[str, ...]:
    """Return lines for the inputs that must run before the crashing input.

    Test cases are only counted, because their bytes are not readable.
    """
    inputs = () if crash.kind == "leak" else input_sequences.split(crash.example.shown)[:-1]
    if is_bytes or not inputs:
        return tuple(preview(it, crash.target) for it in inputs[-MOST_LINES:])
    return (f"{len(inputs)} other test case{'' if len(inputs) == 1 else 's'}",)


def _cut(text: str) -> str:
    return text if len(text) <= MOST_LETTERS else f"{text[: MOST_LETTERS - 1]}…"


def lines(found: CrashTold, state: str) -> Sequence[str]:
    """Return the lines that show a crash in a verbose summary."""
    if found.cases:
        decorators = [f"  {line}" for line in found.input if line.startswith("@")]
        return [*_bug_report(found, state, failing_cases.FULL), *decorators, f"  {found.replay}"]
    what = [f"{found.crash}  {state}", *_failure(found)]
    what += [f"  {line}" for line in (*found.notes, *found.details)]
    what += [f"  checked at {found.checked_at}"] if found.checked_at else []
    what += [f"  {_attribution(found)}"] if found.whose else []
    what += [f"  input of {counted(found.size_bytes, 'byte')}"] if found.notes else []
    return [*what, *_inputs(found), f"  {found.replay}"]


def brief_lines(found: CrashTold, state: str, width: int) -> Sequence[str]:
    """Return the lines that show a crash with its reproducer, in which long values are cut."""
    if found.cases:
        return [*_bug_report(found, state, failing_cases.BRIEF), f"  {found.replay}"]
    whose = f", found in {found.whose}" if found.whose else ""
    what = [f"{found.crash}  {state}{whose}", *_failure(found)]
    # A sentence is worth several lines, but a value is not.
    notes = [*found.notes, *found.details]
    for line, short in zip(notes, fitting.differing_parts(notes, width - 2), strict=True):
        if line.startswith(
            (_CALL, _REQUEST)
        ):  # a reproducer stays whole if that takes only a few lines
            what.append(f"  {fitting.without_middle(line, 2 * width)}")
        else:
            what.append(f"  {short if _VALUE.match(line) else line}")
    if found.checked_at and "fuzzfarm/targets/" not in found.checked_at:
        what.append(f"  checked at {found.checked_at}")
    if advice := found.kind == "oracle" and injection.attribution(found.title, found.whose):
        what.append(f"  {advice}")
    return [*what, *_inputs(found), f"  {found.replay}"]


def _bug_report(found: CrashTold, state: str, limits: failing_cases.Limits) -> list[str]:
    """Return the lines for the crash of a suite, without its replay command."""
    case = found.cases[0].copy()
    if found.causes or (len(case["observed"]) == 1 and _repeats(found, case["observed"][0])):
        case["observed"] = ()
    _, *report = failing_cases.lines(case, limits)  # the heading names the test
    report += (f"after {earlier}, in the same process" for earlier in found.behind)
    if found.kind == "leak":
        report += found.input
    if advice := found.kind == "oracle" and injection.attribution(found.title, found.whose):
        report.append(advice)
    heading = [f"{found.crash}  {state}", *_failure(found)]
    return [*heading, *(f"  {line}" for line in report)]


def _repeats(found: CrashTold, error: str) -> bool:
    """Return whether the line of an error adds nothing to the title."""
    return found.kind == "hang" or error.partition(": ")[2] in found.title


def reproducer(found: CrashTold) -> str:
    """Return the input of a crash as one line."""
    if calls := [it.removeprefix(_CALL) for it in found.notes if it.startswith(_CALL)]:
        return _CALL + front_ends.calls_in(calls)
    requests = [it for it in found.notes if it.startswith(_REQUEST)]
    steps = (
        requests[-1:] or found.notes[:1] or [it.strip() for it in found.input if it != found.test]
    )
    return f"{'' if found.notes else 'input: '}{' '.join(steps)}" if steps else found.replay


def _failure(found: CrashTold) -> list[str]:
    what = [f"  {line}" for line in (found.test, found.title) if line]
    if found.place:
        what.append(f"  {found.place}" + (f": {found.code}" if found.code else ""))
    if found.causes not in ((), (found.title,)):
        what += ["  in its exception group:", *(f"    {line}" for line in found.causes)]
    return what


def _inputs(found: CrashTold) -> Iterator[str]:
    """Yield the input, unless the notes show what it means, and those that must precede it."""
    if not found.notes and len(found.input) == 1:
        yield f"  input of {counted(found.size_bytes, 'byte')}: {found.input[0]}"
    elif not found.notes and found.input:
        yield "  test case:"
        yield from (f"    {line}" for line in found.input if line != found.test)
    if found.behind:
        yield "  after these inputs, in the same process:"
        yield from (f"    {line}" for line in found.behind)


def _attribution(found: CrashTold) -> str:
    """Return what the finding means for the package. Only an exception or a crash proves a bug."""
    if found.kind == "oracle" and not found.title.startswith("not linear"):
        return injection.attribution(found.title, found.whose) or (
            f"a disagreement between {found.whose} and the check's oracle; either may be wrong"
        )
    if found.kind in ("hang", "memory", "leak", "oracle"):
        return f"found in {found.whose}"
    if any(it.startswith(_CALL) for it in found.notes):  # fuzzfarm has chosen the arguments
        return f"found in {found.whose}"
    return f"a bug in {found.whose}, not a problem with your installation"


def replay_command(crash: Crash, job: Job) -> str:
    """Return the command that replays a crash with the access that this run has given its job."""
    if job.selected.subject.is_application and permissions.has_consent():
        return f"fuzz replay --yes {crash.id}"
    return crash.replay
