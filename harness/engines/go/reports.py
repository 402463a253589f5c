"""Turns the output of a failed execution into a failure, including the reports of the hooks.

A failure that plain `go test` reports as well gets the same crash ID as its log would.
"""

from __future__ import annotations

import dataclasses
import pathlib
import re
import textwrap
from typing import Final

from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure, Frame
from fuzzfarm.harness.failures.native import go, report
from fuzzfarm.harness.failures.native.blame import blamed, in_loop
from fuzzfarm.harness.failures.native_reports import parsed_output
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings

_HANG: Final = "the execution exceeded its time limit"
_REASON: Final = re.compile(r"^\s+(\S+\.go:\d+: .+|fuzzing process .+)|^(panic: .+)", re.MULTILINE)
_HOOK: Final = re.compile(r"^ *fuzzfarm: (hang|memory|exit|failed)\b.*\n", re.MULTILINE)
_WORKER_EXIT: Final = re.compile(r"terminated unexpectedly: exit status (\d+)")
_NOISE: Final = re.compile(r"^(?:fuzzfarm: running|fuzz: elapsed:|=== [A-Z]+ ).*\n", re.MULTILINE)
_OWN_CALLS: Final = re.compile(
    r"^(?:runtime/debug\.Stack|testing\.farm\w+)\(.*\n.*\n", re.MULTILINE
)
_TEST_RUNNER: Final = re.compile(
    r"^ *(?:reflect\.Value\.call\(.*\n.*\n *reflect\.Value\.Call\(.*\n.*\n)"
    r"(?: *(?:created by )?(?:testing|runtime)\..*\n.*\n?)+",
    re.MULTILINE,
)
"""The calls by which Go runs the function. They are the same in every stack."""


def failure_of(text: str, code: int, settings: GoSettings) -> Failure:
    """Return the failure in the output of a test binary or a worker that exited with `code`."""
    function, package = settings.function, pathlib.Path(settings.folder)
    text = _NOISE.sub("", text)
    code = int(found[1]) if (found := _WORKER_EXIT.search(text)) else code
    # The parser drops the frames of the standard library, to which the package may belong.
    disguised = f"{package}/./"
    failure = _parsed(text.replace(f"{package}/", disguised), code, function)
    frames = tuple(_located(frame, package) for frame in failure.frames)
    text = _TEST_RUNNER.sub("", failure.text.replace(disguised, f"{package}/"))[-MAX_TEXT:]
    failure = dataclasses.replace(failure, frames=frames, text=text)
    return in_loop(failure) if failure.message == _HANG else blamed(failure)


def reason_in(text: str) -> str:
    """Return the first message that a test has logged, or ""."""
    found = _REASON.search(text)
    return (found[1] or found[2])[:300] if found else ""


def _parsed(text: str, code: int, function: str) -> Failure:
    failure = parsed_output(text)
    if failure is not None and failure.type != go.TEST_FAILURE:
        return failure
    hooks = list(_HOOK.finditer(text))
    if hooks:
        before, after = text[: hooks[-1].start()], text[hooks[-1].end() :]
        stack = _OWN_CALLS.sub("", textwrap.dedent(after.partition("\n\n")[0])).partition("\n\n")[0]
        if hooks[-1][1] == "failed":
            return _test_failure(before, stack, function)
        return _ended(hooks[-1][1], before, stack, code)
    if failure is not None and "terminated unexpectedly" not in text:
        return _test_failure(text, "", function)
    return Failure("death", cause_of(code), text=text)


def _test_failure(log: str, stack: str, function: str) -> Failure:
    """Return the failure for the last message in a test's log."""
    lines = [it for it in log.splitlines() if not re.match(r"\s*--- FAIL: |FAIL$", it)][-200:]
    text = "\n".join((f"--- FAIL: {function} (0.00s)", *lines))
    failure = parsed_output(text) or report.failure(go.GO, go.TEST_FAILURE, "", ())
    return dataclasses.replace(failure, text=f"{text}\n\n{stack}".rstrip())


def _ended(kind: str, log: str, stack: str, code: int) -> Failure:
    """Return the failure for a hang, the memory limit or a call of `os.Exit`."""
    type_, message = {
        "hang": (report.HANG, _HANG),
        "memory": (report.OUT_OF_MEMORY, "the execution exceeded its memory limit"),
        "exit": (cause_of(code), "the code called os.Exit"),
    }[kind]
    parsed = parsed_output(f"panic: {message}\n\n{stack}")
    failure = report.failure(go.GO, type_, message, parsed.frames if parsed else ())
    last_lines = "\n".join(log.strip().splitlines()[-10:])
    return dataclasses.replace(failure, text=f"{last_lines}\n{message}\n\n{stack}".lstrip())


def _located(frame: Frame, package: pathlib.Path) -> Frame:
    """Return the frame with an absolute path. A test's log has only the names of files."""
    return dataclasses.replace(frame, file=str(package / frame.file)) if frame.file else frame
