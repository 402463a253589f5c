"""A node's session and its steered supervisor, with real processes."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import time

import pytest

from fuzzfarm.harness.distributed import messages
from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.harness.distributed.node import entry, isolation, steering
from fuzzfarm.harness.distributed.tests.node_driver import Node
from fuzzfarm.harness.runs.slots import Turns
from fuzzfarm.harness.sandbox import landlock
from fuzzfarm.harness.tests.examples import CLEAN, SLOW
from fuzzfarm.harness.tests.farm import LIMIT_S, Example, Farm, check_journal, pause, write_project
from fuzzfarm.targets.support.platform.guardian import status

FAILS_ON_REQUEST = """
    import os

    def make():
        def subject(data):
            if os.path.exists(os.path.join(os.environ["FUZZ_HOME"], "fail")):
                raise KeyError("fails")
        return subject
"""
MANY = [f"many{number}" for number in range(steering.MAX_PAUSED + 2)]
A, B = "many0:read@own", "many1:read@own"


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    examples = {name: Example(CLEAN, read=SLOW) for name in MANY}
    examples["fails"] = Example(FAILS_ON_REQUEST, read=SLOW)
    examples["unloadable"] = Example("import no_such_module")
    return write_project(tmp_path_factory.mktemp("project"), examples)


@pytest.fixture
def new_node(tmp_path, project):
    nodes = []

    def new(*selections, project=project, **more):
        nodes.append(
            Node(tmp_path, project, name=f"copy{len(nodes)}", selections=selections, **more)
        )
        return nodes[-1]

    yield new
    for node in nodes:
        with contextlib.suppress(NodeError):
            node.finish()
        assert node.farm.wait_until_alone(LIMIT_S) == []


def wait_for(condition):
    end_s = time.monotonic() + LIMIT_S
    while not condition():
        assert time.monotonic() < end_s
        pause(0.1)  # listing the processes is expensive


def state_of(node, job):
    """Return the state of the job's latest worker in /proc, or b"" if it is gone."""
    return b"".join(status(str(node.said("JobStarted", job)[-1]["pid"]))[:1])


def supervisor_of(node):
    (pid,) = [
        pid
        for pid in node.farm.children()
        if b"supervisor_process" in pathlib.Path(f"/proc/{pid}/cmdline").read_bytes()
    ]
    return pid


@pytest.mark.integration
def test_orders_choose_the_jobs_and_the_last_one_cleans_up(new_node):
    node = new_node("many0", "many1", "many2", "unloadable")
    node.work_until({A: 1}, lambda: node.has_fuzzed(A))
    assert {event["job"] for event in node.events} == {None, A}

    order = node.order({A: 1})
    assert node.send(order) == node.send(order)

    node.work_until({B: 1, "unloadable:read@own": 1}, lambda: node.report.ended_jobs)
    assert node.report.ended_jobs == ("unloadable:read@own",)
    assert "no_such_module" in node.said("JobRefused")[0]["message"]
    node.work_until({B: 1}, lambda: node.has_fuzzed(B) and state_of(node, A) == b"T")
    node.work_until({A: 1}, lambda: state_of(node, B) == b"T" and state_of(node, A) != b"T")
    assert len(node.said("JobStarted", A)) == 1

    last = node.order({}, is_last=True)
    report = node.send(last)
    assert report.has_ended
    assert not node.workspace.exists()
    assert node.farm.children() == []
    assert node.send(last) == report
    node.events += map(json.loads, report.events)
    check_journal(node.events)
    assert [event["job"] for event in node.said("JobFinished")] == [A, B]
    assert node.said("JobNotTested") == node.said("WorkerDied") == []


@pytest.mark.integration
def test_a_finite_job_is_reported_complete_and_the_node_takes_another(new_node):
    node = new_node("many0", "many1", executions=50, cores=2)
    node.work_until({A: 1}, lambda: node.report.ended_jobs == (A,))
    assert [event["executions"] for event in node.said("JobFinished")] == [50]
    node.work_until({A: 1, B: 1}, lambda: node.report.ended_jobs == (A, B))
    node.finish()
    check_journal(node.events)
    assert [event["job"] for event in node.said("JobFinished")] == [A, B]


@pytest.mark.integration
def test_a_cancelled_slice_ends_the_session_without_waiting_for_the_lease(new_node):
    node = new_node("many0")
    node.work_until({A: 1}, lambda: node.has_fuzzed(A))
    with pytest.raises(NodeError, match="cancelled"):
        node.send(node.order({A: 1}, slice_s=10 * LIMIT_S), is_cancelled=lambda: True)
    wait_for(lambda: not node.workspace.exists())
    assert node.farm.children() == []


