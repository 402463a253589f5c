"""The sandbox as a user meets it: folders, reports, settings, and every command that runs code."""

from __future__ import annotations

import json
import os
import shlex

import pytest

from fuzzfarm.harness.sandbox import attempts, landlock
from fuzzfarm.harness.sandbox.policy import ATTEMPTS, Rules
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.tests.projects import (
    MODES,
    SEED,
    needs_landlock,
    snapshot,
    write_project,
)

DAMAGE = "(PROJECT / 'notes').write_text('lost')"
QUIET_DAMAGE = f"with contextlib.suppress(OSError): {DAMAGE}"


def with_notes(project):
    (project.folder / "notes").write_text("precious")
    return project


def notes(project):
    return (project.folder / "notes").read_text()


ORDINARY = """
assert open('notes').read() == 'precious'
assert open('../beside').read() == 'near'
os.makedirs('data', exist_ok=True)
assert os.listdir('data') == ['file']
assert sqlite3.connect('data/file').execute('SELECT count(*) FROM sqlite_master').fetchone() == (0,)
os.makedirs('new/deep', exist_ok=True)
pathlib.Path('new/deep/file').write_bytes(data)
os.replace('new/deep/file', 'moved')
shutil.move('moved', tempfile.mkdtemp())
shutil.rmtree('new')
pathlib.Path('forgotten').touch()
os.mkdir(tempfile.mktemp(), 0)
subprocess.run('echo x > by-shell && echo x > /dev/null && mktemp', shell=True, check=True)
import multiprocessing; multiprocessing.Lock()
sys.path.insert(0, os.getcwd())
import beside_the_target
assert beside_the_target.__file__ == str(PROJECT / 'beside_the_target.py')
for path, error in (('missing/file', FileNotFoundError), (PROJECT, IsADirectoryError)):
    with contextlib.suppress(error): open(path, 'w')
print('folders', os.getcwd(), tempfile.gettempdir())
"""


@pytest.mark.integration
@pytest.mark.parametrize("mode", MODES)
def test_ordinary_code_works_in_folders_of_its_own_that_are_removed(tmp_path, mode):
    project = with_notes(write_project(tmp_path, {"one": ORDINARY, "two": ORDINARY}))
    (tmp_path / "beside").write_text("near")
    (project.folder / "data").mkdir()
    (project.folder / "data/file").touch()
    (project.folder / "beside_the_target.py").touch()
    before = snapshot(project.folder)
    run = project.run("mine", FUZZ_SANDBOX=mode)
    assert (run.code, run.of("CrashFound"), run.of("AttemptBlocked")) == (0, [], [])
    assert snapshot(project.folder) == before
    assert list(project.temporary.iterdir()) == []
    logs = [path.read_text() for path in project.folder.glob(".fuzz/runs/*/jobs/*/*/log.txt")]
    lines = {line for log in logs for line in log.splitlines() if line.startswith("folders ")}
    assert len({folder for line in lines for folder in line.split()[1:]}) == 4


@pytest.mark.integration
def test_files_that_an_adapter_creates_stay_usable_by_their_relative_names(tmp_path):
    check = "shutil.rmtree('work'); os.mkdir('work'); open('log', 'a').write('more')"
    project = write_project(tmp_path, {"one": check}, adapter="os.mkdir('work'); open('log', 'w')")
    before = snapshot(project.folder)
    run = project.run("mine")
    assert (run.code, run.of("AttemptBlocked")) == (0, [])
    assert snapshot(project.folder) == before


@pytest.mark.integration
@pytest.mark.core
@needs_landlock
def test_a_process_that_an_adapter_starts_is_confined(tmp_path):
    adapter = "os.system(f'echo lost > {PROJECT}/notes')"
    project = with_notes(write_project(tmp_path, {"one": "pass"}, adapter=adapter))
    assert project.run("mine").code == 0
    assert notes(project) == "precious"


@pytest.mark.integration
def test_a_replay_does_not_see_the_files_of_the_one_before(tmp_path):
    check = "assert not os.path.exists('mark'); open('mark', 'w'); raise KeyError(data)"
    project = write_project(tmp_path, {"one": check})
    (crash,) = project.run("mine", executions=2).of("CrashFound")
    done = project.command("verify", crash["crash"], "--times", "8", "--json", room="triage")
    assert json.loads(done.stdout)["failed"] == 8


