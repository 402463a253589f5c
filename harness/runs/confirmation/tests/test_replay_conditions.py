"""A pass is no evidence if a setting, a build or a router hides the failure."""

from __future__ import annotations

import dataclasses
import pathlib
import subprocess

import pytest

from fuzzfarm.harness.crashes import crash as records
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.jobs import replay_cases, replay_evidence
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.targets.discovery.own_code import selection_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.api.replayed_requests import UNKNOWN_PATH, why_turned_away
from fuzzfarm.targets.frontends.api.transport import Reply
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.toolkit.servers.failures import DIED, REPORTED

LOGGED = Failure("exception", "KeyError", server=REPORTED)
DEATH = Failure("death", "SIGSEGV", server=DIED)
HANG = Failure("hang", "Hang", "no end after 2 s of CPU time")
LEAK = Failure("leak", "Leak", frames=(Frame("lib", "load", 1),))
MEMORY = Failure("memory", "MemoryError")
SHELL = Failure("oracle", "Violation", about="command injection in lib.load")
SERVER = '[tool.fuzzfarm.servers.mine]\ntarget = "wire"\ncommand = ["true", "{port}", "a.log"]\n'
FUNCTION = "pyfunction:call@name://lib:load"
HARNESS = "pyharness:atheris@file://fuzz_lib.py"


def job_in(folder: pathlib.Path, patch: pytest.MonkeyPatch, selection: str, text: str) -> Job:
    """Return a job of a new project. `text` has the server's settings, or else the options."""
    folder.mkdir()
    patch.chdir(folder)
    is_server = selection == "wire@mine"
    (folder / "pyproject.toml").write_text(SERVER + text if is_server else "")
    (folder / "lib.py").write_text("def load(text): ...\ndef dump(value): ...\n")
    (folder / "fuzz_lib.py").write_text("import atheris\natheris.Setup([], len)\natheris.Fuzz()\n")
    case = replay_cases.ReplayCase(b"", selection if is_server else selection + text)
    return replay_cases.job_of(case, discover(), open_home(folder / ".fuzz"))


def crash_of(job: Job, failure: Failure, *, is_old: bool = False) -> Crash:
    """Return a confirmed crash, which lacks the recorded needs if an older version stored it."""
    seen = dataclasses.replace(replay_cases.occurrence(job, failure, b"", "run", 1.0), failed=1)
    return records.of(dataclasses.replace(seen, tries=1, needs=None if is_old else seen.needs))


@pytest.mark.parametrize(
    ("selection", "failure", "then", "now", "reason"),
    [
        ("wire@mine", LOGGED, 'log = "a.log"', "", "`log`"),
        ("wire@mine", LOGGED, 'log = "a.log"', 'log = "b.log"', "`log`"),
        ("wire@mine", LOGGED, "", "", ""),
        ("wire@mine", DEATH, 'log = "a.log"', "", ""),
        ("wire@mine", DEATH, "late_seconds = 2", "", "`late_seconds`"),
        ("wire@mine", MEMORY, "memory_mib = 100", "", "`memory_mib`"),
        ("wire@mine", SHELL, "", 'no_detect = ["all"]', "shell"),
        ("wire@mine", SHELL, "", 'no_detect = ["eval"]', ""),
        (FUNCTION, SHELL, "", "?no-detect=shell", "shell"),
        (FUNCTION, Failure("oracle", "Violation"), "?inverse=lib:dump", "", "`inverse`"),
        (FUNCTION, Failure("exception", "KeyError"), "?inverse=lib:dump", "", ""),
        (FUNCTION, Failure("exception", "KeyError"), "?only-allow=OSError", "", "`only-allow`"),
        (HARNESS, HANG, "?timeout=2", "?timeout=60", "time limit"),
        (HARNESS, HANG, "?timeout=2", "?timeout=1", ""),
        (HARNESS, MEMORY, "?rss_limit_mb=100", "", "memory limit"),
        (HARNESS, LEAK, "", "?detect_leaks=0", "`detect_leaks`"),
    ],
)
def test_a_pass_needs_the_detector_that_saw_the_crash(
    tmp_path: pathlib.Path, selection: str, failure: Failure, then: str, now: str, reason: str
) -> None:
    with pytest.MonkeyPatch.context() as patch:
        before = job_in(tmp_path / "then", patch, selection, then)
        crash = crash_of(before, failure)
        assert replay_evidence.gap_in(ReplayOutcome(), before, crash) is None
        after = job_in(tmp_path / "now", patch, selection, now)
        gap = replay_evidence.gap_in(ReplayOutcome(), after, crash)
    assert (gap is not None) == bool(reason), gap
    assert gap is None or reason in gap.reason


