"""`triage verify`, `keep`, `accept`, `merge` and `split` on a user's project."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.store import crashes, load
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests.farm import ROOT, Example, Farm, write_project
from fuzzfarm.triage.tests.barrage import Ended, fire

pytestmark = pytest.mark.integration

FRAGILE = Example(
    """
    import pathlib

    FIXED = pathlib.Path(__file__).with_name("fixed")

    def number(data):
        return int(data[1:])

    def key(data):
        return {}[data]

    def make():
        def subject(data):
            if FIXED.exists():
                return
            if data[:1] == b"N":
                number(data)
            if data[:1] == b"K":
                key(data)
        return subject
    """,
    seeds=(b"Nx", b"Ky", b"-"),
)
MOODY = Example(
    """
    import os

    def make():
        def subject(data):
            if data == b"addr" and (id(make) >> 24) % 2:
                raise ValueError("in some processes")
            if data == b"time" and os.getpid() % 2:
                raise ValueError("sometimes")
        return subject
    """,
    seeds=(b"-",),
)


RUN = ("run", "fragile", "--executions", "20", "--jobs", "1")
"""A run of every seed, which is enough to hit each crash again, and of a few mutations."""


def make(folder: Path) -> Farm:
    """Create a project of two targets, and return a farm with its own state directory."""
    project = write_project(folder / "project", {"fragile": FRAGILE, "moody": MOODY})
    return Farm(folder / "home", project)


@pytest.fixture
def farm(tmp_path: Path) -> Farm:
    """Return a farm with an empty state directory."""
    return make(tmp_path)


@pytest.fixture(scope="module")
def hunted(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a state directory after one run of the fragile target."""
    farm = make(tmp_path_factory.mktemp("hunted"))
    assert farm.fuzz(*RUN).code == 1
    return farm.home


def found(farm: Farm, hunted: Path) -> tuple[Home, Crash, Crash]:
    """Give the farm that run's state. Return it with the crashes of `number` and `key`."""
    shutil.copytree(hunted, farm.home)
    home = open_home(farm.home)
    known = {
        crash.title.partition(":")[0]: crash for crash in crashes(home) if isinstance(crash, Crash)
    }
    number = known["ValueError in examples.fragile.subject.number"]
    return home, number, known["KeyError in examples.fragile.subject.key"]


@pytest.mark.nightly
def test_the_life_of_a_crash(farm: Farm, hunted: Path) -> None:
    """A crash is confirmed, then fixed when it stops failing, and regressed when it fails again."""
    home, number, _ = found(farm, hunted)
    done = farm.triage("verify", number.id, "--times", "4")
    code, out = done.code, done.stdout
    assert (code, "confirmed: 4 of 4 replays failed" in out) == (1, True)
    subject = farm.project / "examples" / "fragile" / "subject.py"
    broken = subject.read_text()
    assert "return int(data[1:])" in broken
    subject.write_text(broken.replace("return int(data[1:])", "return data[1:]"))
    done = farm.triage("verify", number.id)
    code, out = done.code, done.stdout
    assert (code, "fixed: 0 of 10 replays failed" in out) == (0, True)
    fixed = load(home, number.id)
    assert (fixed.reproduced, fixed.example.reproduced) == ("0/10", "4/4")
    assert [trial.reason for trial in fixed.trials.values() if trial.reason] == []
    subject.write_text(broken)
    done = farm.triage("verify", "--all", "--times", "2", "--json")
    code, out = done.code, done.stdout
    states = {item["crash"]: item["state"] for item in map(json.loads, out.splitlines())}
    assert code == 1
    assert states[number.id] == "regressed"


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("data", "reason"),
    [
        (b"addr", "differs between processes"),
        pytest.param(b"time", "differs within one process", marks=pytest.mark.nightly),
    ],
)
def test_a_nondeterministic_crash_is_flaky_with_a_suspected_cause(
    farm: Farm, data: bytes, reason: str
) -> None:
    """Variation between processes is distinguished from variation within one."""
    home = open_home(farm.home)
    import_one(home, farm, data)
    (made_up,) = crashes(home)
    output = ""
    for _ in range(30):  # repeat until some replays fail, which is random
        for crash in [item for item in crashes(home) if item.id != made_up.id] or [made_up]:
            output = farm.triage("verify", crash.id, "--times", "6").stdout
        if f"flaky (the result {reason}" in output:
            return
    raise AssertionError(output)


