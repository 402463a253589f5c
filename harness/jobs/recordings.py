"""Records the tests of the packages that jobs call, and keeps the recordings in the state."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.early_start import variables
from fuzzfarm.harness.engines.programs.processes import call_recorder
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import confinement, strays
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.targets.frontends.pyfunction import seeds
from fuzzfarm.targets.frontends.pyfunction.contents import text_of
from fuzzfarm.targets.frontends.pyfunction.programs.recording import sources, stored
from fuzzfarm.targets.frontends.pyfunction.programs.recording.stand_ins import StandIns
from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.secrets.secret_detector import kind_in
from fuzzfarm.targets.support.temporary_folders import temporary_folder

LONGEST_TEXT: Final = 2000
MOST_NAMED: Final = 3
GRACE_S: Final = 10.0
"""The time beyond the limit of the tests, for starting and for importing them."""
TRACING_FACTOR: Final = 3
"""The multiple of `record-seconds` that tests get while they are traced."""


def applied(
    jobs: Sequence[Job], warn: Callable[[str], object], edited: Sequence[str] = ()
) -> list[Job]:
    """Return the jobs with their recordings, which are made unless the tests are unchanged.

    `edited` names the tests whose calls are marked if they pass; see `Suite`.
    """
    files: dict[tuple[object, ...], str] = {}

    def with_recording(job: Job) -> Job:
        if not job.engine.capabilities.learns_from_tests or job.home is None or job.recording:
            return job
        key = (job.selected.subject.instrument, job.environment.python)
        if key not in files:
            files[key] = _recording(job, Home(job.home).recordings, warn, edited)
        return dataclasses.replace(job, recording=files[key])

    return [with_recording(job) for job in jobs]


def of_ordinary_tests(job: Job, log: pathlib.Path) -> stored.Recording:
    """Return a new recording without the Hypothesis tests, and write the tests' arcs to a log."""
    subject = job.selected.subject
    if (found := sources.of(subject, job.subject_version)) is None:
        return stored.Recording()
    _, task = found
    if not task["tests"]:
        task |= sources.in_project(subject.instrument[0])
    task |= {"edited": (), "arcs": str(log), "seconds": TRACING_FACTOR * task["seconds"]}
    project = task["root"] if task["tests"] else masking.current().local.project
    return stored.parse(_shareable(_record(job, task), project))


def _recording(
    job: Job, folder: pathlib.Path, warn: Callable[[str], object], edited: Sequence[str]
) -> str:
    subject = job.selected.subject
    if (found := sources.of(subject, job.subject_version)) is None:
        return ""
    (digest, task), name = found, subject.instrument[0]
    stem = f"{name}-{job.environment.version or 'current'}"
    task["edited"] = edited
    if edited:  # whether a test passes depends on the code, too
        stem, digest = f"edited-{stem}", os.urandom(8).hex()
    file = folder.absolute() / f"{stem}-{digest}.jsonl"
    masker = masking.current()
    project = task["root"] if task["tests"] else masker.local.project
    try:
        known = _summary(file.read_bytes().split(b"\n"))
    except OSError:
        known = None
    if known is None or _is_outdated(known, project):
        texts = (text_of(it) for it in seeds.collect(subject) if len(it) <= LONGEST_TEXT)
        lines = _shareable(_record(job, task), project)
        lines += (stored.line(text=text) for text in texts)
        for old in folder.glob(f"{stem}-*.jsonl"):
            old.unlink(missing_ok=True)
        user_cache.write(file, b"".join(lines))
        known = _summary(lines)
    masker.learn_files((path for path, is_local in known.reads.items() if is_local), project)
    for problem in known.problems:
        warn(f"{name}: {problem}")
    return str(file)


def _is_outdated(known: stored.Recording, project: str) -> bool:
    # Installing what the tests lack changes none of their files, so they get another try.
    if any("cannot run" in problem for problem in known.problems):
        return True
    boundary = masking.current().local.boundary(project)
    return any(boundary.is_local(path) != was_local for path, was_local in known.reads.items())


def _summary(lines: Iterable[bytes]) -> stored.Recording:
    """Return the problems and the read files of a recording, without parsing its calls."""
    return stored.parse(line for line in lines if _is_problem(line) or _is_read(line))


def _is_read(line: bytes) -> bool:
    return line.startswith(b'{"read"')


def _is_problem(line: bytes) -> bool:
    return line.startswith(b'{"problem"')


def _record(job: Job, task: dict[str, Any]) -> list[bytes]:
    """Return the lines that the recorder writes. Tests come first, so that the order is fixed."""
    limit_s = task["seconds"] + GRACE_S
    with temporary_folder("fuzzfarm-recording-") as scratch:
        spec = job.spec(scratch)
        spec = dataclasses.replace(spec, sandbox=confinement.isolated(spec.sandbox))
        spec.write(scratch / "spec.json")
        (scratch / "task.json").write_text(json.dumps(task), encoding="utf-8")
        python = str(job.environment.python)
        command = [python, "-P", "-m", "fuzzfarm.harness.workers", call_recorder.__name__]
        strays.expect()
        child = subprocess.Popen(
            [*command, str(scratch / "spec.json"), str(scratch / "task.json")],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env=variables(python) | spec.variables,
            cwd=None if spec.sandbox else scratch,
            process_group=0,
        )
        late = []
        try:
            if not _ends_within(child, limit_s):
                late = [stored.line(problem=f"the tests were stopped after {limit_s:g} s")]
        finally:
            with contextlib.suppress(OSError):  # this also ends the servers that tests have left
                os.killpg(child.pid, signal.SIGKILL)
            child.wait()
            confinement.remove_folders(child.pid)
        confinement.new_attempts()  # the recording names the callables that made them
        file = scratch / call_recorder.RECORDING
        lines = [it + b"\n" for it in file.read_bytes().split(b"\n")] if file.exists() else []
    return [*sorted(lines, key=lambda it: not it.endswith(b'tests"}\n')), *late]


def _ends_within(recorder: subprocess.Popen[bytes], limit_s: float) -> bool:
    """Wait for the recorder. The time for which it or its forks wait for a CPU does not count."""
    end_s = time.monotonic() + limit_s
    while recorder.poll() is None:
        forks_s = max(map(host.starved_s, host.children(recorder.pid)), default=0.0)
        left_s = end_s + host.starved_s(recorder.pid) + forks_s - time.monotonic()
        try:
            recorder.wait(max(left_s, 1.0))
        except subprocess.TimeoutExpired:
            if left_s <= 0:
                return False
    return True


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