@pytest.mark.integration
def test_errors_come_back_as_one_line(new_node, tmp_path):
    node = new_node("no-such-target")
    with pytest.raises(NodeError, match="no-such-target"):
        node.work_until({A: 1}, lambda: False)
    assert not node.workspace.exists()
    for handler, expected in (("slice", "malformed"), ("other", "no handler 'other'")):
        header, _ = messages.decode(entry.call(handler, b"?", folder=str(tmp_path), cores=1))
        assert expected in header["error"]


def test_a_job_that_joins_late_does_not_catch_up():
    turns = Turns([1.0, 1.0])
    turns.weigh({0: 1.0})
    turns.begin(0, 0)
    turns.end(0, 0)
    turns.weigh({0: 1.0, 1: 1.0})
    assert turns.next([0, 1]) == 0


@pytest.mark.integration
def test_one_job_gets_all_cores_and_gives_them_up(new_node):
    node = new_node("many0", "many1", cores=2)
    node.work_until({A: 1}, lambda: node.has_fuzzed(A) and node.has_fuzzed(f"{A}#2"))
    node.work_until({A: 1, B: 1}, lambda: node.has_fuzzed(B) and state_of(node, f"{A}#2") == b"T")


@pytest.mark.nightly
def test_time_follows_the_weights(new_node):
    node = new_node("many0", "many1")

    def active_s(job):
        return max((event["active_s"] for event in node.said("Progress", job)), default=0)

    node.work_until({A: 1, B: 30}, lambda: active_s(A) + active_s(B) > 6)
    assert active_s(B) > 3 * active_s(A)


@pytest.mark.nightly
def test_the_oldest_paused_worker_is_ended_and_can_start_again(new_node):
    node = new_node(*MANY)
    for job in (f"{name}:read@own" for name in MANY):
        node.work_until({job: 1}, lambda job=job: node.said("JobReady", job))
    node.work_until({job: 1}, lambda: not state_of(node, A))
    assert state_of(node, B) == b"T"
    node.work_until({A: 1}, lambda: len(node.said("JobStarted", A)) == 2)
    assert node.said("WorkerDied") == []


@pytest.mark.nightly
def test_a_job_whose_program_is_missing_does_not_stop_the_others(new_node, tmp_path):
    folder = write_project(tmp_path / "project", dict.fromkeys(MANY[:2], Example(CLEAN)))
    init = folder / "examples" / "many1" / "__init__.py"
    init.write_text(init.read_text().replace("adapter=", 'requires=("program:nope",), adapter='))
    node = new_node(A, B, project=folder)
    node.work_until({A: 1, B: 1}, lambda: node.has_fuzzed(A) and node.report.ended_jobs == (B,))
    (refusal,) = node.said("JobRefused", B)
    assert "needs program nope" in refusal["message"]
    assert refusal["exit_code"] == 3


@pytest.mark.nightly
def test_a_crash_that_another_node_confirmed_is_not_replayed(new_node):
    first, second, job = new_node("fails"), new_node("fails"), "fails:read@own"
    first.work_until({job: 1}, lambda: first.has_fuzzed(job))
    (first.farm.home / "fail").touch()
    first.work_until({job: 1}, lambda: first.said("CrashFound"))
    # A job replays the open crashes at its start, so this one must arrive afterwards.
    second.work_until({job: 1}, lambda: second.has_fuzzed(job))
    shutil.copytree(first.farm.home / "crashes", second.farm.home / "crashes", dirs_exist_ok=True)
    (second.farm.home / "fail").touch()
    second.work_until({job: 1}, lambda: second.said("CrashFound"))
    (found,) = second.said("CrashFound")
    assert (found["new"], found["state"]) == (False, "confirmed")
    (before,), (after,) = first.farm.crashes.values(), second.farm.crashes.values()
    assert after["trials"] == before["trials"]
    assert len(after["runs"]) == 2


@pytest.mark.nightly
@pytest.mark.usefixtures("unscaled_deadlines")
def test_the_lease_pauses_then_stops_then_expires(new_node):
    node = new_node("many0")
    node.work_until({A: 1}, lambda: node.has_fuzzed(A))
    wait_for(lambda: state_of(node, A) == b"T")
    node.work_until({A: 1}, lambda: state_of(node, A) not in (b"T", b""))
    assert len(node.said("JobStarted")) == 1

    wait_for(lambda: not node.farm.children())
    node.work_until({A: 1}, lambda: len(node.said("JobReady")) == 2)
    assert [event["reason"] for event in node.said("RunFinished")] == ["interrupted"]
    assert len({event["run"] for event in node.events}) == 2

    wait_for(lambda: not node.workspace.exists())
    assert node.farm.children() == []
    with pytest.raises(NodeError, match="without an order"):
        node.work({A: 1})


