"""The options and the connection of `--distribute`, against real schedulers on loopback."""

import contextlib
import os
import pathlib
import signal
import socket
import time
from unittest import mock

import psutil
import pytest
from distributed import LocalCluster, Security

import fuzzfarm
from fuzzfarm.harness.distributed.coordinator import connection, dask_nodes, local_cluster
from fuzzfarm.harness.distributed.coordinator.address import Address, parse, require_safe
from fuzzfarm.harness.distributed.coordinator.connection import connect
from fuzzfarm.harness.distributed.coordinator.nodes import NoReplyError, SchedulerLostError, call_of
from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.tests.farm import LIMIT_S, PATIENCE_S, finish, pause
from fuzzfarm.targets.support.errors import FarmError, MissingError

# dask leaves the sockets of failed connections to the garbage collector.
pytestmark = pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")


@pytest.fixture(autouse=True)
def _patient_coordinator(monkeypatch):
    """Let no time limit of a connection in this process end on a busy machine."""
    monkeypatch.setattr(dask_nodes, "CONNECT_S", PATIENCE_S)
    monkeypatch.setattr(dask_nodes, "SILENCE_S", 3 * PATIENCE_S)
    monkeypatch.setattr(connection, "NODES_S", PATIENCE_S)
    monkeypatch.setattr(connection, "PROBE_S", PATIENCE_S)


def until(condition):
    end_s = time.monotonic() + LIMIT_S
    while not condition():
        assert time.monotonic() < end_s
        pause(0.05)


@pytest.mark.parametrize(
    "text",
    ["", "http://a", "a:b", "a:0", "a:70000", "tls://", "a b", "a..b", "u@a", "a/path", "[x]:1"],
)
def test_a_malformed_address_is_a_usage_error(text):
    with pytest.raises(FarmError, match="give the address of a dask scheduler"):
        parse(text)


@pytest.mark.parametrize(
    ("text", "is_allowed"),
    [
        *(
            (it, True)
            for it in ("tcp://127.0.0.1", "tcp://[::1]:1", "localhost", "tls://a.invalid")
        ),
        *((it, False) for it in ("a.invalid", "tcp://127.0.0.1.invalid", "tcp://0.0.0.0:8786")),
    ],
)
def test_only_loopback_may_be_reached_without_tls(text, is_allowed):
    require_safe(parse(text), is_insecure_allowed=True)
    if is_allowed:
        require_safe(parse(text), is_insecure_allowed=False)
    else:
        with pytest.raises(FarmError, match="--insecure-cluster"):
            require_safe(parse(text), is_insecure_allowed=False)


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"cluster": "a.invalid"}, "without TLS"),
        ({"cluster": "tls://127.0.0.1"}, "needs a certificate"),
        ({"cluster": "tls://127.0.0.1", "tls_cert": "absent.pem"}, "cannot read this file"),
        ({"cluster": "127.0.0.1", "tls_cert": __file__, "tls_ca_file": __file__}, "PEM format"),
        ({"cluster": "tcp://127.0.0.1", "tls_cert": __file__}, "write tls://"),
        ({"tls_key": __file__}, "add --distribute ADDRESS"),
    ],
)
def test_wrong_options_are_rejected_before_any_connection(fields, words, monkeypatch):
    monkeypatch.setattr(dask_nodes, "DaskNodes", None)
    with pytest.raises(FarmError, match=words) as raised, connect(RunRequest(**fields)):
        pass
    assert raised.value.exit_code == 2


def request_for(address, folder, authority, own):
    files = {
        "tls_ca_file": authority.tls_ca_file,
        "tls_cert": own.tls_client_cert,
        "tls_key": own.tls_client_key,
    }
    for name, text in files.items():
        (folder / name).write_text(text)
    return RunRequest(cluster=str(address), **{name: folder / name for name in files})


def processes():
    """Return the keeper of the local cluster, its scheduler and its nodes."""
    (keeper,) = (it for it in psutil.Process().children() if "local_keeper" in str(it.cmdline()))
    return keeper, *sorted(keeper.children(), key=lambda it: (it.create_time(), it.pid))


@pytest.mark.integration
def test_a_local_cluster_listens_only_for_dask_and_its_failures_are_noticed(tmp_path, monkeypatch):
    monkeypatch.setattr(dask_nodes, "LIST_S", 0.1)
    with (
        local_cluster.started(2) as (address, security),
        connect(request_for(address, tmp_path, security, security)) as nodes,
    ):
        _, scheduler, frozen, _ = everything = processes()
        links = [link for it in everything for link in it.net_connections()]
        assert [link.laddr.ip for link in links if link.status == "LISTEN"] == ["127.0.0.1"] * 3
        first, second = sorted(nodes.members(), key=lambda member: member.name)
        frozen.suspend()
        pending = nodes.submit(first.address, "absent", b"", LIMIT_S)
        with pytest.raises(NodeError, match="no handler 'absent'"):
            call_of(nodes, second.address)("absent", b"", LIMIT_S)
        with pytest.raises(NoReplyError, match="did not answer"):
            call_of(nodes, first.address)("absent", b"", 0.1)
        frozen.kill()
        assert str(pending.exception()) == "it left the cluster"
        assert nodes.members() == (second,)
        until(lambda: [*nodes._client.futures] == [nodes._demand.key])
        scheduler.kill()
        with pytest.raises(SchedulerLostError, match="closed the connection"):
            until(lambda: not nodes.members())
    assert not any(process.is_running() for process in everything)


