"""A user's mistake gets one line that names the bad value, the valid ones and the fix."""

from __future__ import annotations

import pathlib

import pytest

from fuzzfarm.harness.tests.farm import Done, Farm
from fuzzfarm.harness.tests.many import run_all

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory, project: pathlib.Path) -> Farm:
    """Create a state directory with the crashes of one short run, which no mistake may change."""
    farm = Farm(tmp_path_factory.mktemp("shared") / "home", project)
    done = farm.fuzz("run", "once", "--executions", "100")
    assert done.code == 1, done.stderr
    assert len(farm.crashes) == 1
    return farm


MISTAKES: list[tuple[list[str], int, list[str]]] = [
    (["run", "canari"], 2, ["'canari'", "canary"]),
    (["run", "nothing-like-it"], 2, ["'nothing-like-it'", "fuzz list"]),
    (["run", "canary:sign"], 2, ["'sign'", "sing"]),
    (["run", "canary@referense"], 2, ["'referense'", "reference"]),
    (["run", "canary:"], 2, ["'canary:'", "target[:check]"]),
    (["run", "@reference"], 2, ["'@reference'", "target[:check]"]),
    (["run", ""], 2, ["empty", "target[:check]"]),
    (["run", "resp@redis-py=5"], 2, ["==VERSION"]),
    (["run", "resp@redis-py==x"], 2, ["'x'", "exact version such as 1.2.3"]),
    (["run", "resp@redis-py=="], 2, ["no version"]),
    (["run", "clean@own==1.0"], 2, ["not from a package", "leave out"]),
    (["run", "resp@tcp://example.org:6379"], 2, ["this machine"]),
    (["run", "resp@tcp://localhost"], 2, ["malformed address"]),
    (["run", "clean", "--minutes", "0"], 2, ["--minutes 0", "--minutes 5"]),
    (["run", "clean", "--minutes", "-1"], 2, ["--minutes -1", "--minutes 5"]),
    (["run", "clean", "--minutes", "nan"], 2, ["--minutes nan", "--minutes 5"]),
    (["run", "clean", "--minutes", "inf"], 2, ["--minutes inf", "--minutes 5"]),
    (["run", "clean", "--seconds", "0.1"], 2, ["--seconds 0.1", "at least"]),
    (["run", "clean", "--minutes", "1s"], 2, ["--minutes 1s", "at least 3 seconds"]),
    (["run", "clean", "--minutes", "1", "--seconds", "5"], 2, ["--minutes", "--seconds"]),
    (["run", "clean", "--jobs", "0"], 2, ["--jobs 0", "1 or more"]),
    (["run", "clean", "--jobs", "-3"], 2, ["--jobs -3", "1 or more"]),
    (["run", "clean", "--seeds", "/proc/version"], 2, ["/proc/version", "folder"]),
    (["run", "clean", "--seeds", "absent"], 2, ["absent", "folder"]),
    (["run", "clean", "--home", "/proc/x"], 2, ["/proc/x", "--home DIR"]),
    (["run", "clean", "--home", "/proc/version/x"], 2, ["/proc/version/x", "--home DIR"]),
    (["run", "clean", "--with", "not a requirement!"], 2, ["'not a requirement!'", "hiredis<3"]),
    (["run", "clean", "--with", "x @ https://example.org/x.whl"], 2, ["URL or path", "version"]),
    (["replay", "crash-absent"], 2, ["crash-absent"]),
    (["replay", "pyproject.toml"], 2, ["pyproject.toml", "fuzz replay pyproject.toml"]),
    (["replay", "examples"], 2, ["examples"]),
    (["replay", "pyproject.toml", "canari"], 2, ["'canari'", "canary"]),
    (["replay", "pyproject.toml", "resp"], 2, ["name one of them"]),
    (["replay", "pyproject.toml", "clean", "--times", "0"], 2, ["--times 0"]),
]


@pytest.fixture(scope="module")
def results(shared: Farm) -> dict[tuple[str, ...], Done]:
    """Run each command line and return its result.

    Check that no run starts and no state is lost.
    """
    commands = [arguments for arguments, _, _ in MISTAKES]
    before = shared.crashes, shared.journals()
    ended = run_all("fuzz", shared.project, commands, shared.home)
    assert (shared.crashes, shared.journals()) == before
    return dict(zip(map(tuple, commands), ended, strict=True))