@pytest.mark.parametrize(
    ("selection", "failure", "then", "now"),
    [
        ("wire@mine", SHELL, "", 'no_detect = ["shell"]'),
        (HARNESS, HANG, "?timeout=2", "?timeout=60"),
    ],
)
def test_the_needs_of_an_older_crash_follow_from_its_failure(
    tmp_path: pathlib.Path, selection: str, failure: Failure, then: str, now: str
) -> None:
    with pytest.MonkeyPatch.context() as patch:
        before = job_in(tmp_path / "then", patch, selection, then)
        crash = crash_of(before, failure, is_old=True)
        assert replay_evidence.gap_in(ReplayOutcome(), before, crash) is None
        after = job_in(tmp_path / "now", patch, selection, now)
        assert replay_evidence.gap_in(ReplayOutcome(), after, crash) is not None


@pytest.mark.integration
@pytest.mark.parametrize(
    ("sanitizer", "active"),
    [("address", "AddressSanitizer"), ("undefined", "UndefinedBehaviorSanitizer")],
)
def test_a_binary_needs_the_sanitizer_that_saw_the_crash(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, sanitizer: str, active: str
) -> None:
    require("clang")
    monkeypatch.chdir(tmp_path)
    source = b"int LLVMFuzzerTestOneInput(char *data, long size) { return size && *data << size; }"
    command = ["clang", f"-fsanitize=fuzzer,{sanitizer}", "-xc", "-", "-o", "parse"]
    subprocess.run(command, input=source, check=True)
    case = replay_cases.ReplayCase(b"", selection_of("./parse"))
    job = replay_cases.job_of(case, discover(), open_home(tmp_path / ".fuzz"))
    for tool in ("AddressSanitizer", "UndefinedBehaviorSanitizer", "MemorySanitizer"):
        crash = crash_of(job, Failure("death", f"{tool} error", tool=tool), is_old=True)
        assert (replay_evidence.gap_in(ReplayOutcome(), job, crash) is None) == (tool == active), (
            tool
        )


PAGE, OWN = Reply(404, [], b"not found"), Reply(404, [], b"no such jar")
WELCOME = Reply(302, [("Location", "/welcome?next=x")], b"")


@pytest.mark.parametrize(
    ("reply", "unknown", "options_status", "is_handled"),
    [
        (Reply(422, [], b""), PAGE, 405, True),
        (OWN, PAGE, 404, True),
        (PAGE, PAGE, 405, True),
        (PAGE, PAGE, 404, False),
        (Reply(405, [], b""), PAGE, 405, False),
        (WELCOME, PAGE, 405, True),
        (WELCOME, WELCOME, 302, False),
        (Reply(302, [("location", "/login")], b""), PAGE, 405, False),
        (Reply(403, [], b"Not authenticated"), PAGE, 405, False),
        (Reply(403, [], b"outside of the folder"), PAGE, 405, True),
    ],
)
def test_a_response_counts_only_if_it_comes_from_the_handler(
    reply: Reply, unknown: Reply, options_status: int, is_handled: bool
) -> None:
    answers = {
        ("GET", UNKNOWN_PATH): unknown,
        ("OPTIONS", "/jars/1"): Reply(options_status, [], b""),
    }
    reason = why_turned_away(reply, "/jars/1", "", lambda method, path: answers[method, path])
    assert (not reason) == is_handled
