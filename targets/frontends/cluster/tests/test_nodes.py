"""Real nodes start, fail, join and leave, and their errors reach the caller."""

import os
import pathlib
import signal

import pytest

from fuzzfarm.targets.frontends.cluster.interfaces import Node, Unreachable
from fuzzfarm.targets.frontends.cluster.nodes.placeholders import Placeholders
from fuzzfarm.targets.frontends.cluster.running import with_cluster
from fuzzfarm.targets.frontends.cluster.tests.relays import (
    COMMAND,
    ask,
    eventually,
    settings,
    starts,
)
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

ROLES = {"first": ["first"], "found": ["{state}"], "join": ["{state}"], "restart": ["again"]}


def test_lists_of_peers_are_joined_or_repeated():
    nodes = [Node(f"n{it}", f"a{it}", pathlib.Path("/d")) for it in (1, 2, 3)]
    values = Placeholders(settings(peer="{name}={address}", project="/p"), nodes[1], nodes)
    words = values.launch(["./run", "{index}", "{peers}", "-j{others...}", "{other}"])[0]
    assert words == ["/p/run", "2", "n1=a1,n2=a2,n3=a3", "-jn1=a1", "-jn3=a3", "{other}"]
    assert values.text("a\npeer {others...}\n") == "a\npeer n1=a1\npeer n3=a3\n"


@pytest.mark.integration
def test_a_restart_keeps_the_folder_and_a_wipe_does_not():
    def body(cluster):
        cluster.found(2)
        first, second = cluster.nodes
        assert (starts(first), starts(second)) == (["first"], ["new"])
        (second.folder / "a/conf").write_text("rewritten")
        cluster.stop(second)
        cluster.start(second)
        assert starts(second) == ["new", "again"]
        assert (second.folder / "a/conf").read_text() == "rewritten"
        cluster.wipe(second)
        cluster.start(second)
        assert starts(second) == ["existing"]
        assert (second.folder / "a/conf").read_text() == "n2"
        cluster.require_alive()
        return cluster.logs()["n2"].splitlines()

    lines = with_cluster(settings(arguments=ROLES, files={"a/conf": "{name}"}), body)
    assert lines == ["started new", "started again", "started existing"]


@pytest.mark.integration
def test_a_sidecar_shares_the_faults_of_its_node():
    def body(cluster):
        cluster.found(1)
        (node,) = cluster.nodes
        pids = [ask(node)["pid"], eventually(lambda: (node.folder / "pid").read_text().strip())]
        cluster.pause(node)
        eventually(lambda: procfs.states(pids) == {"T"})
        cluster.resume(node)
        assert "T" not in procfs.states(pids)
        cluster.kill(node)
        assert not procfs.states(pids)

    with_cluster(settings(sidecar=("sh", "-c", "sleep 99 & echo $! > {dir}/pid; wait")), body)


@pytest.mark.integration
def test_commands_are_retried_and_a_joining_node_is_restarted(tmp_path):
    def second_time(step):
        script = f"test -e {step}-{{name}} || {{ touch {step}-{{name}}; exit 1; }}"
        return ("sh", "-c", f'{script}; echo {step} {{name}} >> steps; exec "$@"', "sh")

    def body(cluster):
        cluster.found(1)
        cluster.start(node := cluster.add())
        eventually(lambda: "join" in (tmp_path / "steps").read_text())
        pid = ask(node)["pid"]
        cluster.require_alive()
        cluster.leave(node)
        eventually(lambda: not procfs.is_alive(pid))
        cluster.require_alive()

    (tmp_path / "run-n1").touch()
    commands = {step: second_time(step) for step in ("setup", "admit", "join", "leave")}
    command = (*second_time("run"), *COMMAND)
    with_cluster(settings(project=str(tmp_path), command=command, **commands), body)
    steps = (tmp_path / "steps").read_text().splitlines()
    assert steps[:3] == ["run n1", "setup n1", "admit n2"]
    assert (sorted(steps[3:5]), steps[5:]) == (["join n2", "run n2"], ["leave n2"])


@pytest.mark.integration
@pytest.mark.parametrize(
    ("changes", "line"),
    [
        ({"command": ("no-such-program",)}, "node n1 did not start .*build or install it"),
        ({"command": ("sh", "-c", "echo bad flag; exit 2")}, r"n1 did not start \(bad flag\)"),
        ({"command": ("sh", "-c", "sleep 99 &")}, "went into the background"),
        ({"command": ("sleep", "99"), "start_seconds": 0.1}, "listen on {address}"),
        ({"setup": ("no-such-tool",)}, "a command did not start .no-such-tool"),
    ],
)
def test_a_failed_start_is_one_line(changes, line):
    with pytest.raises(MissingError, match=line):
        with_cluster(settings(**changes), lambda cluster: cluster.found(1))


@pytest.mark.integration
def test_a_death_has_the_report_of_the_node():
    def body(cluster):
        cluster.found(1)
        ask(cluster.nodes[0], "fail")
        eventually(cluster.require_alive)

    with pytest.raises(ServerFailure) as raised:
        with_cluster(settings(), body)
    assert raised.value.code == 1
    assert "ZeroDivisionError: the node's own report" in raised.value.output
    assert raised.value.__notes__[-1] == "Node n1 ended without being asked to."


@pytest.mark.integration
def test_a_command_returns_its_stdout_and_has_a_deadline():
    def body(cluster):
        node = cluster.add()
        with pytest.raises(Unreachable):
            cluster.run(["sleep", "99"], node, 0.05)
        return cluster.run(["sh", "-c", "echo {name}; echo noise >&2; exit 4"], node, 60)

    assert with_cluster(settings(), body) == (4, "n1\n")


def test_violations_and_remarks_cross_the_fork():
    def body(_):
        remarks.remark("things seen")
        raise Violation("it is wrong", "here", key="old words")

    remarks.drain()
    remarks.remark("things seen")
    with pytest.raises(Violation, match="it is wrong: here") as raised:
        with_cluster(settings(), body)
    assert (raised.value.oracle, len(raised.value.__notes__)) == ("old words", 1)
    assert remarks.drain()[0] == {"things seen": 2}


def test_a_trial_that_hangs_or_is_killed_is_undecided(monkeypatch):
    signs_of_life = []
    monkeypatch.setattr(waits, "listeners", [lambda: signs_of_life.append(1)])
    with pytest.raises(Undecided, match="did not end"):
        with_cluster(settings(), lambda _: signal.pause(), seconds=0.2)
    assert signs_of_life
    with pytest.raises(Undecided, match="process ended"):
        with_cluster(settings(), lambda _: os.kill(os.getpid(), signal.SIGKILL))