@pytest.mark.core_cases(
    "run nothing-like-it",
    "run canary:sign",
    "run canary@referense",
    "run canary:",
    "run @reference",
    "run ",
    "run resp@redis-py=5",
    "run resp@redis-py==x",
    "run resp@redis-py==",
    "run clean@own==1.0",
    "run resp@tcp://example.org:6379",
    "run resp@tcp://localhost",
    "run clean --minutes 0",
    "run clean --minutes -1",
    "run clean --minutes nan",
    "run clean --minutes inf",
    "run clean --seconds 0.1",
    "run clean --minutes 1s",
    "run clean --minutes 1 --seconds 5",
    "run clean --jobs 0",
    "run clean --jobs -3",
    "run clean --seeds /proc/version",
    "run clean --seeds absent",
    "run clean --home /proc/x",
    "run clean --home /proc/version/x",
    "run clean --with not a requirement!",
    "run clean --with x @ https://example.org/x.whl",
    "replay crash-absent",
    "replay pyproject.toml",
    "replay examples",
    "replay pyproject.toml canari",
    "replay pyproject.toml resp",
    "replay pyproject.toml clean --times 0",
)
@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    MISTAKES,
    ids=[" ".join(item[0]) or "empty" for item in MISTAKES],
)
def test_a_mistake_is_reported_in_one_line(
    results: dict[tuple[str, ...], Done], arguments: list[str], code: int, words: list[str]
) -> None:
    """The line goes to stderr, and names the bad value and the fix."""
    done = results[tuple(arguments)]
    assert done.code == code, done.stderr
    assert done.line.startswith("fuzz: ")
    assert done.stdout == ""
    for word in words:
        assert word in done.line


WRONG_USE = [["replay"], ["ruin"], ["run", "clean", "--minutes", "many"]]


@pytest.mark.parametrize("arguments", WRONG_USE, ids=" ".join)
def test_wrong_use_prints_the_usage(shared: Farm, arguments: list[str]) -> None:
    """The exit code is 2, and there is no traceback."""
    done = shared.fuzz(*arguments)
    assert done.code == 2
    assert "Usage: fuzz" in done.stderr
    assert "Traceback" not in done.stderr


REFUSED = [
    ("import_raises", 2, ["ValueError: a check that cannot be imported", "check.py:1"]),
    ("import_ends", 2, ["exit 5", "log.txt"]),
    ("make_raises", 2, ["OSError: no device", "subject:make"]),
    ("needs_absent", 3, ["absent_package_q", "pip install absent_package_q"]),
    ("mutator_raises", 2, ["ZeroDivisionError: a mutator of the user", "mutator:mutate"]),
    ("mutator_long", 2, ["1000 bytes", "max_size", "mutator:mutate"]),
    ("mutator_wrong", 2, ["NoneType", "instead of bytes", "mutator:mutate"]),
]


def check_refusal(farm: Farm, done: Done, name: str, words: list[str]) -> None:
    """Check that the rejection appears once on stderr and once in the event log."""
    (line,) = [line for line in done.stderr.splitlines() if "cannot run" in line]
    assert line.startswith(f"{name}:read@own: cannot run: ")
    (refused,) = farm.said("JobRefused")
    for word in words:
        assert word in line
        assert word in refused["message"]
    assert "Traceback" not in done.stderr
    assert f"{name}:read@own: did not run: " in done.stdout


@pytest.mark.core_cases("import_ends", "mutator_raises")
@pytest.mark.parametrize(("name", "code", "words"), REFUSED, ids=[item[0] for item in REFUSED])
def test_a_job_that_cannot_run_gives_the_reason(
    farm: Farm, name: str, code: int, words: list[str]
) -> None:
    """The exit code is 2 for broken code and 3 for a missing requirement.

    If it is the only job, the run ends early.
    """
    done = farm.fuzz("run", name, "--executions", "9")
    assert done.code == code, done.stderr
    check_refusal(farm, done, name, words)
    (finished,) = farm.said("RunFinished")
    assert finished["reason"] == "nothing-left"
    assert farm.crashes == {}


def test_a_job_that_cannot_run_stops_no_other(farm: Farm) -> None:
    """The other jobs finish and find their crashes, so the run exits with code 1."""
    done = farm.fuzz("run", "import_raises", "once", "--executions", "100", "--jobs", "1")
    assert done.code == 1, done.stdout
    check_refusal(farm, done, "import_raises", ["ValueError"])
    assert [record["target"] for record in farm.crashes.values()] == ["once"]
    assert [event["executions"] for event in farm.said("JobFinished")] == [100]


def test_replay_rejects_what_cannot_run(farm: Farm, tmp_path: pathlib.Path) -> None:
    """One line gives the reason, which also determines the exit code."""
    file = tmp_path / "input"
    file.write_bytes(b"x")
    for name, code, words in REFUSED[:1] + REFUSED[2:4]:
        done = farm.fuzz("replay", str(file), name)
        assert done.code == code
        for word in words:
            assert word in done.line
    assert farm.fuzz("replay", str(file), "import_ends").code == 2


@pytest.mark.core
def test_a_version_that_does_not_exist_is_missing(farm: Farm) -> None:
    """One line names the version, the exit code is 3, and the state directory is unchanged."""
    done = farm.fuzz("run", "resp:parse@redis-py==0.0.1.dev99", "--seconds", "5")
    assert done.code == 3, done.stderr
    assert "0.0.1.dev99" in done.line
    assert list((farm.home / "crashes").glob("crash-*")) == []


@pytest.mark.core
def test_a_home_below_a_file_cannot_be_written(farm: Farm, tmp_path: pathlib.Path) -> None:
    """The error comes at once and suggests an alternative. The file is unchanged."""
    file = tmp_path / "file"
    file.write_text("mine", encoding="utf-8")
    done = farm.fuzz("run", "clean", "--home", str(file / "home"))
    assert done.code == 2
    assert str(file / "home") in done.line
    assert file.read_text(encoding="utf-8") == "mine"