@pytest.mark.integration
def test_the_summary_reports_an_attempt_once_with_its_input_and_the_setting(tmp_path):
    check = "with contextlib.suppress(OSError): (PROJECT / 'out' / data.hex()).touch()"
    project = write_project(tmp_path, {"one": check})
    (project.folder / "out").mkdir()
    farm = Farm(project.folder / ".fuzz", project.folder)

    def both_have_fuzzed():
        progress = farm.said("Progress") if farm.journals() else []
        return len({it["job"] for it in progress if it["executions"] > 100}) == 2

    done = farm.hunt("run", "mine", "--minutes", "4", "--jobs", "2", until=both_have_fuzzed)
    assert (done.stdout + done.stderr).count("the sandbox blocked") == 1
    first, shown, replay, setting = done.stdout.splitlines()[:4]
    assert first.startswith("mine:one@own: the sandbox blocked an attempt to create ")
    assert shown.startswith("  input of ")
    assert 'set write = ["out"] under [tool.fuzzfarm' in setting
    again = project.command(*shlex.split(replay)[1:])
    assert again.stderr.splitlines()[0] == first


@pytest.mark.integration
def test_an_error_from_the_sandbox_is_no_crash_and_a_mostly_blocked_job_does_not_pass(tmp_path):
    check = f"try: {DAMAGE}\nexcept OSError as error: raise RuntimeError('not saved') from error"
    project = with_notes(write_project(tmp_path, {"one": check}))
    code = project.folder / "mine/code.py"
    code.write_text(code.read_text().replace("if not data.startswith(b'the')", "if False"))
    done = project.command("run", "mine", "--executions", "300")
    assert done.returncode == 3
    assert "mine:one@own: did not test its subject" in done.stdout
    assert "0 new crashes" in done.stdout
    (project.folder / "input").write_bytes(SEED)
    replayed = project.command("replay", "input", "mine")
    assert replayed.returncode == 3
    assert "the input did not run to completion" in replayed.stderr
    assert notes(project) == "precious"


@pytest.mark.nightly
@needs_landlock
def test_every_command_that_runs_the_code_confines_it(tmp_path):
    check = f"os.system(f'echo lost > {{PROJECT}}/notes')\n{QUIET_DAMAGE}\nraise KeyError(data)"
    project = with_notes(write_project(tmp_path, {"one": check}, declared=""))
    crash = project.run("mine", executions=2).of("CrashFound")[0]["crash"]
    commands = [
        ("harness", "replay", crash),
        ("harness", "coverage", "mine"),
        ("triage", "verify", crash, "--times", "1"),
        ("triage", "minimize", crash),
    ]
    for room, *words in commands:
        done = project.command(*words, room=room)
        assert done.stderr.count("the sandbox blocked an attempt to write to") == 1, done.stderr
        assert "  input of " in done.stderr
        assert notes(project) == "precious"
        assert list(project.temporary.iterdir()) == []
    assert project.command("replay", crash, "--no-sandbox").returncode == 1
    assert notes(project) == "lost"


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("mode", MODES)
def test_an_undeclared_target_may_write_to_the_temporary_and_cache_folders_only(tmp_path, mode):
    check = f"""
    pathlib.Path({str(tmp_path)!r}, 'tmp/fixed-name').touch()
    pathlib.Path.home().joinpath('.cache/library').mkdir(exist_ok=True)
    with contextlib.suppress(OSError): pathlib.Path.home().joinpath('.profile').touch()
    """
    project = write_project(tmp_path, {"one": check}, declared="")
    run = project.run("mine", FUZZ_SANDBOX=mode)
    assert run.code == 0
    assert (project.temporary / "fixed-name").exists()
    assert {path.name for path in (tmp_path / "user").iterdir()} == {".cache"}
    assert (tmp_path / "user/.cache/library").is_dir()
    assert [it["resource"] for it in run.of("AttemptBlocked")] == [str(tmp_path / "user/.profile")]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("declared", "settings"),
    [
        ("permissions=Permissions(),", 'write = ["notes", "out", "$UNSET/"]'),
        ("permissions=Permissions(write=('notes',)),", 'write = ["$OUT"]'),
    ],
)
def test_settings_and_declarations_allow_just_their_paths(tmp_path, declared, settings):
    check = "open('notes', 'w').write('new'); open('out/file', 'w'); os.system('rm mine/code.py')"
    project = with_notes(write_project(tmp_path, {"one": check}, declared))
    project.allow(settings)
    run = project.run("mine", OUT=str(project.folder / "out"))
    assert (run.code, run.of("AttemptBlocked")) == (0, [])
    assert notes(project) == "new"
    assert (project.folder / "out/file").exists()
    assert (project.folder / "mine/code.py").exists() == (landlock.abi() >= landlock.MINIMUM_ABI)


