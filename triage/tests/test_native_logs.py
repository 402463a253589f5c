"""Native reports in `triage import` and `triage fingerprint`, their privacy and their older IDs."""

from __future__ import annotations

import base64
import pathlib

import pytest

from fuzzfarm.harness.crashes.crash import Crash, of
from fuzzfarm.harness.crashes.store import crashes, join, load, record
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import VERSION, fingerprint
from fuzzfarm.harness.failures.native_reports import last_dump
from fuzzfarm.harness.failures.tests.test_native_names import EXPECTED, in_ci, parsed, report
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.triage.github import sensitive
from fuzzfarm.triage.tests.filing import occurrence
from fuzzfarm.triage.tests.stores import ran

FRAMES = """Traceback (most recent call last):
  File "/srv/shop/main.py", line 3, in <module>
    total()
  File "/srv/shop/amounts.py", line 6, in total
    return int(whole)
"""
ERROR = "ValueError: invalid literal for int() with base 10: 'x'\n"


@pytest.fixture
def home(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Home:
    monkeypatch.setenv("FUZZ_HOME", str(tmp_path / "home"))
    return open_home(tmp_path / "home")


def stored(home: Home) -> list[Crash]:
    return [crash for crash in crashes(home) if isinstance(crash, Crash)]


def name_of(text: str) -> str | None:
    failure = read(text)
    return fingerprint(failure, ()) if failure else None


@pytest.mark.integration
def test_a_folder_of_logs_is_imported_as_one_crash_for_each_bug(
    home: Home, tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    names = ("clang-O0-name", "gcc-name", "go-Row", "rust-debug-entry")
    (logs := tmp_path / "logs").mkdir()
    for name in names:
        (logs / f"{name}.log").write_text(in_ci(report(name)))
    assert "3 new" in ran(capsys, "import", str(logs))[1]
    again = ran(capsys, "import", str(logs / "go-Row.log"))
    assert "0 new, 0 changed, 1 already known" in again[1]
    assert {crash.fingerprint for crash in stored(home)} == {EXPECTED[name] for name in names}
    assert sum(crash.count for crash in stored(home)) == len(names)
    assert "imported from a report" not in ran(capsys, "verify", "--all")[2]
    code, _, error = ran(capsys, "minimize", stored(home)[0].id)
    assert code == 2
    assert "imported from a report" in error


@pytest.mark.integration
def test_a_report_whose_input_passes_is_kept_with_that_input(
    home: Home, tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    data = b"+OK\r\n"
    log = tmp_path / "ci.log"
    log.write_text(f"{report('clang-O0-name')}Base64: {base64.b64encode(data).decode()}\n")
    assert ran(capsys, "import", str(log), "--on", "resp:parse@reference")[0] == 0
    assert [(crash.target, crash.data) for crash in stored(home)] == [("report", data)]


@pytest.mark.parametrize(
    "line",
    [
        'INFO:     127.0.0.1:52000 - "GET /health HTTP/1.1" 200 OK',
        "DEBUG:root:connected",
        "nginx: worker started",
        "Listening",
        "Note: retrying",
        "java.lang.IllegalStateException: closed",
        "[12:00:01] GET /health",
        "thread 'tokio' panicked at src/pool.rs:3:1:",
    ],
)
def test_a_line_of_another_program_is_never_the_exception(line: str) -> None:
    assert name_of(f"{FRAMES}{line}\n{ERROR}") == name_of(FRAMES + ERROR)
    assert "exception" not in (name_of(f"{FRAMES}{line}\n") or "")


def test_an_exception_with_an_unusual_name_is_still_read() -> None:
    for source, error in (("raise stop(3)", "stop: 3"), ("raise found", "Boom: 3")):
        failure = read(f"{FRAMES.replace('return int(whole)', source)}INFO: up\n{error}\n")
        assert failure is not None
        assert failure.type == error.partition(":")[0]


def test_the_traceback_that_atheris_prints_has_its_name() -> None:
    banner, exited = " === Uncaught Python exception: ===\n", "==1== ERROR: libFuzzer: fuzz target"
    assert name_of(f"{banner}{ERROR}{FRAMES}{ERROR}\n{exited} exited\n") == name_of(FRAMES + ERROR)


def test_memory_errors_and_races_are_private() -> None:
    private = """clang-O0-name clang-O0-free clang-O0-wild clang-O0-abort msan-uninit tsan-race
        ubsan-index python-ext go-Race go-Maps go-Wild"""
    public = """clang-O0-null clang-O0-arrays clang-O0-leak-name clang-O0-assert clang-O0-header
        clang-O0-huge clang-O0-exit ubsan-abort spin-p1 rust-fuzz-unwrap go-Row go-fuzzTrip"""
    registry = discover()
    withheld = [
        name
        for name in (*private.split(), *public.split())
        if sensitive.reason(
            of(occurrence(target="libfuzzer", failure=parsed(report(name)))),
            registry,
            trust_unknown=True,
        )
    ]
    assert withheld == private.split()
    assert sensitive.reason(of(occurrence(failure=parsed(report("clang-O0-null")))), registry)


def as_version_8(name: str) -> Failure:
    found = last_dump(report(name).splitlines())
    assert found is not None
    return found[1]


@pytest.mark.parametrize("name", ["clang-O0-free", "clang-O0-arrays", "assert-abrt"])
def test_a_crash_of_version_8_keeps_its_id_as_an_alias(home: Home, name: str) -> None:
    old = of(occurrence(failure=as_version_8(name)))
    join(home, old)
    file = home.crash(old.id) / "crash.json"
    version = '"fingerprint_version": '
    file.write_text(file.read_text().replace(f"{version}{VERSION}", f"{version}8"))
    assert old.id in (load(home, old.id).id, *load(home, old.id).aliases)
    record(home, occurrence(failure=parsed(report(name))))
    (crash,) = stored(home)
    assert crash.fingerprint == EXPECTED[name] != old.fingerprint
    assert old.id in crash.aliases
