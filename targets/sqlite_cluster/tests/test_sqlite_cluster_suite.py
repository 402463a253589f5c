"""Real nodes serve MySQL clients, and the suite `failover` detects their bugs."""

from __future__ import annotations

import contextlib
import socket
import sys

import pymysql
import pytest
from pymysql.constants import COMMAND

from fuzzfarm.targets.frontends.cluster.clients import access, locations
from fuzzfarm.targets.frontends.cluster.nodes.cluster import RealCluster
from fuzzfarm.targets.frontends.cluster.suite.replicas import ONE_LEADER
from fuzzfarm.targets.mysql.reference.results import ServerError, check_error
from fuzzfarm.targets.sqlite_cluster import server
from fuzzfarm.targets.sqlite_cluster.endpoint import MOST_BYTES
from fuzzfarm.targets.sqlite_cluster.failover import SCENARIOS, check
from fuzzfarm.targets.sqlite_cluster.failover.changes import are_healthy, count_changes, runs
from fuzzfarm.targets.sqlite_cluster.failover.nodes import ReferenceNodes, cluster_settings
from fuzzfarm.targets.sqlite_cluster.queries import MOST_ROW_BYTES
from fuzzfarm.targets.sqlite_cluster.subjects import Implementation, reference
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.lans import LoopbackLan

INSERT = "INSERT INTO rows (`key`, value) VALUES (%s, %s)"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    """Yield three nodes on loopback addresses that have elected the first one."""
    folder = tmp_path_factory.mktemp("nodes")
    lan = LoopbackLan()
    cluster = RealCluster(cluster_settings(reference(), 3), lan, folder)
    with lan._claim, contextlib.closing(cluster):
        made = ReferenceNodes(cluster)
        made.found()
        assert made.elect(ONE_LEADER)[0].name == "n1"
        assert made.membership() is None
        yield made


def refusal(nodes, node, statement: str, *values: str) -> tuple[int, str]:
    with pytest.raises(pymysql.MySQLError) as refused:
        nodes.ask(node, statement, *values)
    return refused.value.args


def address_of(nodes, node) -> tuple[str, int]:
    return node.address, locations.parse(nodes.cluster.settings).port


@pytest.mark.integration
def test_a_client_reads_on_each_node_what_it_wrote_to_the_primary(nodes) -> None:
    # Write a full replication batch of rows with the maximum size.
    large = {f"large {number:03}": "x" * (MOST_ROW_BYTES - 17) for number in range(200)}
    with nodes.connect(nodes.running[0]) as client, client.cursor() as cursor:
        assert cursor.executemany(INSERT, list(large.items())) == 200
        client.commit()
        client.ping()
    nodes.acknowledged |= large
    nodes.write(1)
    nodes.spread()
    table = nodes.ask(nodes.running[2], "SELECT name, is_there, role FROM nodes")
    assert table == (("n1", 1, "primary"), ("n2", 1, "replica"), ("n3", 1, "replica"))


@pytest.mark.integration
def test_only_the_primary_reports_that_it_is_not_read_only(nodes) -> None:
    assert [access.is_leader(nodes.cluster, it) for it in nodes.running] == [True, False, False]


@pytest.mark.integration
def test_a_replica_rejects_writes_and_names_the_primary(nodes) -> None:
    host, port = address_of(nodes, nodes.running[0])
    for node in nodes.running[1:]:
        code, text = refusal(nodes, node, INSERT, "k", "v")
        assert (code, text.endswith(f"write to the primary, n1 at {host}:{port}")) == (1290, True)


@pytest.mark.integration
@pytest.mark.core
def test_of_two_clients_that_insert_a_key_at_once_one_is_rejected(nodes) -> None:
    node, result = nodes.running[0], []
    with nodes.connect(node) as one, nodes.connect(node) as other:
        nodes.cluster.pause(node)  # both statements are waiting when it resumes
        for client in (one, other):
            client._execute_command(COMMAND.COM_QUERY, "INSERT INTO rows VALUES ('once', 'v')")
        nodes.cluster.resume(node)
        for client in (one, other):
            try:
                result.append(client._read_query_result())
            except pymysql.IntegrityError as refused:
                result.append(refused.args[0])
    assert sorted(result) == [1, 1062]