def import_one(home: Home, farm: Farm, data: bytes) -> None:
    """Store an occurrence of a crash of the moody target."""
    from fuzzfarm.harness.crashes.crash import Occurrence
    from fuzzfarm.harness.crashes.store import record
    from fuzzfarm.harness.failures.failure import Failure, Frame

    frame = Frame("examples.moody.subject", "make.<locals>.subject", 9)
    message = "in some processes" if data == b"addr" else "sometimes"
    failure = Failure("exception", "ValueError", message, frames=(frame,))
    own = ("examples.moody.subject",)
    record(home, Occurrence("moody", "read", "own", "own", None, failure, own, data, "r", 1.0))


def broken_promises(farm: Farm) -> str:
    """Return the fragile target's contract violations, without reusing earlier imports."""
    code = "from fuzzfarm.targets.discovery import contract, registry;" + (
        "print(contract.problems(registry.discover().found['fragile']))"
    )
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    command = [sys.executable, "-P", "-c", code]
    return subprocess.run(
        command, cwd=farm.project, env=environment, check=True, text=True, capture_output=True
    ).stdout


def test_a_kept_input_is_replayed_first(farm: Farm, hunted: Path) -> None:
    """Every later run replays it, even with a new state directory. So does the contract test."""
    _, number, _ = found(farm, hunted)
    done = farm.triage("keep", number.id)
    code, out = done.code, done.stdout
    path = farm.project / "examples" / "fragile" / "corpus" / "regressions" / "read" / number.id
    assert (code, str(path) in out) == (0, True)
    assert path.read_bytes() == number.data
    for seed in (farm.project / "examples" / "fragile" / "corpus" / "seeds").iterdir():
        seed.write_bytes(b"-")
    done = farm.fuzz(*RUN, "--home", str(farm.home) + "2")
    assert done.code == 1
    assert number.id in done.stdout
    assert number.id in broken_promises(farm)
    (farm.project / "examples" / "fragile" / "fixed").touch()
    assert broken_promises(farm) == "[]\n"


def test_an_accepted_crash_ends_no_run_with_1(farm: Farm, hunted: Path) -> None:
    """The crash is still counted, and a run reports when it stops occurring."""
    home, number, key = found(farm, hunted)
    reason = ("--reason", "known for years", "--upstream", "https://bugs.example/7")
    for crash in (number, key):
        assert farm.triage("accept", crash.id, *reason).code == 0
    before = load(home, number.id).count
    fresh = str(farm.home) + "2"
    done = farm.fuzz(*RUN, "--home", fresh)
    assert done.code == 0
    assert f"{number.id}  accepted" in done.stdout
    assert farm.fuzz(*RUN).code == 0
    assert load(home, number.id).count > before
    assert "accepted" in farm.triage("list").stdout
    assert "known for years https://bugs.example/7" in farm.triage("show", number.id).stdout
    alerts = farm.triage("export", "--format", "sarif")
    assert '"results":[]' in alerts.stdout
    assert alerts.stderr.endswith("open alerts: 2 accepted\n")
    assert "known for years" in farm.triage("export", number.id, "--format", "sarif").stdout
    (farm.project / "examples" / "fragile" / "fixed").touch()
    done = farm.fuzz(*RUN)
    assert done.code == 0
    assert f"{number.id} (ValueError in examples.fragile.subject.number" in done.stderr
    assert "no longer reproduces" in done.stderr
    assert farm.triage("accept", number.id, "--undo").code == 0
    assert farm.triage("accept", number.id, "--undo").code == 2


TWO_SUBJECTS = """
import dataclasses

fragile = dataclasses.replace(TARGET.subjects["own"], package="click")
sound = dataclasses.replace(fragile, adapter="examples.moody.subject:make", instrument=())
TARGET = dataclasses.replace(TARGET, subjects={"own": fragile, "sound": sound})
"""


@pytest.mark.nightly
def test_an_accepted_crash_is_gone_only_if_each_subject_of_its_package_passes(farm: Farm) -> None:
    folder = farm.project / "examples" / "fragile"
    with (folder / "__init__.py").open("a") as file:
        file.write(TWO_SUBJECTS)
    run = ("run", "fragile@*", "--executions", "3", "--jobs", "1")
    assert farm.fuzz(*run).code == 1
    assert farm.triage("accept", min(farm.crashes), "--reason", "known").code == 0
    assert "no longer reproduces" not in farm.fuzz(*run).stderr
    (folder / "fixed").touch()
    assert farm.fuzz(*run).stderr.count("no longer reproduces") == 1


