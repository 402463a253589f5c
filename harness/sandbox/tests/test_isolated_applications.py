"""An application in process beside a server of the developer."""

import os
import re

import pytest

from fuzzfarm.harness.tests import portable
from fuzzfarm.harness.tests.local_redis import local_redis
from fuzzfarm.harness.tests.projects import write_project
from fuzzfarm.targets.discovery import requirements

if os.environ.get(requirements.EVERYTHING) != "all":
    pytest.importorskip("schemathesis")

pytestmark = pytest.mark.integration

APPLICATION = """
import contextlib, json, os, pathlib, socket, uuid

PORT = int(os.environ["STORE_PORT"])
OPERATION = {"post": {"responses": {"200": {"description": "done"}}}}
PATHS = {f"/{name}": OPERATION for name in os.environ["OPERATIONS"].split()}
DOCUMENT = {"openapi": "3.0.3", "info": {"title": "t", "version": "1"}, "paths": PATHS}


def raised():
    with socket.create_connection(("localhost", PORT)) as store:
        store.sendall(b"DEL precious\\r\\n")
        store.recv(10)


def is_up():
    with contextlib.suppress(OSError):
        raised()
        return True


def answered():
    return None if is_up() else "503 Service Unavailable"


def swallowed():
    is_up().bit_length()


def compiled():
    import psycopg2

    psycopg2.connect(host="127.0.0.1", port=PORT, connect_timeout=2)


def buggy():
    try:
        [][0]
    except IndexError:
        is_up()  # as an error tracker does
        raise


def buggy_with_data():
    if is_up():
        [][0]


def upload():
    pathlib.Path("uploads", uuid.uuid4().hex).touch()


WAS_UP = is_up() if "/started" in PATHS else None


def started():
    WAS_UP.bit_length()


def app(environ, start_response):
    path = environ["PATH_INFO"]
    status = globals()[path[1:]]() if path in PATHS else None
    start_response(status or "200 OK", [("Content-Type", "application/json")])
    return [json.dumps(DOCUMENT).encode()]
"""
RUN = ("run", "web:app", "--executions", "10", "--seed", "1", "--jobs", "1")


@pytest.fixture
def project(tmp_path):
    project = write_project(tmp_path, {})
    (project.folder / "web.py").write_text(APPLICATION)
    return project


@pytest.fixture
def store(tmp_path):
    with local_redis(tmp_path) as (port, client):
        yield str(port), client


@pytest.mark.nightly
@pytest.mark.parametrize("is_portable", [False, True], ids=["linux", "portable"])
def test_no_form_of_a_blocked_call_is_a_bug(project, store, tmp_path, is_portable):
    port, client = store
    held_back = ["answered", "compiled", "raised", "swallowed"]
    variables = {"STORE_PORT": port, "OPERATIONS": " ".join([*held_back, "buggy"])}
    if is_portable:
        variables |= portable.variables(tmp_path)
    run = project.run("web:app", "--jobs", "1", executions=30, **variables)
    assert client.info()["total_connections_received"] == 1
    (crash,) = run.of("CrashFound")
    assert "IndexError in web.buggy" in crash["title"]
    (attempt,) = run.of("AttemptBlocked")
    assert attempt["resource"].endswith(f":{port}")
    untested = [item for item in run.of("Accounted")[0]["items"] if port in item["detail"]]
    operations = [item["name"] for item in untested if item["kind"] == "operation"]
    assert operations == [f"POST /{name}" for name in held_back]
    # The errors of the other two operations show that the sandbox has caused them.
    unjudged = {item["name"]: item["exit_code"] for item in untested if item["kind"] == "finding"}
    assert unjudged == {
        "AttributeError in web.swallowed": 3,
        "POST /answered: server error: status 503": 3,
    }


@pytest.mark.core
def test_a_failure_after_a_blocked_start_is_neither_a_crash_nor_a_pass(project, store):
    done = project.command(*RUN, STORE_PORT=store[0], OPERATIONS="started")
    output = done.stdout + done.stderr
    assert (done.returncode, "crash-" in output) == (3, False)
    assert re.search(rf"AttributeError, .* at its start .*:{store[0]}; .* set connect = ", output)


@pytest.mark.nightly
def test_a_crash_that_needs_consent_is_not_fixed_without_it(project, store):
    variables = {"STORE_PORT": store[0], "OPERATIONS": "buggy_with_data"}
    done = project.command(*RUN, "--yes", **variables)
    assert (done.returncode, store[1].get("precious")) == (1, None)
    replay = re.search(r"fuzz (replay .*)", done.stdout)[1].split()
    assert project.command(*replay, **variables).returncode == 1
    assert f"next: triage show {replay[-1]}" in done.stdout
    (project.folder / "web.py").write_text(f"{APPLICATION}\nCHANGED = True\n")
    verified = project.command("verify", replay[-1], "--times", "1", room="triage", **variables)
    assert (verified.returncode, "set connect = " in verified.stdout + verified.stderr) == (3, True)


def test_the_advice_for_uploads_works_at_the_first_try(project):
    (project.folder / "uploads").mkdir()
    first = project.command(*RUN, STORE_PORT="0", OPERATIONS="upload")
    project.allow(re.search(r"write = \[.*?\]", first.stdout)[0])
    second = project.command(*RUN, STORE_PORT="0", OPERATIONS="upload")
    assert (first.returncode, second.returncode, "blocked" in second.stdout) == (3, 0, False)