@pytest.mark.integration
def test_an_uncommitted_row_reserves_its_key_and_is_invisible(nodes) -> None:
    node, *replicas = nodes.running
    with nodes.connect(node) as client:
        for replica in replicas:
            nodes.cluster.pause(replica)
        client._execute_command(COMMAND.COM_QUERY, "INSERT INTO rows VALUES ('soon', 'v')")
        assert refusal(nodes, node, INSERT, "soon", "v")[0] == 1062
        seen = "WITH it AS (SELECT * FROM rows WHERE `key` = 'soon') SELECT value FROM it"
        assert nodes.ask(node, seen) == ()
        for replica in replicas:
            nodes.cluster.resume(replica)
        assert client._read_query_result() == 1
        assert nodes.ask(node, seen) == (("v",),)


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("statement", "code", "message"),
    [
        ("SELEC", 1064, 'near "SELEC": syntax error; possible are SELECT'),
        ("SELECT 1; SELECT 2", 1064, "one statement at a time; possible are SELECT"),
        ("SELECT * FROM log", 1142, "log"),
        ("DELETE FROM rows", 1142, "possible are SELECT"),
        ("UPDATE rows SET `key` = 'other'", 1142, "UPDATE of its value"),
        ("BEGIN", 1142, "without transactions"),
        ("INSERT INTO rows VALUES ('k', x'00')", 1048, "key and value are texts"),
        ("INSERT INTO rows VALUES ('', 'v')", 1048, "a key is not empty"),
        (f"INSERT INTO rows VALUES ('k', '{'x' * 12_000}')", 1406, "at most 12,000"),
        ("SELECT a.`key` FROM rows a, rows b", 1104, "add a LIMIT"),
        ("SELECT count(*) FROM rows a, rows b, rows c, rows d", 3024, "takes too long"),
    ],
)
def test_an_error_lists_the_supported_statements(
    nodes, statement: str, code: int, message: str
) -> None:
    nodes.write(101 - len(nodes.acknowledged))
    result = refusal(nodes, nodes.running[0], statement)
    assert (result[0], message in result[1]) == (code, True), result


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("sent", "code"),
    [(b"\1\0\0\1x", 1043), (b"\xff\xff\xff\1" + bytes(MOST_BYTES), 1153)],
)
def test_a_protocol_violation_gets_an_error_and_other_clients_are_served(
    nodes, sent: bytes, code: int
) -> None:
    node = nodes.running[0]
    with (
        socket.create_connection(address_of(nodes, node), 20) as client,
        client.makefile("rb") as packets,
    ):
        greeting = packets.read(int.from_bytes(packets.read(4)[:3], "little"))
        assert greeting[0] == 10
        client.sendall(sent)
        result = packets.read()[4:]
    with pytest.raises(ServerError) as refused:
        check_error(result)
    assert refused.value.code == code
    assert nodes.ask(node, "SELECT 1, 1.5, NULL, x'ff', 'ü'") == ((1, 1.5, None, b"\xff", "ü"),)


@pytest.mark.integration
def test_a_replica_that_takes_writes_is_detected() -> None:
    with (
        faults.planted("replicas-take-writes"),
        pytest.raises(Violation, match="failover: a replica accepts a write") as found,
    ):
        check(b"election 1", reference())
    assert found.value.oracle == "failover: a replica takes a row"
    assert "start replica in epoch 0" in found.value.__notes__[-1]


def program(code: str) -> Implementation:
    return Implementation(None, (sys.executable, "-c", code))


@pytest.mark.integration
def test_a_node_that_does_not_start_is_not_a_finding() -> None:
    with pytest.raises(MissingError, match="because"):
        check(b"election 1", program("print('because'); raise SystemExit(2)"))


@pytest.mark.integration
def test_a_node_that_exits_keeps_its_crash_key() -> None:
    exits_on_connect = """
import socket, sys
address = dict(word.split("=") for word in sys.argv[2:5])[sys.argv[1]]
socket.create_server((address, int(sys.argv[sys.argv.index("--port") + 1]))).accept()
sys.exit(3)
"""
    with pytest.raises(Violation, match=r"exits unexpectedly: .* exit code 3") as found:
        check(b"election 1", program(exits_on_connect))
    assert found.value.oracle == "failover: a node dies"