@pytest.mark.nightly
def test_a_user_can_merge_and_split_crashes(farm: Farm, hunted: Path) -> None:
    """Merges and splits apply from then on, also in runs."""
    home, number, key = found(farm, hunted)
    assert farm.triage("merge", number.id, key.id, "--reason", "same cause").code == 0
    assert load(home, key.id) == load(home, number.id)
    assert load(home, key.id).count >= number.count + key.count
    fresh = Farm(farm.home.with_name("fresh"), farm.project)
    assert fresh.fuzz(*RUN).code == 1
    assert list(fresh.crashes) == [number.id]
    assert f"{key.id} is restored" in farm.triage("merge", number.id, "--undo").stdout
    for before in (number, key):  # with its own input and occurrences
        after = load(home, before.id)
        assert (after.data, after.fingerprint) == (before.data, before.fingerprint)
        assert after.count >= before.count
        assert after.aliases == before.aliases
    part = farm.triage("split", number.id, "--where", "subject.number").stdout
    assert load(home, number.id).id in part  # the old ID still refers to it
    assert load(home, number.id).id != number.id
    assert farm.triage("split", number.id, "--undo").code == 0
    assert load(home, number.id).id == number.id
    assert farm.triage("split", number.id, "--where", "subject.number").code == 0
    again = Farm(farm.home.with_name("again"), farm.project)
    assert again.fuzz(*RUN).code == 1
    assert number.id not in again.crashes
    assert key.id in again.crashes


MISTAKES = [
    (["verify"], "or --all, but not both"),
    (["verify", "X", "--all"], "or --all, but not both"),
    (["verify", "X", "--times", "0"], "--times 0"),
    (["accept", "X"], "--reason"),
    (["accept", "X", "--reason", " "], "--reason"),
    (["merge", "X"], "name another crash"),
    (["merge", "X", "X"], "name another crash"),
    (["merge", "X", "--undo"], "nothing to undo"),
    (["split", "X", "--where", ""], "--where"),
    (["split", "X", "--where", "a|b"], "--where"),
    (["split", "X", "--undo"], "nothing to undo"),
    (["keep", "crash-fff"], "no crash"),
]
"""The arguments, with X for the only stored crash, and the expected message."""


@pytest.fixture(scope="module")
def mistaken(tmp_path_factory: pytest.TempPathFactory) -> list[tuple[Ended, bool]]:
    """Run all mistakes in one process. Return each result, and whether the state is unchanged."""
    farm = make(tmp_path_factory.mktemp("mistaken"))
    commands, homes = [], []
    for number, (arguments, _) in enumerate(MISTAKES):
        home = open_home(farm.home.with_name(f"home-{number}"))
        import_one(home, farm, b"x")
        (crash,) = crashes(home)
        given = [crash.id if item == "X" else item for item in arguments]
        commands.append([*given, "--home", str(home.root)])
        homes.append((home, crash))
    ended = fire(farm.project, commands)
    kept = [list(crashes(home)) == [crash] for home, crash in homes]
    return list(zip(ended, kept, strict=True))


@pytest.mark.core
@pytest.mark.parametrize("number", range(len(MISTAKES)), ids=lambda at: " ".join(MISTAKES[at][0]))
def test_bad_input_is_one_line(mistaken: list[tuple[Ended, bool]], number: int) -> None:
    """The line names the bad value and the valid ones. The exit code is 2, and nothing changes."""
    ended, kept = mistaken[number]
    assert (ended.code, ended.stdout) == (2, "")
    assert MISTAKES[number][1] in ended.stderr
    assert ended.stderr.count("\n") == 1
    assert kept


def test_a_crash_of_an_unknown_target_is_reported(farm: Farm, tmp_path: Path) -> None:
    """Outside its project the target is unknown, so the message explains where to run."""
    home = open_home(farm.home)
    import_one(home, farm, b"x")
    (crash,) = crashes(home)
    elsewhere = Farm(farm.home, tmp_path)
    for verb in (["keep"], ["accept", "--reason", "r"]):
        done = elsewhere.triage(*verb, crash.id)
        code, err = done.code, done.stderr
        assert (code, "run this in the project" in err) == (2, True)
