"""The backend and the setup of an entry, with a real PostgreSQL and a real Redis."""

from __future__ import annotations

import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import urllib.request

import pytest

from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes.waits import polls
from fuzzfarm.targets.toolkit.servers import postgresql
from fuzzfarm.targets.toolkit.servers.launcher import Launched
from fuzzfarm.targets.toolkit.servers.prerequisites import Prerequisites
from fuzzfarm.targets.toolkit.servers.settings import POSTGRESQL, ServerSettings
from fuzzfarm.targets.toolkit.world.process import SHARED_VARIABLE

IS_REQUIRED = os.environ.get(requirements.EVERYTHING) == "all"
needs_postgresql = pytest.mark.skipif(
    not (IS_REQUIRED or postgresql.programs_folder()), reason="PostgreSQL is missing"
)
needs_redis = pytest.mark.skipif(
    not (IS_REQUIRED or requirements.program("redis-server")), reason="redis-server is missing"
)
PSQL = f"{postgresql.programs_folder()}/psql"
REDIS = ("redis-server", "--bind", "127.0.0.1", "--port", "{backend_port}", "--dir", "{dir}")
FILE_SERVER = (sys.executable, "-m", "http.server", "-b", "127.0.0.1", "-d", "{dir}", "{port}")


def server_with(project, **keys):
    return Launched(ServerSettings("mine", project=str(project), command=FILE_SERVER, **keys))


@pytest.mark.integration
@needs_redis
def test_the_setup_runs_between_the_backend_and_the_server_in_the_project_s_python(tmp_path):
    (tmp_path / "prepare.py").write_text(
        "import os, socket, sys\n"
        "socket.create_connection(('127.0.0.1', int(os.environ['STORE'])))\n"
        "print(sys.prefix, os.environ['PORT'].isdigit(), file=open(sys.argv[1], 'x'))\n"
    )
    server = server_with(
        tmp_path,
        backend=REDIS,
        setup=("python", "prepare.py", "{dir}/made"),
        environment={"STORE": "{backend_port}", "PORT": "{port}"},
    )
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for _ in range(2):
        with opener.open(f"http://127.0.0.1:{server.address[1]}/made") as response:
            assert response.read().decode() == f"{sys.prefix} True\n"
        server.stop()


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"setup": ("python", "-c", "{}['table']")}, r"\(its setup: KeyError: 'table'\): check"),
        ({"setup": ("false",)}, "its setup: it ended with exit code 1"),
        ({"setup": ("no-such-migration",)}, "its setup: no-such-migration: .* install it"),
        ({"setup": ("sleep", "60"), "start_seconds": 0.05}, "its setup: .* raise start_seconds"),
        ({"backend": ("sleep", "60"), "start_seconds": 0.05}, "its backend: .*{backend_port}"),
    ],
)
def test_a_failed_step_gets_one_line(tmp_path, keys, message):
    with pytest.raises(MissingError, match=rf"\Aserver mine did not start .*{message}.*\Z"):
        _ = server_with(tmp_path, **keys).address


@pytest.mark.integration
def test_a_missing_postgresql_gets_advice(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(postgresql, "_INSTALLED", ())
    with pytest.raises(MissingError, match=r"PostgreSQL was not found.*apt install postgresql"):
        _ = server_with(tmp_path, backend=POSTGRESQL).address


def query(url, statement):
    command = [PSQL, "-XAtqw", "-c", statement, url]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    return (done.stdout + done.stderr).strip()


@pytest.mark.integration
@needs_postgresql
@pytest.mark.parametrize(("last_step", "setups"), [("true", 1), ("touch {dir}/key", 2)])
def test_each_database_is_fresh_and_is_copied_unless_the_setup_writes_files(
    tmp_path, monkeypatch, last_step, setups
):
    monkeypatch.setenv(SHARED_VARIABLE, str(tmp_path))
    script = f"{PSQL} -Xc 'create table t as select 7 as n' && echo run >> runs && {last_step}"
    entry = ServerSettings(
        "mine", project=str(tmp_path), backend=POSTGRESQL, setup=("sh", "-c", script)
    )
    with contextlib.ExitStack() as stack:
        for _ in range(2):
            prerequisites = Prerequisites(entry, pathlib.Path(tempfile.mkdtemp(dir=tmp_path)))
            stack.callback(prerequisites.stop)
            prerequisites.clear()
            prerequisites.provide({}, 60)
            url = prerequisites.configure()["DATABASE_URL"]
            assert query(url, "delete from t returning n") == "7"
        assert "authentication failed" in query(url.replace("@", "wrong@"), "select 1")
    assert (tmp_path / "runs").read_text().split() == ["run"] * setups


OWNER = """
import pathlib, sys
from fuzzfarm.targets.toolkit.servers import prerequisites, settings
entry = settings.ServerSettings("mine", backend=settings.POSTGRESQL)
provided = prerequisites.Prerequisites(entry, pathlib.Path(sys.argv[1]))
provided.clear()
provided.provide({}, 60)
print("ready", flush=True)
input()
"""


@pytest.mark.integration
@pytest.mark.core
@needs_postgresql
def test_a_killed_owner_leaves_no_process_folder_or_shared_memory(tmp_path):
    def segments():
        rows = pathlib.Path("/proc/sysvipc/shm").read_text().splitlines()
        return [row.split()[1] for row in rows]

    root, pipe = tmp_path / "root", subprocess.PIPE
    with subprocess.Popen([sys.executable, "-c", OWNER, root], stdin=pipe, stdout=pipe) as owner:
        assert owner.stdout.readline() == b"ready\n"
        pid, *_, segment, _ = (root / "postgresql/data/postmaster.pid").read_text().split()
        members = [int(pid), *host.descendants(int(pid))]
        assert segment in segments()
        owner.kill()
    assert any(not root.exists() for _ in polls(60))
    assert not any(map(host.status, members))
    assert segment not in segments()