@pytest.mark.nightly
@pytest.mark.parametrize("victim", ["supervisor", "session"])
def test_a_killed_process_is_reported(new_node, victim):
    node = new_node("many0")
    node.work_until({A: 1}, lambda: node.has_fuzzed(A))
    pid = supervisor_of(node)
    os.kill(pid if victim == "supervisor" else int(status(str(pid))[1]), signal.SIGKILL)
    with pytest.raises(NodeError, match=f"{victim}.* was killed by signal 9"):
        node.work_until({A: 1}, lambda: False)
    assert node.farm.wait_until_alone(LIMIT_S) == []
    new_node("many0").finish()
    assert not node.workspace.exists()


WORKER = f"""
import pathlib, sys
from fuzzfarm.harness.distributed.tests.node_driver import Node

node = Node(*map(pathlib.Path, sys.argv[1:]), selections=["many0"])
node.work_until({{"{A}": 1}}, lambda: node.has_fuzzed("{A}"))
print("fuzzing", flush=True)
node.work_until({{"{A}": 1}}, lambda: False)
"""


@pytest.mark.integration
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
@pytest.mark.usefixtures("unscaled_deadlines")
def test_nothing_outlives_a_killed_or_frozen_worker(tmp_path, project, number):
    temporary, home = tmp_path / "tmp", tmp_path / "workspaces" / "copy" / "home"
    temporary.mkdir()
    with subprocess.Popen(
        [sys.executable, "-c", WORKER, tmp_path, project],
        env=os.environ | {"TMPDIR": str(temporary), "FUZZ_HOME": str(home)},
        stdout=subprocess.PIPE,
        process_group=0,
    ) as worker:
        try:
            assert worker.stdout.readline() == b"fuzzing\n"
            os.killpg(worker.pid, number)
            wait_for(lambda: set(Farm(home, project).children()) <= {worker.pid})
        finally:
            worker.kill()
    assert not home.parent.exists()
    assert list(temporary.iterdir()) == []


PRYING = """
    import os, pathlib, socket

    def make():
        def reaches(port):
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", port)) == 0

        key = pathlib.Path({key!r}).read_text()
        raise KeyError([key, os.environ.get("DASK_SECRET"), reaches({closed}), reaches({other})])
"""


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.skipif(landlock.abi() < landlock.MINIMUM_ABI, reason="the kernel has no Landlock")
def test_the_code_under_test_gets_neither_the_key_nor_the_scheduler(
    new_node, tmp_path, monkeypatch
):
    (key := tmp_path / "key.pem").write_text("private")
    monkeypatch.setenv("DASK_SECRET", "private")
    with (
        socket.create_server(("127.0.0.1", 0)) as scheduler,
        socket.create_server(("127.0.0.1", 0)) as server,
    ):
        closed, other = scheduler.getsockname()[1], server.getsockname()[1]
        guarded = isolation.Guarded([str(key)], [f"tls://localhost:{closed}"])
        monkeypatch.setattr(isolation, "of_dask_worker", lambda: guarded)
        code = PRYING.format(key=str(key), closed=closed, other=other)
        node = new_node("pry", project=write_project(tmp_path / "pry", {"pry": Example(code)}))
        node.work_until({"pry:read@own": 1}, lambda: node.report.ended_jobs)
    is_exposed = any("TLS key" in event["message"] for event in node.said("Noticed"))
    expected = ["private" if is_exposed else "", None, False, True]
    assert str(expected) in node.said("JobRefused")[0]["message"]
    assert key.read_text() == "private"


@pytest.mark.integration
def test_a_node_reports_that_it_does_not_confine(new_node, monkeypatch):
    monkeypatch.setenv("FUZZ_SANDBOX", "off")
    node = new_node("many0")
    node.work_until({A: 1}, lambda: node.said("JobStarted"))
    assert "sandbox on this node: turned off" in node.said("Noticed")[0]["message"]


@pytest.mark.integration
def test_a_suite_cannot_be_paused_so_it_is_ended_and_starts_again(new_node):
    node, suite = new_node("gossip:stress@reference", "many0"), "gossip:stress@reference"
    node.work_until({suite: 1}, lambda: node.said("JobReady"))
    node.work_until({A: 1}, lambda: node.has_fuzzed(A))
    assert not state_of(node, suite)
    node.work_until({suite: 1}, lambda: len(node.said("JobStarted", suite)) == 2)
    assert node.report.ended_jobs == ()
    assert node.said("WorkerDied") == []