def test_a_killed_node_need_not_log_the_stop_of_its_role() -> None:
    log = f"n1 begins a run\n{RIGHT}n1 begins a run\nstart replica in epoch 1\n"
    assert count_changes({"n1": runs(log)}) == 1


RIGHT = (
    "start replica in epoch 0\nhealthy replica\nstop replica\n"
    "start primary in epoch 1\nhealthy primary\n"
)


@pytest.mark.parametrize(
    ("logs", "message"),
    [
        ([RIGHT + "stop primary\n", RIGHT.replace("1", "2")], ""),
        ([RIGHT + "start replica in epoch 2\n"], "not logged as one stop and one start"),
        (
            [RIGHT + "stop primary\nstart primary in epoch 2\n"],
            "not logged as one stop and one start",
        ),
        ([RIGHT + "stop primary\nstop primary\n"], "not logged as one stop and one start"),
        ([RIGHT + "healthy primary\n"], "not logged as healthy exactly once"),
        ([RIGHT + "stop primary\nhealthy primary\n"], "not logged as healthy exactly once"),
        ([RIGHT, RIGHT], "an epoch has two primaries: a and b in epoch 1"),
    ],
)
def test_changes_of_roles_are_read_from_logs(logs: list[str], message: str) -> None:
    nodes = {name: [log] for name, log in zip("ab", logs, strict=False)}
    if message:
        with pytest.raises(Violation, match=message):
            count_changes(nodes)
    else:
        assert count_changes(nodes) == 2
        assert [are_healthy([log]) for log in logs] == [False, True]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (["a", "a=10.0.0.1"], "'a=10.0.0.1' is not a valid node: write NAME=ADDRESS"),
        (["a", "a=198.51.101.1"], "with an address in 127.0.0.0/8 or 198.51.100.0/24"),
        (["a", "a"], "'a' is not a valid node"),
        (["a", "b=127.1.0.1"], "include 'a'"),
        (["a", "a=127.1.0.1", "b=127.1.0.1"], "repeat no name or address"),
    ],
)
def test_a_node_reports_invalid_arguments_in_one_line(
    words: list[str], message: str, capsys: pytest.CaptureFixture[str], tmp_path
) -> None:
    assert server.main([*words, "--folder", str(tmp_path)]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert message in line


def test_a_node_may_have_an_address_of_the_namespaces() -> None:
    assert server.read_peers("a", ["a=198.51.100.1"]) == {"a": "198.51.100.1"}


def test_a_node_reports_which_port_is_in_use(capsys: pytest.CaptureFixture[str], tmp_path) -> None:
    with socket.socket() as other:
        other.bind(("127.1.0.1", 0))
        other.listen()
        port = other.getsockname()[1]
        words = ["a", "a=127.1.0.1", "--folder", str(tmp_path), "--port", str(port)]
        assert server.main(words) == 2
    assert f"cannot bind 127.1.0.1:{port}: Address already in use" in capsys.readouterr().err


@pytest.mark.parametrize("data", [b"calm 1", b"rows 0", b"rows x", b"\xff"])
def test_an_invalid_scenario_is_rejected(data: bytes) -> None:
    with pytest.raises(FarmError, match=r"write a scenario \(election, rows"):
        check(data, reference())


@pytest.mark.integration
def test_the_reference_passes_a_small_scenario() -> None:
    assert check(b"rows 0.1", reference())


@pytest.mark.nightly
@pytest.mark.parametrize("name", SCENARIOS)
def test_the_reference_passes_every_scenario(name: str) -> None:
    assert check(f"{name} 1".encode(), reference())


@pytest.mark.nightly
@pytest.mark.alone  # on a busy machine, a missed deadline is no finding
@pytest.mark.parametrize(
    ("fault", "scenario", "key"),
    [
        ("leads-a-minority", "minority", "a primary goes on without most of the others"),
        ("needs-no-votes", "minority", "a minority elects a primary"),
        ("acknowledges-early", "failover", "a row that counts is missing on a node"),
        ("leaves-gaps", "failover", "a row that counts is missing on a node"),
    ],
)
def test_an_injected_bug_is_detected(fault: str, scenario: str, key: str) -> None:
    with faults.planted(fault), pytest.raises(Violation) as found:
        check(f"{scenario} 1".encode(), reference())
    assert found.value.oracle == f"failover: {key}"
