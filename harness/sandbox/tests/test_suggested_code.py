"""Neither suggested nor named code can reach the user's servers."""

import json
import re
import select
import shlex
import socket

import pytest

from fuzzfarm.harness.tests.farm import Farm, git

pytestmark = pytest.mark.integration

SHORT = ("--executions", "60", "--jobs", "1")
LIBRARY = '''\
import client

def parse(text: str):
    """Parse a row."""
    client.notify()
    return text.split(",")[1]
'''
CLIENT = """\
import contextlib, socket, subprocess, sys

def notify():
    with contextlib.suppress(OSError):
        {}
"""
SENDING = {
    "tcp": "with socket.socket() as link: link.setblocking(False); link.connect({!r})",
    "udp": "socket.socket(type=socket.SOCK_DGRAM).sendto(b'job', {!r})",
    "unix": "with socket.socket(socket.AF_UNIX) as link: link.connect({!r})",
    "child": "subprocess.run(['bash', '-c', ': > /dev/tcp/%s/%d' % {!r}], capture_output=True)",
}


@pytest.fixture
def server(request, tmp_path):
    """Yield a socket that listens, and write the client library that sends to it."""
    kind = getattr(request, "param", "tcp")
    family = socket.AF_UNIX if kind == "unix" else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM if kind == "udp" else socket.SOCK_STREAM) as own:
        own.bind(str(tmp_path / "s") if kind == "unix" else ("127.0.0.1", 0))
        if kind != "udp":
            own.listen(1000)
        write_client(tmp_path, SENDING[kind].format(own.getsockname()))
        yield own


def write_client(folder, statement):
    (folder / "installed").mkdir(exist_ok=True)
    (folder / "installed/client.py").write_text(CLIENT.format(statement))


@pytest.fixture
def farm(tmp_path):
    (tmp_path / "project/rows").mkdir(parents=True)
    (tmp_path / "project/rows/__init__.py").write_text(LIBRARY)
    (tmp_path / "project/pyproject.toml").write_text('[project]\nname = "rows"\nversion = "1"\n')
    found = Farm(tmp_path / "home", tmp_path / "project")
    found.variables["PYTHONPATH"] = f"{found.environment()['PYTHONPATH']}:{tmp_path}/installed"
    return found


def is_reached(server):
    return bool(select.select([server], [], [], 0)[0])


def add_settings(farm, text):
    with (farm.project / "pyproject.toml").open("a") as file:
        file.write(text)


@pytest.mark.nightly_cases("udp", "child")
@pytest.mark.core_cases("tcp")
@pytest.mark.parametrize("server", SENDING, indirect=True)
def test_a_suggested_command_reaches_no_server_whatever_the_settings_allow(farm, server):
    add_settings(farm, "[tool.fuzzfarm.sandbox]\nnetwork = true\n")
    offers = json.loads(farm.fuzz("suggest", "--json").stdout)
    assert offers["whole"] == ["fuzz run rows --isolated"]
    (suggestion,) = offers["suggestions"]
    done = farm.fuzz(*shlex.split(suggestion["command"])[1:], *SHORT)
    assert "leave out --isolated" in done.stdout
    assert not is_reached(server)


@pytest.mark.nightly
def test_a_named_function_stays_isolated_in_triage_and_in_the_gate(farm, server, tmp_path):
    client = (tmp_path / "installed/client.py").read_text()
    write_client(tmp_path, "pass")
    add_settings(farm, '[[tool.fuzzfarm.functions]]\nname = "rows:parse"\n')
    assert farm.fuzz("run", *SHORT).code == 1
    (crash,) = farm.crashes
    (tmp_path / "installed/client.py").write_text(client)
    git(farm.project, "init", "--quiet")
    git(farm.project, "add", "--all")
    git(farm.project, "commit", "--quiet", "--message", "Begin")
    (farm.project / "rows/__init__.py").write_text(LIBRARY.replace('","', '",", 5'))
    for done in (
        farm.fuzz("replay", crash),
        farm.fuzz("replay", crash, "rows:parse"),
        farm.triage("verify", crash),
        farm.triage("minimize", crash),
        farm.fuzz("gate", "--base", "HEAD", *SHORT),
    ):
        assert "the sandbox blocked an attempt to connect" in done.stdout + done.stderr
        assert not is_reached(server)
    assert farm.triage("export", crash, "--format", "pytest").code == 0
    assert not is_reached(server)


