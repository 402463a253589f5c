"""The policy, the judgement of denials, the advice, and the wrappers of compiled drivers."""

import json
import socket
import subprocess
import sys
import uuid

import pytest

from fuzzfarm.harness.events.events import AttemptBlocked
from fuzzfarm.harness.jobs import permissions
from fuzzfarm.harness.jobs.access import SandboxSettings, access_of, addresses_of
from fuzzfarm.harness.output import blocked
from fuzzfarm.harness.sandbox import addresses, advice, denials, drivers, isolation
from fuzzfarm.harness.sandbox.denials import Denial, Peer
from fuzzfarm.harness.tests import sandbox_page
from fuzzfarm.targets.discovery import own_code
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.permissions import Exemption

OWN, LOCAL, ANY = "its own servers", "this machine", "any machine"
APPLICATION = "path:total@wsgi://web:app"
ENTRY = '[tool.fuzzfarm.servers.web]\napp = "web:app"\n'
SERVER = '[tool.fuzzfarm.servers.mine]\ntarget = "kv"\ncommand = ["proxy", "{port}", "6379"]\n'
PROXY = """
[tool.fuzzfarm.servers.mine]
target = "mysql_proxy"
address = "127.0.0.1:1"
primary = "localhost:2"
replicas = ["192.0.2.1:3"]
scenarios.statistics.metrics = "http://127.0.0.1:4/metrics"
"""


@pytest.mark.parametrize(
    ("selection", "entry", "settings", "has_consent", "reach"),
    [
        ("sql:total@sqlparse", "", {}, True, OWN),
        ("shlex", "", {}, True, OWN),
        ("shlex", "", {"isolated": False}, False, LOCAL),
        ("shlex", "", {"network": True, "isolated": True}, False, ANY),
        ("shlex:split", "", {}, True, OWN),
        ("shlex:split", "", {"isolated": False}, False, LOCAL),
        ("collections:OrderedDict", "", {}, True, OWN),
        ("kv:machine@reference", "", {}, True, OWN),
        ("kv:machine@mine", SERVER, {}, True, OWN),
        ("kv:machine@mine", SERVER, {"isolated": False}, False, LOCAL),
        ("kv:machine@mine", f"{SERVER}isolated = true", {"network": True}, False, OWN),
        ("path:total@tcp://127.0.0.1:1", "", {}, True, OWN),
        (APPLICATION, "", {}, False, OWN),
        (APPLICATION, "", {}, True, LOCAL),
        (APPLICATION, "", {"isolated": False}, False, LOCAL),
        (APPLICATION, ENTRY, {}, False, OWN),
    ],
)
def test_the_reach_of_a_job(
    tmp_path, monkeypatch, *, selection, entry, settings, has_consent, reach
):
    (tmp_path / "pyproject.toml").write_text(entry)
    monkeypatch.chdir(tmp_path)
    selected = select(own_code.selections_of(selection), discover())[0]
    access = access_of(selected, SandboxSettings(**settings), has_consent=has_consent)
    assert sandbox_page.reach(access) == reach


@pytest.mark.parametrize(
    ("selection", "entry", "connect", "reachable"),
    [
        ("kv:machine@mine", SERVER, (), []),
        ("kv:machine@mine", f'{SERVER}environment.URL = "redis://localhost:6379"', (), []),
        ("kv:machine@mine", SERVER, ("[::1]:6379", "/no/socket"), ["loopback:6379", "/no/socket"]),
        ("kv:machine@mine", f"{SERVER}isolated = true", ("[::1]:6379",), []),
        ("kv:machine@tcp://127.0.0.1:1", PROXY, (), ["loopback:1"]),
        (
            "mysql_proxy:statistics@mine",
            PROXY,
            (),
            ["loopback:1", "localhost:2", "loopback:2", "192.0.2.1:3", "loopback:4"],
        ),
    ],
)
def test_the_addresses_of_a_job(tmp_path, monkeypatch, *, selection, entry, connect, reachable):
    (tmp_path / "pyproject.toml").write_text(entry)
    monkeypatch.chdir(tmp_path)
    selected = select(own_code.selections_of(selection), discover())[0]
    named = addresses_of(selected, SandboxSettings(connect=connect))
    assert [*addresses.resolved(named)] == reachable


@pytest.mark.parametrize("address", ["6379", "localhost", "redis://localhost:6379", "db.sock"])
def test_a_malformed_address_is_rejected(tmp_path, monkeypatch, address):
    (tmp_path / "pyproject.toml").write_text(f'[tool.fuzzfarm.sandbox]\nconnect = ["{address}"]')
    monkeypatch.chdir(tmp_path)
    with pytest.raises(FarmError, match="write HOST:PORT"):
        permissions.project()


def test_another_server_on_a_port_counts_only_for_the_addresses_that_lead_to_it(tmp_path):
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as job:
        reach = isolation.Reach(job.pid, str(tmp_path), ())
        with socket.create_server(("127.0.0.2", 0)) as other:
            port = other.getsockname()[1]
            assert isolation.foreign_peer(reach, port, "127.0.0.2") is Peer.LOCAL
            assert isolation.foreign_peer(reach, port, "127.0.0.3") is None
        assert isolation.foreign_peer(reach, port) is Peer.ABSENT


