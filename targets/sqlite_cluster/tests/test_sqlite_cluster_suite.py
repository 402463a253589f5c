"""Real processes serve MySQL clients, and the suite `failover` sees what goes wrong with them."""

from __future__ import annotations

import socket
import sys

import pymysql
import pytest
from pymysql.constants import COMMAND

from fuzzfarm.targets.mysql.reference.results import ServerError, check_error
from fuzzfarm.targets.sqlite_cluster import server
from fuzzfarm.targets.sqlite_cluster.endpoint import MOST_BYTES
from fuzzfarm.targets.sqlite_cluster.failover import SCENARIOS, check, scenarios
from fuzzfarm.targets.sqlite_cluster.failover.changes import are_healthy, count_changes
from fuzzfarm.targets.sqlite_cluster.failover.cluster import Cluster
from fuzzfarm.targets.sqlite_cluster.queries import MOST_ROW_BYTES
from fuzzfarm.targets.sqlite_cluster.subjects import Implementation, reference
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

INSERT = "INSERT INTO rows (`key`, value) VALUES (%s, %s)"


@pytest.fixture(scope="module")
def cluster():
    """Three nodes that have elected the first one."""
    with Cluster(reference(), 3) as made:
        told = scenarios.election(made, 1.0)
        assert told.startswith("3 nodes agree after ")
        assert ", a leads " in told
        yield made


def refusal(node, statement: str, *values: str) -> tuple[int, str]:
    with pytest.raises(pymysql.MySQLError) as refused:
        node.ask(statement, *values)
    return refused.value.args


def test_a_client_reads_on_each_node_what_it_wrote_to_the_primary(cluster: Cluster) -> None:
    # As many as nodes send at once, and each as large as a row may be.
    large = {f"large {number:03}": "x" * (MOST_ROW_BYTES - 17) for number in range(200)}
    with cluster.leader().connect() as client, client.cursor() as cursor:
        assert cursor.executemany(INSERT, list(large.items())) == 200
        client.commit()
        client.ping()
    cluster.rows |= large
    cluster.write({"a 'name'": 'it\'s \\1\n"ü" 🐙'})
    cluster.spread()
    nodes = cluster.nodes[2].ask("SELECT name, is_there, role FROM nodes")
    assert nodes == (("a", 1, "primary"), ("b", 1, "replica"), ("c", 1, "replica"))


def test_a_replica_refuses_to_write_and_names_the_primary(cluster: Cluster) -> None:
    host, port = cluster.nodes[0].place
    for node in cluster.nodes[1:]:
        code, text = refusal(node, INSERT, "k", "v")
        assert (code, text.endswith(f"write to the primary, a at {host}:{port}")) == (1290, True)


def test_of_two_clients_that_insert_a_key_at_once_one_is_refused(cluster: Cluster) -> None:
    node, told = cluster.nodes[0], []
    with node.connect() as one, node.connect() as other:
        node.freeze()  # when it goes on, both statements are there
        for client in (one, other):
            client._execute_command(COMMAND.COM_QUERY, "INSERT INTO rows VALUES ('once', 'v')")
        node.thaw()
        for client in (one, other):
            try:
                told.append(client._read_query_result())
            except pymysql.IntegrityError as refused:
                told.append(refused.args[0])
    assert sorted(told) == [1, 1062]


def test_a_row_that_does_not_count_yet_has_its_key_and_is_not_read(cluster: Cluster) -> None:
    node, *replicas = cluster.nodes
    with node.connect() as client:
        for replica in replicas:
            replica.freeze()
        client._execute_command(COMMAND.COM_QUERY, "INSERT INTO rows VALUES ('soon', 'v')")
        assert refusal(node, INSERT, "soon", "v")[0] == 1062
        seen = "WITH it AS (SELECT * FROM rows WHERE `key` = 'soon') SELECT value FROM it"
        assert node.ask(seen) == ()
        for replica in replicas:
            replica.thaw()
        assert client._read_query_result() == 1
        assert node.ask(seen) == (("v",),)


