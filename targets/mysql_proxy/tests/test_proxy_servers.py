"""The checks pass on correct proxies, detect injected bugs, and ignore backend failures."""

import os
import pathlib
import shutil
import signal
import subprocess
import sys

import pymysql
import pytest

from fuzzfarm.targets.mysql_proxy import TARGET, integration, stands, stream, subjects
from fuzzfarm.targets.mysql_proxy.backends import mariadb
from fuzzfarm.targets.mysql_proxy.session import statements as said
from fuzzfarm.targets.mysql_proxy.session.steps import machine
from fuzzfarm.targets.support.errors import FarmError, MissingError, ServerGoneError
from fuzzfarm.targets.tests.machines import run
from fuzzfarm.targets.toolkit import faults, remarks
from fuzzfarm.targets.toolkit.oracles import Violation


def send(*texts, client=0):
    return "set", {"client": client, "texts": texts}


def use(which, *uses):
    return "use_statement", {"client": 0, "which": which, "uses": uses}


def prepare(text, twice=False):
    return "prepare", {"client": 0, "text": text, "twice": twice}


def one(size=1, client="reads", server="answers"):
    return stream.Exchange("one row", size, client, server, 50, [3])


PAUSE = "pause", {"seconds": 3}
SESSIONS = {
    "timestamp-leaks": [("visit", {"text": "SET timestamp = 1000000000"})],
    "autocommit-unseen": [send("SET autocommit = 0")],
    "snapshot-torn": [send("BEGIN")],
    "cached-unpinned": [("follow_a_client", {"kind": "a variable"})],
    "prepared-insert-id": [("follow_a_client", {"kind": "reads"})],
    "reset-status": [send("BEGIN"), ("command", {"client": 0, "name": "RESET", "names": "latin1"})],
    "stale-columns": [use(0, "widen and execute")],
    "commit-stays": [send("BEGIN", "COMMIT")],
    "history-forgets": [prepare(said.ROWS), send(said.SETTINGS[0], said.SETTINGS[10])],
    "statements-merged": [prepare(said.ROWS, twice=True)],
    "closed-on-one": [use(0, "write and execute", "close")],
    "reset-keeps-data": [use(1, "take data back")],
    "several-replayed": [send(f"{said.SETTINGS[0]}; {said.WRITES[0]}")],
    "names-hide-autocommit": [send(said.COMMITS[3])],
    "block-is-begin": [send(said.WRITES[4])],
    "replica-keeps-settings": [send(said.SETTINGS[0], said.ROWS, said.SETTINGS[1])],
    "replica-keeps-schema": [send("USE information_schema")],
    "comment-refused": [send("/* nothing */")],
    "prepare-begins": [send("SET autocommit = 0"), prepare(said.ROWS)],
    "bad-value-kept": [send("SET time_zone = 'nowhere'")],
    "isolation-once": [send(said.SETTINGS[11])],
    "never-reset": [send(said.BINDS[0])],
    "savepoint-ends": [
        ("transact", {"client": 0, "begin": "BEGIN", "pause_s": 0, "end": "ROLLBACK TO s"})
    ],
    "commit-not-sticky": [send("BEGIN", said.WRITES[0]), PAUSE, send("COMMIT", said.ROWS)],
    "types-forgotten": [use(1, "execute", "write and execute")],
    "ends-at-first-result": [send("SELECT 1; SELECT 2")],
}
STREAMS = {
    "ends-at-columns": [[one()]],
    "large-row-ends": [[one(stream.SIZES[-1])]],
    "surplus-recycled": [[one(server="says it twice")]],
    "half-read-recycled": [[one(300_000, "leaves at once", "is late")]],
    "dead-recycled": [[one()]],
    "permit-lost": [[one(server="dies")]],
    "pool-overshoots": [[one()]],
}
BOTH = pytest.mark.parametrize("rig", ["reference", "haproxy"], indirect=True)


def play(rig, name):
    if name in STREAMS:
        return stream.check(STREAMS[name], rig)
    state = machine(rig)()
    for rule, drawn in SESSIONS[name]:
        getattr(state, rule)(**drawn)
    return state.teardown()


@pytest.mark.parametrize(
    "name", [name for name, it in TARGET.faults.items() if it.checks[0] in ("session", "stream")]
)
@pytest.mark.integration
def test_a_few_steps_fail_only_with_their_injected_bug(rig, name):
    play(rig, name)
    with faults.planted(name), pytest.raises(Violation):
        play(rig, name)


@pytest.mark.integration
def test_a_result_before_an_error_is_not_the_id_of_a_server(rig):
    state = machine(rig)()
    texts = ["SELECT LAST_INSERT_ID()", "USE fuzzfarm_nowhere", said.ROWS]
    state.in_one_packet(client=0, texts=texts)
    assert not state.course.failures
    state.teardown()