def test_each_built_in_exception_has_a_reason_and_a_row():
    assert {type(declared) for declared in sandbox_page.declarations()} == {Exemption}
    page = sandbox_page.PAGE.read_text(encoding="utf-8")
    assert page == sandbox_page.page(), "run harness/tests/sandbox_page.py"
    assert ", ".join(drivers.PACKAGES) in page


@pytest.mark.parametrize(
    ("denial", "error", "may_cause"),
    [
        (Denial("", Peer.LOCAL), AttributeError(), True),
        (Denial("", Peer.LOCAL, handled="KeyError"), AttributeError(), True),
        (Denial("", Peer.LOCAL, handled="KeyError"), KeyError(), False),
        (Denial("", Peer.LOCAL, handled="KeyError"), Violation("GET /: KeyError"), False),
        (Denial("", Peer.LOCAL, is_background=True), TimeoutError(), True),
        (Denial("", Peer.REMOTE, is_background=True), KeyError(), False),
        (Denial("", Peer.REMOTE), Violation("server error"), True),
        (Denial("", Peer.ABSENT), Violation("server error"), True),
        (Denial("", Peer.ABSENT), RuntimeError("connection refused"), True),
        (Denial("", Peer.ABSENT), KeyError(), False),
        (Denial("", Peer.NAME_SERVER), RuntimeError('could not translate host name "db"'), True),
        (Denial("", Peer.NAME_SERVER), KeyError(), False),
    ],
)
def test_the_failures_that_a_denial_may_cause(denial, error, may_cause):
    assert denial.may_cause(error) == may_cause


def test_a_denial_counts_only_for_its_input(tmp_path):
    denial = Denial("localhost:1", Peer.LOCAL)
    denials.add(tmp_path, b"", denial)
    assert [denials.read(tmp_path, data) for data in (b"", b"b", None)] == [[denial], [], []]
    denials.move_to_start(tmp_path, b"")
    assert [denials.read(tmp_path, data) for data in (b"", None)] == [[], [denial]]


@pytest.mark.parametrize(
    ("path", "entry"),
    [
        ("uploads/{random}", "uploads"),
        ("uploads/{random}/small/photo.png", "uploads"),
        ("uploads/index.json", "uploads/index.json"),
        ("media/{random}/photo.png", "media"),
        ("uploads/photo.png", "uploads"),
        (".git/hook", "file:.git/hook"),
        ("source/{random}", None),
        ("{random}", None),
    ],
)
def test_advice_allows_the_next_name_too_but_no_code(tmp_path, path, entry):
    _constants = "index.json/media"
    (tmp_path / "uploads").mkdir()
    (tmp_path / "source").mkdir()
    (tmp_path / ".git").mkdir()
    (tmp_path / "source/app.py").touch()
    written = str(tmp_path / path.format(random=uuid.uuid4().int))
    setting = advice.setting_for(written, str(tmp_path), is_fixed=advice.is_in_calling_code)
    assert setting == (f'write = ["{entry}"]' if entry else "")


def test_advice_keeps_the_entries_that_exist_and_joins_new_files(tmp_path, monkeypatch):
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm.sandbox]\nwrite = ["old"]\n')
    monkeypatch.chdir(tmp_path)
    attempts = [
        AttemptBlocked(action, name, f'write = ["{name}"]', None, 0, "")
        for action, name in (("create", "photos"), ("delete", "app.py"), ("create", "videos"))
    ]
    assert 'write = ["old", "photos", "videos"] ' in [*blocked.lines("", attempts[0], attempts)][-1]


DRIVER_SCRIPT = """
import asyncio, contextlib, json, os, sys
from fuzzfarm.harness.sandbox import drivers

class Stop(BaseException): pass

def check(package, address):
    print(json.dumps([package, address]))
    raise Stop

drivers.install(check)
import psycopg, psycopg2
os.environ["PGPORT"] = "2"
for call in sys.argv[1:]:
    with contextlib.suppress(Stop):
        eval(call)
"""
CALLS = {
    "psycopg2.connect(host='127.0.0.1', port=1)": ["psycopg2", ["127.0.0.1", 1]],
    "psycopg2.connect('postgresql://localhost/shop')": ["psycopg2", ["localhost", 2]],
    "psycopg2.connect(host='/nowhere')": ["psycopg2", "/nowhere/.s.PGSQL.2"],
    "psycopg2.connect(dbname='shop')": ["psycopg2", None],
    "psycopg.connect('host=127.0.0.1 port=1')": ["psycopg", ["127.0.0.1", 1]],
    "asyncio.run(psycopg.AsyncConnection.connect('host=::1'))": ["psycopg", ["::1", 2]],
}


@pytest.mark.integration
@pytest.mark.core
def test_real_drivers_are_checked_before_they_connect():
    command = [sys.executable, "-c", DRIVER_SCRIPT, *CALLS]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=True)
    assert [*map(json.loads, done.stdout.splitlines())] == [*CALLS.values()]