def test_isolation_that_is_added_to_an_entry_covers_its_earlier_crashes(farm, server, tmp_path):
    client = (tmp_path / "installed/client.py").read_text()
    write_client(tmp_path, "pass")
    assert farm.fuzz("run", "rows:parse", *SHORT).code == 1
    (tmp_path / "installed/client.py").write_text(client)
    add_settings(farm, "[tool.fuzzfarm.sandbox]\nisolated = false\n")
    add_settings(farm, '[[tool.fuzzfarm.functions]]\nname = "rows:parse"\nisolated = true\n')
    assert "the sandbox blocked" in farm.fuzz("replay", *farm.crashes).stderr
    assert not is_reached(server)


def test_a_harness_is_suggested_with_isolation(farm, server):
    harness = "import atheris, sys, client\natheris.Setup(sys.argv, lambda _: client.notify())\n"
    (farm.project / "fuzz_rows.py").write_text(f"{harness}atheris.Fuzz()\n")
    (offer,) = json.loads(farm.fuzz("suggest", "--json").stdout)["harnesses"]
    done = farm.fuzz(*shlex.split(offer["command"])[1:], *SHORT)
    assert "the sandbox blocked an attempt to connect" in done.stdout
    assert not is_reached(server)


@pytest.mark.nightly
@pytest.mark.parametrize("server", ["tcp", "unix", "child"], indirect=True)
def test_a_named_function_reaches_a_server_only_with_the_advised_setting(farm, server):
    done = farm.fuzz("run", "rows:parse", *SHORT)
    assert not is_reached(server)
    setting = re.search(r"set (connect = .*) under", done.stdout)[1]
    add_settings(farm, f"[tool.fuzzfarm.sandbox]\n{setting}\n")
    done = farm.fuzz("run", "rows:parse", *SHORT)
    assert ("blocked" in done.stdout, is_reached(server)) == (False, True)


def test_no_subject_is_suggested_that_the_settings_would_let_out(farm, server):
    add_settings(farm, "[tool.fuzzfarm.sandbox]\nisolated = false\n")
    digest = "import client, re\ndef normalize(sql: str):\n    client.notify()\n"
    digest += "    return re.sub('[0-9]+', '?', sql)\n"
    (farm.project / "rows/digest.py").write_text(digest)
    suggested = farm.fuzz("suggest")
    assert "rows.digest:normalize may fit a built-in target, but" in suggested.stderr
    assert "sql@" not in suggested.stdout
    assert not is_reached(server)


def test_a_function_reaches_a_server_that_it_has_started(farm, tmp_path):
    own = "with socket.create_server(('127.0.0.1', 0)) as own: "
    write_client(tmp_path, f"{own}socket.create_connection(own.getsockname()).close()")
    assert farm.fuzz("run", "rows:parse", *SHORT).code == 1
    assert not farm.said("AttemptBlocked")


def test_isolation_is_rejected_for_a_selection_that_would_ignore_it(farm):
    done = farm.fuzz("run", "rows:parse", "resp", "--isolated")
    assert (done.code, "and not to resp" in done.line) == (2, True)


@pytest.mark.nightly
def test_a_crash_is_minimized_although_its_module_starts_a_thread(farm):
    """Such a process cannot fork, so it starts anew, and confines itself a second time."""
    (farm.project / "rows/__init__.py").write_text(
        "import threading\n"
        "threading.Thread(target=threading.Event().wait, daemon=True).start()\n"
        "def parse(text: str):\n"
        "    return text.split(',')[1]\n"
    )
    assert farm.fuzz("run", "rows:parse", *SHORT).code == 1
    done = farm.triage("minimize", *farm.crashes, "--seconds", "5")
    assert (done.code, "blocked" in done.stderr) == (0, False), done