def test_queries_and_executions_are_counted_with_their_rows(rig):
    state, text = machine(rig)(), "SELECT 1 UNION SELECT 2"
    state.read(client=0, text=text)
    state.prepare(client=0, text=text, twice=True)
    entry = rig.stand._proxy.shared.statistics.entries["SELECT ? UNION SELECT ?"]
    assert (entry.count, entry.rows) == (2, 4)
    state.teardown()


@BOTH
@pytest.mark.nightly
def test_correct_proxies_pass_generated_sessions(rig):
    run(machine(rig), examples=6, start=1)


@pytest.mark.integration
@BOTH
@pytest.mark.parametrize("name", integration.SCENARIOS)
def test_correct_proxies_pass_the_suite(rig, name):
    summary = integration.check(f"{name} 0.2".encode(), rig)
    assert summary.startswith("left out") == (name == "split" and not rig.stand.sticky_s)


@pytest.mark.parametrize(
    ("name", "fault"), [("pool", "pool-overshoots"), ("isolation", "never-reset")]
)
def test_the_suite_detects_injected_bugs(rig, name, fault):
    with faults.planted(fault), pytest.raises(Violation, match="integration"):
        integration.check(name.encode(), rig)


@pytest.mark.integration
def test_a_proxy_is_attached_by_its_address(servers, tmp_path, monkeypatch):
    primary, replica = servers.ports
    proxy = stands.served(servers, str(replica), "--fault=never-reset", "--sticky-seconds=600")
    address = f"127.0.0.1:{proxy.address[1]}"
    entry = (
        f'[tool.fuzzfarm.servers.mine]\ntarget="mysql_proxy"\naddress="{address}"\n'
        f'user="fuzzfarm"\nschema="fuzzfarm"\npassword="PW"\nprimary="127.0.0.1:{primary}"\n'
    )
    monkeypatch.chdir(tmp_path)
    with pytest.raises(FarmError, match="needs a login"):
        subjects.at_address(address)
    (tmp_path / "pyproject.toml").write_text(entry)
    monkeypatch.setenv("PW", "wrong")
    with pytest.raises(FarmError, match=r"the primary at .* Access denied"):
        subjects.at_address(address)
    monkeypatch.setenv("PW", servers.password)
    (tmp_path / "pyproject.toml").write_text(f'{entry}replicas=["127.0.0.1:{replica}"]')
    with pymysql.connect(
        host="127.0.0.1", port=proxy.address[1], user="any", autocommit=True
    ) as client:
        assert client.cursor().execute("SELECT 1 UNION SELECT 2") == 2
    rig = subjects.at_address(address)
    play(rig, "dead-recycled")
    with pytest.raises(Violation, match="the previous client's variable"):
        integration.check(b"isolation", rig)
    proxy.stop()
    with pytest.raises(ServerGoneError, match=r"the proxy at .*start it again.*last input"):
        play(rig, "dead-recycled")


@pytest.mark.parametrize(
    ("number", "word"), [(signal.SIGKILL, "killed"), (signal.SIGSTOP, "frozen")]
)
@pytest.mark.integration
def test_a_killed_or_frozen_server_is_replaced_and_reported(rig, servers, number, word):
    play(rig, "commit-stays")
    os.kill(servers.pids[0], number)
    play(rig, "commit-stays")
    assert f"MariaDB was {word}" in remarks.describe()
    assert not any(pathlib.Path(f"/proc/{pid}").exists() for pid in servers.pids)
    with faults.planted("commit-stays"), pytest.raises(Violation):
        play(rig, "commit-stays")


def test_a_full_disk_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(mariadb, "ROOM_BYTES", 2 * shutil.disk_usage(tmp_path).total)
    with pytest.raises(MissingError, match=r"is full.*TMPDIR"):
        mariadb.Servers(tmp_path / "data")


@pytest.mark.integration
@pytest.mark.core
def test_nothing_outlives_a_killed_command(servers, tmp_path):
    code = (
        "import os; from fuzzfarm.targets.mysql_proxy.backends.shared import backends;"
        "print(*backends().pids, flush=True); os.kill(os.getpid(), 9)"
    )
    variables = {**os.environ, "TMPDIR": str(tmp_path)}
    done = subprocess.run(
        [sys.executable, "-c", code], env=variables, capture_output=True, check=False
    )
    primary, replica = done.stdout.decode().split()
    gone = 'while [ -n "$(ls -A)" ] || [ -e /proc/$0 ] || [ -e /proc/$1 ]; do sleep 0.05; done'
    subprocess.run(["sh", "-c", gone, primary, replica], cwd=tmp_path, timeout=300, check=True)