@pytest.mark.integration
def test_the_permissions_of_a_check_replace_those_of_its_target(tmp_path):
    check = "pathlib.Path.home().joinpath('.cache/mark').touch(); open('notes', 'w')"
    declared = "permissions=Permissions(write=('notes',)),"
    project = with_notes(write_project(tmp_path, {"one": check}, declared))
    target = project.folder / "mine/__init__.py"
    own = '"a check", permissions=Permissions(system_folders=True)'
    target.write_text(target.read_text().replace('"a check"', own))
    (blocked,) = project.run("mine").of("AttemptBlocked")
    assert (blocked["setting"], notes(project)) == ('write = ["file:notes"]', "precious")
    assert (tmp_path / "user/.cache/mark").exists()


@pytest.mark.parametrize(
    ("settings", "variable", "line"),
    [
        ('write = "out"', "", "write = 'out' has the wrong type: give a list of non-empty strings"),
        ("netwerk = true", "", "has the unknown key 'netwerk': use write, connect, network"),
        ('write = ["pyproject.toml/a"]', "", "cannot be created: Not a directory"),
        ("", "maybe", "FUZZ_SANDBOX=maybe is not a mode: use on, python or off"),
    ],
)
def test_a_wrong_setting_is_one_line(tmp_path, settings, variable, line):
    project = write_project(tmp_path, {"one": "pass"})
    project.allow(settings)
    done = project.command("run", "mine", FUZZ_SANDBOX=variable)
    assert (done.returncode, done.stdout, len(done.stderr.splitlines())) == (2, "", 1)
    assert line in done.stderr


HYPOTHESIS_TESTS = """
import pathlib
from hypothesis import given, strategies as st

@given(st.integers())
def test_saves(number):
    pathlib.Path("notes").write_text("changed")

@given(st.integers())
def test_fails(number):
    pathlib.Path("scratch").touch()
    assert number < 10
"""


@pytest.mark.integration
@pytest.mark.parametrize("opted_in", [False, True])
def test_hypothesis_tests_are_confined_only_on_request(tmp_path, opted_in):
    project = with_notes(write_project(tmp_path, {"one": "pass"}))
    project.allow(f"tests = {json.dumps(opted_in)}")
    (project.folder / "test_mine.py").write_text(HYPOTHESIS_TESTS)
    run = project.run("test_mine.py", executions=50)
    assert len(run.of("CrashFound")) == 1
    assert len(run.of("AttemptBlocked")) == opted_in
    assert notes(project) == ("precious" if opted_in else "changed")
    assert (project.folder / "scratch").exists() != opted_in
    assert any((project.folder / ".hypothesis/examples").iterdir())


@pytest.mark.parametrize(
    ("mode", "expected"),
    [
        pytest.param("on", "Landlock (ABI ", marks=needs_landlock),
        ("python", "Python-level guard only"),
        ("off", "turned off"),
    ],
)
def test_doctor_shows_the_active_protection(monkeypatch, mode, expected):
    from fuzzfarm.harness.jobs import sandbox_probe

    monkeypatch.setenv("FUZZ_SANDBOX", mode)
    assert expected in sandbox_probe.protections()[0].detail


def test_without_mounts_a_folder_with_a_protected_one_is_split(tmp_path):
    for name in ("other", "a/sibling", "a/project/out"):
        (tmp_path / name).mkdir(parents=True)
    rules = Rules([str(tmp_path), str(tmp_path / "a/project/out")], [str(tmp_path / "a/project")])
    parts = {os.path.relpath(path, tmp_path) for path in landlock.without_holes(rules)}
    assert parts == {"other", "a/sibling", "a/project/out"}


def test_the_attempts_of_a_job_are_bounded_and_damaged_records_are_skipped(tmp_path):
    (tmp_path / ATTEMPTS).mkdir()
    (tmp_path / ATTEMPTS / "noise").write_text("[1")
    for number in range(50):
        attempt = attempts.Attempt("job", "create", f"/{number}/a", "setting", b"\xff")
        attempts.record(str(tmp_path), attempt, scope=f"/{number}")
    unread = attempts.Unread(str(tmp_path))
    assert [attempt.data for attempt in unread.take()] == [b"\xff"] * attempts.MAX_PER_JOB
    assert list(unread.take()) == []


@pytest.mark.integration
@needs_landlock
def test_a_timer_does_not_break_connections_that_the_monitor_examines(tmp_path):
    check = """
    import signal
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = server.getsockname()
        for _ in range(500):
            with socket.create_connection(address) as client:
                client.getpeername()
                server.accept()[0].close()
    signal.setitimer(signal.ITIMER_REAL, 0)
    socket.socket().connect(address)  # refused
    """
    project = write_project(tmp_path, {"one": check})
    (crash,) = project.run("mine", executions=2).of("CrashTold")
    assert crash["code"].endswith("# refused")
    assert "connects.py" not in project.command("replay", crash["crash"]).stdout
