"""The built-in clients against real servers, and the treatment of a user's client class."""

import contextlib
import pathlib
import sys
import types

import pytest

from fuzzfarm import FarmError, Rejected
from fuzzfarm.targets.frontends.cluster import trials
from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Node, Unreachable
from fuzzfarm.targets.frontends.cluster.running import with_cluster
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.tests.test_trials import REDIS, redis
from fuzzfarm.targets.mysql_proxy.tests.conftest import need

NODES = [Node(f"n{number}", f"10.0.0.{number}", pathlib.Path()) for number in (1, 2, 10)]


@pytest.mark.parametrize(
    ("text", "names"),
    [
        ("n10 10.0.0.10:7946 alive", {"n10"}),
        ('["node-n1", "http://10.0.0.2:2380"]', {"n1", "n2"}),
        ("an1 n22 110.0.0.1 10.0.0.21", set()),
    ],
)
def test_only_whole_names_and_addresses_are_members(text, names):
    assert access.named_in(text, NODES) == names


def test_a_reused_address_stands_for_one_node():
    nodes = [*NODES, Node("n4", "10.0.0.1", pathlib.Path())]
    assert access.named_in("10.0.0.1", nodes) == {"n4"}
    assert access.named_in("n1 10.0.0.1", nodes) == {"n1"}


@pytest.fixture
def user_cluster(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "path", list(sys.path))

    def make(body):
        head = "import threading, fuzzfarm\nclass C:\n def __init__(self, address): pass\n "
        (tmp_path / "my_client.py").write_text(head + body)
        return types.SimpleNamespace(
            settings=ClusterSettings("c", str(tmp_path), client="my_client:C")
        )

    yield make
    sys.modules.pop("my_client", None)


@pytest.mark.parametrize(
    ("body", "error", "text"),
    [
        ("def read(self, key): return typo", FarmError, r"NameError.*my_client.py:4"),
        ("def read(self): pass", FarmError, "TypeError"),
        ("def read(self, key): raise SystemExit", FarmError, "SystemExit"),
        ("def read(self, key): return 7", FarmError, "returns 7"),
        ("async def read(self, key): pass", FarmError, "is async"),
        ("def read(self, key): raise fuzzfarm.Rejected('no')", Rejected, "no"),
        ("def __init__(self, address): raise OSError('down')", Rejected, "down"),
        ("def read(self, key): raise OSError('reset')", Unreachable, "reset"),
    ],
)
def test_a_bug_in_a_client_differs_from_a_failed_operation(user_cluster, body, error, text):
    with pytest.raises(error, match=text):
        access.connect(user_cluster(body), NODES[0], 60).read("key")


def test_a_blocked_call_is_abandoned_with_its_client(user_cluster):
    cluster = user_cluster(
        "free = threading.Event()\n"
        " def read(self, key): return self.free.wait() and 'late' if key == 'block' else b'own'"
    )
    client = access.connect(cluster, NODES[0], 0.2)
    with pytest.raises(Unreachable, match="no reply"):
        client.read("block")
    replies = []
    while not replies:  # a busy machine may miss the short limit again
        with contextlib.suppress(Unreachable):
            replies.append(client.read("other"))
    sys.modules["my_client"].C.free.set()
    assert replies == ["own"]


def test_a_missing_method_is_named(user_cluster):
    settings = user_cluster("def read(self, key): pass").settings
    with pytest.raises(FarmError, match="add the method write to my_client:C"):
        access.require(settings, access.NEEDS["durable"], "durable")


def roles_and_outcomes(cluster):
    cluster.found(cluster.settings.nodes)
    trials.await_health(cluster)
    seen = []
    for node in cluster.nodes:
        client = access.connect(cluster, node, 60)
        try:
            client.write(node.name, "it's é\\")
            outcome = client.read(node.name)
        except Rejected:
            outcome = "rejected"
        seen.append((access.is_leader(cluster, node, 60), outcome, client.read("missing")))
    return seen


@pytest.mark.integration
def test_a_resp_replica_rejects_writes():
    need("redis-server")
    seen = with_cluster(redis(nodes=2), roles_and_outcomes)
    assert seen == [(True, "it's é\\", None), (False, "rejected", None)]


@pytest.mark.integration
def test_resp_redirects_are_followed():
    need("redis-server")
    create = "redis-cli --cluster create $(echo {peers} | tr , ' ') --cluster-yes"
    settings = redis(
        command=(*REDIS, "--cluster-enabled", "yes", "--bind-source-addr", "{address}"),
        arguments={},
        peer="{address}:6379",
        setup=("sh", "-c", create),
    )
    assert with_cluster(settings, roles_and_outcomes) == [(True, "it's é\\", None)] * 3


@pytest.mark.integration
def test_the_mysql_client_creates_its_table_and_respects_read_only():
    need("mariadbd")
    server = "mariadbd --no-defaults --datadir={dir} --socket={dir}/socket --user=root"
    options = "--bind-address={address} --skip-grant-tables --read-only=$(({name} > 0))"
    settings = ClusterSettings(
        "maria",
        nodes=2,
        command=("sh", "-c", f"n1=0 n2=1; exec {server} {options}"),
        client="mysql://root@{address}:3306/shop",
        promises=("durable",),
    )
    seen = with_cluster(settings, roles_and_outcomes)
    assert seen == [(True, "it's é\\", None), (False, "rejected", None)]