@pytest.mark.parametrize(
    ("statement", "code", "said"),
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
def test_a_refusal_says_what_is_possible(
    cluster: Cluster, statement: str, code: int, said: str
) -> None:
    cluster.write({f"row {number}": "v" for number in range(101)})
    told = refusal(cluster.nodes[0], statement)
    assert (told[0], said in told[1]) == (code, True), told


@pytest.mark.parametrize(
    ("sent", "code"),
    [(b"\1\0\0\1x", 1043), (b"\xff\xff\xff\1" + bytes(MOST_BYTES), 1153)],
)
def test_who_breaks_the_protocol_is_told_and_others_are_served(
    cluster: Cluster, sent: bytes, code: int
) -> None:
    node = cluster.nodes[0]
    with socket.create_connection(node.place, 20) as client, client.makefile("rb") as packets:
        greeting = packets.read(int.from_bytes(packets.read(4)[:3], "little"))
        assert greeting[0] == 10
        client.sendall(sent)
        told = packets.read()[4:]
    with pytest.raises(ServerError) as refused:
        check_error(told)
    assert refused.value.code == code
    assert node.ask("SELECT 1, 1.5, NULL, x'ff', 'ü'") == ((1, 1.5, None, b"\xff", "ü"),)


def test_a_replica_that_takes_writes_is_noticed() -> None:
    with (
        faults.planted("replicas-take-writes"),
        pytest.raises(Violation, match="failover: a replica accepts a write") as found,
    ):
        check(b"election 1", reference())
    assert "start replica in epoch 0" in found.value.__notes__[-1]


@pytest.mark.parametrize(("code", "error"), [(2, MissingError), (3, Violation)])
def test_a_node_that_ends_is_noticed(code: int, error: type[Exception]) -> None:
    ends = (sys.executable, "-c", f"print('because'); raise SystemExit({code})")
    with Cluster(Implementation(None, ends), 1) as made, pytest.raises(error, match="node"):
        made.start(*made.nodes)
    assert not made.nodes[0].folder.parent.exists()


RIGHT = (
    "start replica in epoch 0\nhealthy replica\nstop replica\n"
    "start primary in epoch 1\nhealthy primary\n"
)


@pytest.mark.parametrize(
    ("logs", "said"),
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
def test_changes_of_roles_are_read_from_logs(logs: list[str], said: str) -> None:
    nodes = {name: [log] for name, log in zip("ab", logs, strict=False)}
    if said:
        with pytest.raises(Violation, match=said):
            count_changes(nodes)
    else:
        assert count_changes(nodes) == 2
        assert [are_healthy([log]) for log in logs] == [False, True]


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["a", "a=10.0.0.1"], "'a=10.0.0.1' is not a valid node: write NAME=ADDRESS"),
        (["a", "a"], "'a' is not a valid node"),
        (["a", "b=127.1.0.1"], "include 'a'"),
        (["a", "a=127.1.0.1", "b=127.1.0.1"], "repeat no name or address"),
    ],
)
def test_a_node_says_in_a_line_what_is_wrong_with_its_words(
    words: list[str], said: str, capsys: pytest.CaptureFixture[str], tmp_path
) -> None:
    assert server.main([*words, "--folder", str(tmp_path)]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert said in line


def test_a_node_says_which_port_is_taken(capsys: pytest.CaptureFixture[str], tmp_path) -> None:
    with socket.socket() as other:
        other.bind(("127.1.0.1", 0))
        other.listen()
        port = other.getsockname()[1]
        words = ["a", "a=127.1.0.1", "--folder", str(tmp_path), "--port", str(port)]
        assert server.main(words) == 2
    assert f"cannot bind 127.1.0.1:{port}: Address already in use" in capsys.readouterr().err


@pytest.mark.parametrize("data", [b"calm 1", b"rows 0", b"rows x", b"\xff"])
def test_what_is_no_scenario_is_told(data: bytes) -> None:
    with pytest.raises(FarmError, match=r"write a scenario \(election, rows"):
        check(data, reference())


@pytest.mark.nightly
@pytest.mark.parametrize("name", SCENARIOS)
def test_the_reference_stands_it(name: str) -> None:
    assert check(f"{name} 1".encode(), reference())


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("fault", "scenario", "said"),
    [
        ("leads-a-minority", "minority", "without a majority does not step down"),
        ("needs-no-votes", "minority", "a minority elects a primary"),
        ("acknowledges-early", "failover", "a committed row is missing"),
        ("leaves-gaps", "failover", "a committed row is missing"),
    ],
)
def test_a_planted_fault_is_noticed(fault: str, scenario: str, said: str) -> None:
    with faults.planted(fault), pytest.raises(Violation, match=said):
        check(f"{scenario} 1".encode(), reference())
