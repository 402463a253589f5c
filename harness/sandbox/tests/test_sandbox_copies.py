"""Private copies of logs and databases, and the advice for files that get none."""

from __future__ import annotations

import contextlib
import json
import os
import sqlite3
import sys

import pytest

from fuzzfarm.harness.sandbox.overlay import Overlay
from fuzzfarm.harness.tests.projects import (
    MODES,
    SEED,
    needs_landlock,
    snapshot,
    write_project,
    write_target,
)
from fuzzfarm.targets.support.data_files import MAX_COPIED_BYTES

WRITERS = {
    "append": """
        for path in ('old.log', PROJECT / 'old.log', PROJECT / 'data/history'):
            with open(path, 'a') as file: file.write('more')
        assert open('old.log').read().startswith('oldmoremore')
        assert (PROJECT / 'data/history').read_text().endswith('more')
        assert 'history' in os.listdir('data') and list(PROJECT.glob('data/hist*'))
        """,
    "folders": """
        os.makedirs(PROJECT / 'var/run', exist_ok=True)
        (PROJECT / 'var/run/state').write_bytes(data)
        with tempfile.NamedTemporaryFile(dir=PROJECT / 'var/run', delete=False) as file: pass
        os.replace(file.name, PROJECT / 'var/run/empty')
        assert sorted(os.listdir(PROJECT / 'var/run')) == ['empty', 'state']
        shutil.copy2(PROJECT / 'var/run/state', PROJECT / 'var/copy')
        shutil.rmtree(PROJECT / 'var')
        os.makedirs(PROJECT / 'data/a/b'); os.removedirs(PROJECT / 'data/a/b')
        assert not (PROJECT / 'var').exists() and not os.path.exists('data/a')
        """,
    "rotation": """
        import logging.handlers
        for path in (PROJECT / 'old.log', 'data/trace.out'):
            handler = logging.handlers.RotatingFileHandler(path, maxBytes=9, backupCount=2)
            for text in ('first', 'second', 'third', 'fourth'):
                handler.emit(logging.makeLogRecord({'msg': text}))
            handler.close()
            texts = [open(f'{path}{end}').read() for end in ('', '.1', '.2')]
            assert texts == ['fourth\\n', 'third\\n', 'second\\n']
        os.remove(PROJECT / 'old.log')
        assert not os.path.exists('old.log') and 'old.log' not in os.listdir(PROJECT)
        """,
    "database": """
        for name in ('data/rows', f'file:{PROJECT}/data/rows?mode=rw', PROJECT / 'new.db'):
            with contextlib.closing(sqlite3.connect(name, uri=True)) as database, database:
                if name == PROJECT / 'new.db': database.execute('PRAGMA journal_mode=WAL')
                database.execute('CREATE TABLE IF NOT EXISTS t (a)')
                database.execute('INSERT INTO t VALUES (2)')
        rows = sqlite3.connect('file:data/rows?mode=ro', uri=True).execute('SELECT a FROM t')
        assert rows.fetchall()[:3] == [(1,), (2,), (2,)]
        """,
}


def with_data(project):
    (project.folder / "data").mkdir()
    (project.folder / "old.log").write_text("old")
    with contextlib.closing(sqlite3.connect(project.folder / "data/rows")) as database:
        database.executescript("CREATE TABLE t (a); INSERT INTO t VALUES (1)")
    return project


def notices(run):
    return [event["message"] for event in run.of("Noticed") if "copies" in event["message"]]


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("mode", [MODES[0], pytest.param("python", marks=pytest.mark.nightly)])
def test_logs_and_databases_work_on_private_copies(tmp_path, mode):
    project = with_data(write_project(tmp_path, WRITERS))
    before = snapshot(project.folder)
    run = project.run("mine", FUZZ_SANDBOX=mode)
    assert (run.of("CrashTold"), run.of("AttemptBlocked"), run.code) == ([], [], 0)
    assert snapshot(project.folder) == before
    (notice,) = notices(run)
    assert "data/history, data/rows, " in notice


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("adapter", "check"),
    [
        (
            "global log; log = open('old.log', 'a', buffering=1); log.write('import\\n')",
            "log.write('check\\n'); is_fresh = open('old.log').read() == 'oldimport\\ncheck\\n'",
        ),
        pytest.param(
            "global db; db = sqlite3.connect(PROJECT / 'data/rows', isolation_level=None)",
            "db.execute('INSERT INTO t VALUES (2)')\n"
            "is_fresh = db.execute('SELECT count(*) FROM t').fetchone() == (2,)",
            marks=pytest.mark.nightly,
        ),
    ],
    ids=["log", "database"],
)
def test_each_replay_starts_from_the_users_file(tmp_path, adapter, check):
    checks = {"one": f"{check}\nif is_fresh: raise KeyError(1)"}
    project = with_data(write_project(tmp_path, checks, adapter=adapter))
    before = snapshot(project.folder)
    (crash,) = project.run("mine", executions=2).of("CrashFound")
    done = project.command("verify", crash["crash"], "--times", "3", "--json", room="triage")
    assert json.loads(done.stdout)["failed"] == 3
    assert snapshot(project.folder) == before


