"""Decides what a recording contains, and when a stored one must be made again.

This is the supervisor's side. `jobs/recordings.py` runs the recorder's process for it.
"""

from __future__ import annotations

import hashlib
import os
import pathlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.contents import text_of
from fuzzfarm.targets.frontends.pyfunction.programs.recording import sources, stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.stand_ins import StandIns
from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.secrets.secret_detector import kind_in
from fuzzfarm.targets.toolkit import harvest
from fuzzfarm.targets.toolkit.harvest import folders
from fuzzfarm.targets.toolkit.kinds import Subject

LONGEST_TEXT: Final = 2000
MOST_NAMED: Final = 3
FEW_TESTS: Final = 12
TRACING_FACTOR: Final = 3
"""The multiple of `record-seconds` that tests get while they are traced."""


class RecorderOutput(NamedTuple):
    """The bytes that the recorder has written, and a warning if it had to be stopped."""

    data: bytes
    problem: str = ""


class RecordingRequest(NamedTuple):
    """The package whose tests are to be recorded."""

    subject: Subject
    version: str | None
    record: Callable[[dict[str, Any]], RecorderOutput]
    """A function that runs the recorder with a task."""
    seeds: tuple[pathlib.Path, ...] = ()
    """The user's folders with further texts."""


def of_ordinary_tests(request: RecordingRequest, log: pathlib.Path) -> stored.Recording:
    """Return a new recording without the Hypothesis tests, and write the tests' arcs to a log."""
    found = sources.of(request.subject, request.version)
    if found is None:
        return stored.Recording()
    _, task = found
    if not task["root"]:
        task |= sources.in_project(request.subject.instrument[0])
    task |= {"arcs": str(log), "seconds": TRACING_FACTOR * task["seconds"]}
    return stored.parse(_new_lines(request, task))


def of_few_tests(request: RecordingRequest) -> stored.Recording:
    """Return a new recording of a few tests from all over the suite, which shows if they work."""
    found = sources.of(request.subject, request.version)
    if found is None:
        return stored.Recording()
    _, task = found
    if not task["root"]:
        return stored.Recording()
    task |= {"wishes": {"most_tests": FEW_TESTS}, "omits_examples": True}
    return stored.parse(_new_lines(request, task))


def current_file(
    request: RecordingRequest,
    folder: pathlib.Path,
    release: str,
    warn: Callable[[str], object],
    edited: Sequence[str],
) -> str:
    """Return the path of an up-to-date recording in a folder, or "" if nothing is to be recorded.

    The folder keeps one recording for each package and `release`.
    """
    found = sources.of(request.subject, request.version)
    if found is None:
        return ""
    digest, task = found
    task["wishes"] = {"edited": edited}
    package = request.subject.instrument[0]
    project = _project_of(task)
    stem = f"{package}-{release}"
    if saved := [*folders.contents(filter(pathlib.Path.is_dir, request.seeds), LONGEST_TEXT + 1)]:
        digest = hashlib.sha256(b"\0".join((digest.encode(), *saved))).hexdigest()[:16]
    if edited:  # whether a test passes depends on the code, too
        stem = f"edited-{stem}"
        digest = os.urandom(8).hex()
    file = folder.absolute() / f"{stem}-{digest}.jsonl"
    try:
        lines = file.read_bytes().split(b"\n")
    except OSError:
        lines = None
    if lines is None or _is_outdated(lines, project):
        texts = [it for it in (*saved, *harvest.of(request.subject)) if len(it) <= LONGEST_TEXT]
        lines = _new_lines(request, task)
        lines += (stored.line(text=text_of(text)) for text in texts)
        for old in folder.glob(f"{stem}-*.jsonl"):
            old.unlink(missing_ok=True)
        user_cache.write(file, b"".join(lines))
    summary = _summary(lines)
    local_files = [path for path, is_local in summary.reads.items() if is_local]
    masking.current().learn_files(local_files, project)
    for problem in summary.problems:
        warn(f"{package}: {problem}")
    return str(file)


def _project_of(task: dict[str, Any]) -> str:
    if task["root"]:
        return str(task["root"])
    return masking.current().local.project


def _new_lines(request: RecordingRequest, task: dict[str, Any]) -> list[bytes]:
    """Run the recorder, and return the lines that may be stored."""
    output = request.record(task)
    lines = [line + b"\n" for line in output.data.split(b"\n")]
    # Tests and examples write at the same time. With the tests first, the order is fixed.
    lines.sort(key=lambda line: not line.endswith(b'tests"}\n'))
    totals = [line for line in lines if _is_totals(line)]
    lines = [line for line in lines if not _is_totals(line)] + totals[-1:]
    if output.problem:
        lines.append(stored.line(problem=output.problem))
    return _shareable(lines, _project_of(task))


def _is_outdated(lines: Sequence[bytes], project: str) -> bool:
    if any(_is_problem(line) and line.endswith(b'"retry":true}') for line in lines):
        return True
    boundary = masking.current().local.boundary(project)
    reads = _summary(lines).reads
    return any(boundary.is_local(path) != was_local for path, was_local in reads.items())


def _summary(lines: Iterable[bytes]) -> stored.Recording:
    """Return the problems and the read files of a recording, without parsing its calls."""
    return stored.parse(line for line in lines if _is_problem(line) or _is_read(line))


def _is_totals(line: bytes) -> bool:
    return line.startswith(b'{"totals"') and line.endswith(b"]}\n")


def _is_read(line: bytes) -> bool:
    return line.startswith(b'{"read"')


def _is_problem(line: bytes) -> bool:
    return line.startswith(b'{"problem"')


def _shareable(recorded: Sequence[bytes], project: str) -> list[bytes]:
    """Return the recorder's lines with stand-ins for local values, and without known secrets."""
    masker = masking.current()
    boundary = masker.local.boundary(project)
    reads = {path: boundary.is_local(path) for path in sorted(_summary(recorded).reads)}
    facts = [stored.line(read=path, is_local=is_local) for path, is_local in reads.items()]
    lines = [line for line in recorded if not _is_read(line)]
    if not (local := [path for path, is_local in reads.items() if is_local]):
        return [*_without_secrets(lines), *facts]
    values = masker.local.new_values(project)
    for path in local:
        values.read(path)
        values.index(path, with_code=True)
    stand_ins = StandIns(values)
    lines = [stand_ins.line(line) for line in lines]
    if names := sorted({pathlib.Path(path).name for path in stand_ins.files}):
        shown = ", ".join(names[:MOST_NAMED])
        if len(names) > MOST_NAMED:
            shown += f" and {len(names) - MOST_NAMED} more"
        notice = f"stand-ins replace the values that the tests take from local files ({shown})"
        lines.append(stored.line(problem=notice))
    masker.learn_files(local, project)
    return [*_without_secrets(lines, sorted(stand_ins.made)), *facts]


def _without_secrets(lines: Iterable[bytes], stand_ins: Sequence[str] = ()) -> Iterator[bytes]:
    masker = masking.current()
    for line in lines:
        if _is_problem(line):
            yield masking.hidden(line)
        elif line.strip():
            # Line breaks and quotes are escaped in JSON, and would hide a private key.
            text = line.replace(b"\\n", b"\n").replace(b'\\"', b'"').replace(b"\\\\", b"\\")
            if masker.in_input(text):
                continue
            if kind_in(text, wary=True):  # a stand-in looks like a credential on purpose
                for stand_in in stand_ins:
                    text = text.replace(stand_in.encode(errors="replace"), b"")
                if kind_in(text, wary=True):
                    continue
            yield line
