"""Applications in process on a throwaway database, under Django and under SQLAlchemy."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import signal
import subprocess
import sys

import pytest
import redis

from fuzzfarm.harness.tests.farm import PATIENCE_S, Farm
from fuzzfarm.targets.frontends.api.applications import Application
from fuzzfarm.targets.frontends.api.tests import shop
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.processes.waits import polls
from fuzzfarm.targets.tests.test_prerequisites import (
    IS_REQUIRED,
    REDIS,
    needs_postgresql,
    needs_redis,
)
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

DOCUMENT = {
    "openapi": "3.0.0",
    "info": {"title": "stock", "version": "1"},
    "paths": {"/sales": {"post": {"responses": {"200": {"description": "sold"}}}}},
}
TABLE = "create table stock (n int check (n >= 0)); insert into stock values (1)"
SALE = "update stock set n = n - 1"
"""The statement with the bug: on a fresh database, the second sale fails."""
DJANGO = f"""
import os, urllib.parse
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpResponse
from django.urls import path

url = urllib.parse.urlsplit(os.environ["DATABASE_URL"])
database = dict(
    ENGINE="django.db.backends.postgresql", HOST=url.hostname, PORT=url.port,
    USER=url.username, PASSWORD=url.password, NAME=url.path[1:],
)
settings.configure(DATABASES=dict(default=database), ROOT_URLCONF=__name__, SECRET_KEY="none")
app = get_wsgi_application()

def sell(request):
    connection.cursor().execute({SALE!r})
    return HttpResponse()

urlpatterns = [path("sales", sell)]
if __name__ == "__main__":
    connection.cursor().execute({TABLE!r})
"""
SQLALCHEMY = f"""
import os, sqlalchemy

url = sqlalchemy.make_url(os.environ["DATABASE_URL"]).set(drivername="postgresql+psycopg2")
connection = sqlalchemy.create_engine(url, isolation_level="AUTOCOMMIT").connect()

def app(environ, start_response):
    connection.exec_driver_sql({SALE!r})
    start_response("200 OK", [])
    return []

if __name__ == "__main__":
    connection.exec_driver_sql({TABLE!r})
"""
ENTRY = """
[tool.fuzzfarm.servers.stock]
app = "stock:app"
schema = "openapi.json"
backend = "postgresql"
setup = ["python", "stock.py"]
start_seconds = 50
"""


def farm_with(tmp_path, source, entry=ENTRY):
    if not IS_REQUIRED:
        for module in ("schemathesis", "django", "sqlalchemy", "psycopg", "psycopg2"):
            pytest.importorskip(module)
    (tmp_path / "stock.py").write_text(source)
    (tmp_path / "openapi.json").write_text(json.dumps(DOCUMENT))
    (tmp_path / "pyproject.toml").write_text(entry)
    return Farm(tmp_path / "home", tmp_path, variables={"DATABASE_URL": "the developer's own"})


def fuzzed(tmp_path, source):
    """Fuzz an application, and return the farm and the only crash."""
    farm = farm_with(tmp_path, source)
    if os.geteuid() == 0:  # root lacks this right in a container
        farm = dataclasses.replace(farm, prefix=("setpriv", "--bounding-set=-sys_ptrace"))
    done = farm.fuzz("run", "api@stock", "--executions", "3", "--jobs", "1")
    assert done.code == 1, done.stdout + done.stderr
    ((crash, record),) = farm.crashes.items()
    assert record["state"] == "confirmed"
    return farm, crash


@pytest.mark.nightly
@needs_postgresql
def test_a_crash_under_django_is_confirmed_on_a_fresh_database(tmp_path):
    farm, crash = fuzzed(tmp_path, DJANGO)
    shown = farm.triage("show", crash).stdout
    assert "violates check constraint" in shown
    assert "Response: 200" in shown  # the worker's own stock was sold out
    assert farm.wait_until_alone(PATIENCE_S) == []


@pytest.mark.nightly
@needs_postgresql
def test_a_crash_under_sqlalchemy_is_replayed_minimized_exported_and_fixed(tmp_path):
    farm, crash = fuzzed(tmp_path, SQLALCHEMY)
    assert farm.triage("minimize", crash, "--seconds", "20").code == 0
    replayed = farm.fuzz("replay", crash)
    assert (replayed.code, replayed.stdout.count("Request:  curl")) == (1, 2)
    exported = farm.triage("export", crash, "--format", "pytest").stdout
    for name in ("test_first.py", "test_second.py"):
        (tmp_path / name).write_text(exported)

    def run_tests():
        command = [sys.executable, "-m", "pytest", "-q", "test_first.py", "test_second.py"]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    assert "violates check constraint" in run_tests().stdout
    (tmp_path / "stock.py").write_text(SQLALCHEMY.replace(SALE, f"{SALE} where n > 0"))
    assert "2 passed" in run_tests().stdout
    assert "fixed" in farm.triage("verify", crash).stdout


SQLITE = f"""
import os, sqlite3

connection = sqlite3.connect(os.environ["STOCK"])

def app(environ, start_response):
    connection.executescript({SALE!r})
    start_response("200 OK", [])
    return []

if __name__ == "__main__":
    connection.executescript({TABLE!r})
"""


@pytest.mark.integration
@pytest.mark.core
def test_a_setup_whose_changes_the_application_would_not_see_is_an_error(tmp_path):
    entry = ENTRY.replace('backend = "postgresql"', 'environment = { STOCK = "stock.db" }')
    done = farm_with(tmp_path, SQLITE, entry).fuzz("run", "api@stock", "--executions", "2")
    assert done.code == 3
    assert "only its own copy of stock.db" in done.stdout + done.stderr
    assert not (tmp_path / "stock.db").exists()


@pytest.fixture
def opened(tmp_path, monkeypatch):
    monkeypatch.setenv("STORE", "")
    monkeypatch.setattr(sys, "path", [*sys.path])
    with contextlib.ExitStack() as stack:

        def open_application(store, **keys):
            keys |= {"app": f"{shop.__name__}:wsgi", "environment": {"STORE": store}}
            application = Application(ServerSettings("shop", project=str(tmp_path), **keys))
            return stack.enter_context(contextlib.closing(application))

        yield open_application


@pytest.mark.parametrize(("store", "can_fork"), [("{project}/a.db", True), ("{dir}/a.db", False)])
def test_an_application_with_a_folder_of_its_own_is_not_forked(opened, store, can_fork):
    assert opened(store).can_fork == can_fork
    assert os.environ["STORE"].startswith("/")


@pytest.mark.integration
@needs_redis
def test_the_end_of_a_backend_is_not_the_application_s_failure(opened):
    application = opened("{backend_port}", backend=REDIS)
    assert not application.can_fork
    with redis.Redis("127.0.0.1", int(os.environ["STORE"])) as client:
        os.kill(client.info()["process_id"], signal.SIGKILL)

    def send_failing_requests():
        for _ in polls(30):
            with contextlib.suppress(ConnectionError), application.watch():
                raise ConnectionError

    with pytest.raises(MissingError, match="its backend has ended"):
        send_failing_requests()