@pytest.mark.nightly
def test_minimizing_and_coverage_use_private_copies(tmp_path):
    adapter = "global db; db = sqlite3.connect('data/rows'); db.execute('CREATE TABLE new (a)')"
    check = "db.execute('DELETE FROM t'); db.commit(); open('old.log', 'a'); raise KeyError(1)"
    project = with_data(write_project(tmp_path, {"one": check}, adapter=adapter))
    before = snapshot(project.folder)
    (crash,) = project.run("mine", executions=2).of("CrashFound")
    for room, *words in (("triage", "minimize", crash["crash"]), ("harness", "coverage", "mine")):
        done = project.command(*words, room=room)
        assert (done.returncode, "sandbox" in done.stderr) == (0, False), done.stderr
    assert snapshot(project.folder) == before


@pytest.mark.integration
@pytest.mark.core
def test_a_path_from_the_input_is_blocked_and_reaches_the_detector(tmp_path):
    code = """
    import os
    LOGS = os.path.join(os.path.dirname(__file__), 'logs')
    os.makedirs(LOGS, exist_ok=True)
    def check(data, subject):
        if data.isascii() and b'\\0' not in data and len(data) < 99:
            try: open(os.path.join(LOGS, data.decode() + '.log'), 'a').close()
            except FileNotFoundError: pass
    """
    project = write_target(tmp_path, "{'one': Fuzz('mine.code:check', 'a check')}", code)
    run = project.run("mine", executions=300)
    assert ["path traversal" in it["title"] for it in run.of("CrashFound")] == [True]
    assert 'write = ["mine/logs"]' in [it["setting"] for it in run.of("AttemptBlocked")]
    assert not (project.folder / "mine/logs").exists()


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("name", ["state.json", pytest.param("STATE", marks=pytest.mark.nightly)])
def test_the_advice_allows_one_file_that_need_not_exist(tmp_path, name):
    check = f"""
    path = PROJECT / {name!r}
    assert not path.exists() or path.read_text() == 'saved'
    path.write_text('saved')
    with contextlib.suppress(OSError): (PROJECT / 'pyproject.toml').unlink()
    """
    project = write_project(tmp_path, {"one": check})
    (attempt,) = project.run("mine").of("AttemptBlocked")
    project.allow(attempt["setting"].replace("]", ', "unused.log"]'))
    run = project.run("mine")
    assert [it["action"] for it in run.of("AttemptBlocked")] == ["delete"]
    assert not run.of("CrashFound")
    assert (project.folder / name).read_text() == "saved"
    assert (project.folder / "pyproject.toml").exists()
    assert not (project.folder / "unused.log").exists()


def test_copying_is_bounded(tmp_path):
    large, overlay = tmp_path / "large.db", Overlay(str(tmp_path / "copies"))
    large.touch()
    os.truncate(large, MAX_COPIED_BYTES + 1)
    assert overlay.take_database(str(large)) is None
    assert overlay.take(str(large), keeps_content=False) == f"{overlay.folder}{large}"


IN_SHELL = "echo a >> old.log && echo b > data/new && LOGGED=1 "
SERVER = """
import os, socket, sqlite3, sys
if 'LOGGED' not in os.environ:
    here = os.path.dirname(os.path.realpath(__file__))
    open(os.path.join(here, 'old.log'), 'a').write('started')
    sqlite3.connect('data/rows').execute('CREATE TABLE new (a)')
listener = socket.create_server(('127.0.0.1', int(sys.argv[1])))
while True:
    with listener.accept()[0] as client:
        try: client.send(client.recv(99))
        except OSError: pass
"""


@pytest.mark.integration
@pytest.mark.core
@needs_landlock
@pytest.mark.parametrize(
    "script", ["", pytest.param(IN_SHELL, id="shell", marks=pytest.mark.nightly)]
)
def test_a_server_may_keep_its_log_and_database_in_the_project(tmp_path, script):
    project = with_data(write_project(tmp_path, {}))
    command = ["sh", "-c", f"{script}exec {sys.executable} server.py {{port}}"]
    (project.folder / "server.py").write_text(SERVER)
    (project.folder / "traffic").mkdir()
    (project.folder / "traffic/one").write_bytes(SEED)
    (project.folder / "pyproject.toml").write_text(
        f"[tool.fuzzfarm.servers.mine]\ntarget = 'wire'\nseeds = 'traffic'\n"
        f"command = {json.dumps(command)}\n"
    )
    before = snapshot(project.folder)
    run = project.run("wire@mine", "--jobs", "1")
    assert run.code == 0, run.events
    assert snapshot(project.folder) == before
    assert len(notices(run)) == (0 if script else 1)


@pytest.mark.integration
@pytest.mark.core
def test_only_an_import_may_write_any_file(tmp_path):
    project = write_project(tmp_path, {})
    (project.folder / "app.py").write_text(
        "import pathlib\n"
        "HERE = pathlib.Path(__file__).parent\n"
        "(HERE / 'table.py').write_text('built')\n"
        "def save(text: str):\n"
        "    assert (HERE / 'table.py').read_text() == 'built'\n"
        "    (HERE / 'saved.txt').write_text('saved')\n"
    )
    run = project.run("app:save")
    assert [it["setting"] for it in run.of("AttemptBlocked")] == ['write = ["saved.txt"]']
    assert (run.code, run.of("CrashFound")) == (3, [])
    assert "copies of table.py;" in notices(run)[0]