@pytest.mark.integration
def test_each_unusable_scheduler_gets_its_own_advice(tmp_path, monkeypatch):
    monkeypatch.setattr(connection, "NODES_S", 0.0)
    stranger = Security.temporary()
    with local_cluster.started(0) as (address, security), socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        for where, authority, own, words in (
            (address, security, security, "has no nodes"),
            (address, stranger, security, "its certificate is not trusted"),
            (address, security, stranger, "it rejected your certificate"),
            (Address("tls", *unused.getsockname()), security, security, "Connection refused"),
        ):
            request = request_for(where, tmp_path, authority, own)
            with pytest.raises(MissingError, match=words), connect(request):
                pass
            # Only the first connection succeeds. The others would be retried until the limit.
            monkeypatch.setattr(dask_nodes, "CONNECT_S", 2.0)
        monkeypatch.setattr(connection, "PROBE_S", 0.5)  # no answer ever comes without TLS
        request = RunRequest(cluster=str(address._replace(scheme="tcp")))
        with pytest.raises(MissingError, match="write tls://"), connect(request):
            pass


@contextlib.contextmanager
def managed_cluster(folder):
    """Yield a cluster on loopback that has a manager and no nodes."""
    # dask sets the variables for its nodes in this process.
    with (
        mock.patch.dict(os.environ),
        LocalCluster(
            n_workers=0,
            threads_per_worker=1,
            host="127.0.0.1",
            dashboard_address="127.0.0.1:0",
            scheduler_kwargs={"dashboard": False},
            local_directory=str(folder),
        ) as cluster,
    ):
        yield cluster


@pytest.mark.nightly
def test_an_adaptive_cluster_has_a_node_for_as_long_as_the_run_lasts(farm, tmp_path):
    with managed_cluster(tmp_path / "dask") as cluster:
        adaptive = cluster.adapt(minimum=0, maximum=2, interval="100ms", wait_count=2)
        address = cluster.scheduler_address
        done = farm.fuzz(
            "run", "resp:parse@reference", "--executions", "300", "--distribute", address
        )
        assert done.code == 0, done.stderr
        assert "1 node with 1 core took part" in done.stdout
        until(lambda: not cluster.scheduler.workers and not cluster.scheduler.tasks)
        assert [change["status"] for _, change in adaptive.log].count("up") == 1


@pytest.mark.integration
def test_a_cluster_manager_gets_more_time_to_start_a_node(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(connection, "NODES_S", 0.0)
    with managed_cluster(tmp_path) as cluster:
        request = RunRequest(cluster=cluster.scheduler_address)
        with monkeypatch.context() as patch:
            patch.setattr(connection, "MANAGED_NODES_S", 0.0)
            with pytest.raises(MissingError, match="call `scale` or `adapt`"), connect(request):
                pass
        cluster.adapt(minimum=0, maximum=1, interval="100ms")
        with connect(request) as nodes:
            assert len(nodes.members()) == 1
    assert "waiting up to 10 minutes for the cluster" in capsys.readouterr().err


@pytest.mark.nightly
def test_a_run_from_python_ends_on_a_local_cluster_when_its_finite_job_is_done(tmp_path):
    selections = ["resp:parse@reference"]
    request = {"selections": selections, "executions": 20, "cluster": "local", "jobs": 1}
    events = list(fuzzfarm.run({**request, "home": tmp_path}))
    assert [event["node"] for event in events if event["event"] == "NodeJoined"] == ["local-1"]
    assert (events[-1]["reason"], events[-1]["exit_code"]) == ("executions", 0)


@pytest.mark.nightly
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_a_run_on_a_local_cluster_leaves_nothing_after_a_signal(farm, number):
    command = farm.start(
        "run", "resp:parse", "--minutes", "5", "--distribute", "local", "--jobs", "1"
    )
    until(lambda: any('"Progress"' in log.read_text() for log in farm.journals()))
    descendants = psutil.Process(command.pid).children(recursive=True)
    folder = pathlib.Path(descendants[-1].environ()["TMPDIR"])
    command.send_signal(number)
    done = finish(command, time.monotonic())
    until(lambda: all(not it.is_running() or it.status() == "zombie" for it in descendants))
    assert not folder.exists()
    if number == signal.SIGINT:
        assert done.code == 130
        assert "1 node with 1 core took part" in done.stdout
