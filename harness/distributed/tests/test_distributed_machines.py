"""Distributed runs on a real dask cluster with TLS, whose machines share no files.

The failure tests print what the user saw and how long it took, which `pytest -s` shows.
"""

import importlib.metadata
import json
import signal
import sys
import time

import pytest

from fuzzfarm.harness.distributed.tests import dask_rig
from fuzzfarm.harness.distributed.tests.dask_rig import fuzzing_processes, wait_for
from fuzzfarm.harness.tests.farm import check_journal, named
from fuzzfarm.harness.tests.traced_project import (
    CRASHES,
    ESCAPE,
    KEYS,
    SECRET,
    digest,
    executed,
    hint,
    last_fuzzed,
    write_traced_project,
)

pytestmark = pytest.mark.integration

LONG = ("--minutes", "30")
"""A budget that no test waits for, so that nothing ends merely because the time is up."""


@pytest.fixture
def rig(tmp_path):
    pytest.importorskip("distributed")
    with dask_rig.rig_in(tmp_path) as rig:
        write_traced_project(rig.farm.project)
        rig.start_scheduler()
        yield rig


def add_old_node(rig, tmp_path):
    """Add a node whose fuzzfarm reports another version."""
    record = tmp_path / "old" / "fuzzfarm-0.0.1.dist-info"
    record.mkdir(parents=True)
    metadata = importlib.metadata.distribution("fuzzfarm")
    (record / "METADATA").write_text("Metadata-Version: 2.1\nName: fuzzfarm\nVersion: 0.0.1\n")
    (record / "entry_points.txt").write_text(metadata.read_text("entry_points.txt"))
    return rig.add_node("outdated", PYTHONPATH=str(record.parent))


def add_tool_node(rig, tmp_path):
    """Add a node that has the program `mytool`."""
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "mytool").symlink_to(sys.executable)
    return rig.add_node("equipped", PATH=f"{tmp_path / 'bin'}:{rig.user.variables['PATH']}")


def fuzzing(rig, *names):
    """Add nodes, start a long run, and return the nodes once they all work."""
    nodes = [rig.add_node(name) for name in names]
    rig.start("run", "plain", *LONG)
    rig.until(lambda: all((node.folder / "traces" / "latest").exists() for node in nodes))
    return nodes


def is_stored(rig, name):
    return any(path.name == digest(name) for path in (rig.farm.home / "corpus").rglob("*"))


def finds(rig, node, name):
    """Let a node find an input, and wait until the user has it."""
    hint(node, name)
    rig.until(lambda: is_stored(rig, name))


def notices(rig, kind, node):
    return [event for event in rig.events(kind) if event["node"] == node.name]


def ends_with_summary(rig, code):
    done = rig.finish()
    ended_s = time.monotonic()
    assert done.code == code, done
    assert "Traceback" not in done.stderr
    assert "plain:read@own" in done.stdout
    check_journal(rig.farm.events())
    assert len(rig.farm.journals()) == 1
    rig.wait_until_idle()
    print(done.stdout, done.stderr, f"idle {time.monotonic() - ended_s:.1f} s after the end")
    assert rig.user.processes() == {}
    return done


def stop_by_themselves(rig, *nodes):
    """Wait until nodes that have just lost their coordinator have no process left."""
    failed_s, idle_s = time.time(), rig.wait_until_idle(*nodes)
    fuzzed_s = max(map(last_fuzzed, nodes)) - failed_s
    print(f"fuzzing stopped after {fuzzed_s:.1f} s, and the last process after {idle_s:.1f} s")


def interrupt(rig, code=130):
    rig.send(signal.SIGINT)
    return ends_with_summary(rig, code)


@pytest.mark.nightly
def test_three_nodes_look_like_one_run(rig, tmp_path):
    outdated = add_old_node(rig, tmp_path)
    nodes = fuzzing(rig, "first", "second", "third")

    for node in nodes:
        assert node.start("test", "-e", rig.farm.project).wait() == 1
        files = [path for path in node.folder.rglob("*") if path.is_file()]
        assert "subject.py" in {path.name for path in files}
        assert not {"notes.txt", ".env"} & {path.name for path in files}
        assert [path for path in files if SECRET.encode() in dask_rig.read_if_present(path)] == []

    for node, crash in zip(nodes, CRASHES, strict=True):
        hint(node, crash)
    rig.until(lambda: all(map(executed, nodes, CRASHES)) and rig.events("CrashFound"))
    nodes[2].kill()
    finds(rig, nodes[0], KEYS[0])
    rig.until(lambda: executed(nodes[1], KEYS[0]) and notices(rig, "NodeLost", nodes[2]))
    done = interrupt(rig, code=1)

    (crash,) = rig.farm.crashes
    assert named(done) == [crash]
    assert [event["crash"] for event in rig.events("CrashTold")] == [crash]
    assert rig.events("RunFinished")[0]["new_crashes"] == [crash]
    assert "outdated" in done.stderr + done.stdout
    assert "0.0.1" in done.stderr + done.stdout
    assert not executed(outdated, "started")
    replay = rig.farm.fuzz("replay", crash)
    assert replay.code == 1, replay
    assert "ZeroDivisionError" in replay.stdout


@pytest.mark.nightly
def test_a_run_without_findings_ends_with_its_budget(rig):
    nodes = [rig.add_node(name) for name in ("first", "second")]
    rig.start("run", "plain", "--seconds", "20")
    ends_with_summary(rig, 0)
    assert all(executed(node, "started") for node in nodes)
    (job,) = rig.events("JobFinished")
    assert job["executions"] > 0


@pytest.mark.nightly
@pytest.mark.parametrize("failure", ["kill", "freeze", "cut_off"])
@pytest.mark.usefixtures("unscaled_deadlines")
def test_the_other_nodes_continue_after_a_failure(rig, failure):
    victim, survivor = fuzzing(rig, "victim", "survivor")
    finds(rig, victim, KEYS[0])
    getattr(victim, failure)()
    failed_s = time.time()
    if failure == "cut_off":
        stop_by_themselves(rig, victim)
    (lost, *_) = rig.until(lambda: notices(rig, "NodeLost", victim))
    print(f"reported after {lost['time_s'] - failed_s:.1f} s")
    rig.until(lambda: executed(survivor, KEYS[0]))
    finds(rig, survivor, KEYS[1])
    rig.send(signal.SIGINT)
    wait_for(lambda: rig.command.poll() is not None)
    victim.thaw()
    ends_with_summary(rig, 130)


@pytest.mark.nightly
@pytest.mark.usefixtures("unscaled_deadlines")
def test_a_node_that_thaws_is_used_again(rig):
    victim, survivor = fuzzing(rig, "victim", "survivor")
    victim.freeze()
    rig.until(lambda: notices(rig, "NodeLost", victim))
    finds(rig, survivor, KEYS[0])
    victim.thaw()
    rig.until(lambda: executed(victim, KEYS[0]))
    finds(rig, victim, KEYS[1])
    interrupt(rig)


@pytest.mark.nightly
def test_a_finite_job_moves_to_another_node(rig):
    nodes = [rig.add_node(name) for name in ("first", "second")]
    rig.start("run", "plain", "--executions", "1000000000")
    (busy,) = rig.until(lambda: [node for node in nodes if executed(node, "started")])
    (spare,) = set(nodes) - {busy}
    finds(rig, busy, KEYS[0])
    assert not executed(spare, "started")
    busy.kill()
    rig.until(lambda: executed(spare, KEYS[0]))
    interrupt(rig)


@pytest.mark.nightly
def test_a_node_that_joins_is_used(rig):
    (first,) = fuzzing(rig, "first")
    finds(rig, first, KEYS[0])
    late, added_s = rig.add_slurm_node("late"), time.time()
    print(f"had the corpus after {rig.until(lambda: executed(late, KEYS[0])) - added_s:.1f} s")
    finds(rig, late, KEYS[1])
    rig.until(lambda: executed(first, KEYS[1]))
    interrupt(rig)


@pytest.mark.nightly
def test_a_run_that_loses_all_nodes_does_not_pass(rig):
    (only,) = fuzzing(rig, "only")
    finds(rig, only, KEYS[0])
    only.kill()
    print(f"ended after {ends_with_summary(rig, 3).wall_s:.1f} s")


@pytest.mark.nightly
@pytest.mark.parametrize("failure", ["kill", pytest.param("freeze", marks=pytest.mark.nightly)])
@pytest.mark.usefixtures("unscaled_deadlines")
def test_nodes_stop_without_the_scheduler(rig, failure):
    (only,) = fuzzing(rig, "only")
    finds(rig, only, KEYS[0])
    getattr(rig.scheduler, failure)()
    failed_s = time.time()
    stop_by_themselves(rig, *rig.nodes)
    assert "scheduler" in ends_with_summary(rig, 3).stderr
    print(f"ended after {rig.events('RunFinished')[0]['time_s'] - failed_s:.1f} s")
    assert is_stored(rig, KEYS[0])


@pytest.mark.nightly
@pytest.mark.usefixtures("unscaled_deadlines")
def test_nodes_stop_without_the_users_command(rig):
    first, second = fuzzing(rig, "first", "second")
    finds(rig, first, KEYS[0])
    hint(second, CRASHES[0])
    (found, *_) = rig.until(lambda: rig.events("CrashFound"))
    rig.send(signal.SIGKILL)
    stop_by_themselves(rig, *rig.nodes)
    rig.finish()
    assert rig.user.processes() == {}
    assert rig.farm.fuzz("replay", found["crash"]).code == 1

    late = rig.add_node("late")
    rig.start("run", "plain", *LONG)
    rig.until(lambda: executed(late, KEYS[0]))


@pytest.mark.nightly
@pytest.mark.usefixtures("unscaled_deadlines")
def test_nodes_stop_when_their_dask_worker_is_killed(rig):
    victim, _ = fuzzing(rig, "victim", "survivor")
    assert fuzzing_processes(victim)
    dask_rig.kill_dask(victim)
    stop_by_themselves(rig, victim)
    rig.until(lambda: notices(rig, "NodeLost", victim))
    interrupt(rig)


def test_ctrl_c_collects_the_last_findings(rig):
    (only,) = fuzzing(rig, "only")
    hint(only, KEYS[0])
    rig.until(lambda: executed(only, KEYS[0]))
    print(f"ended after {interrupt(rig).wall_s:.1f} s")
    assert is_stored(rig, KEYS[0])


@pytest.mark.nightly
def test_a_job_runs_where_its_program_is(rig, tmp_path):
    equipped, bare = add_tool_node(rig, tmp_path), rig.add_node("bare")
    rig.start("run", "plain", "tool", *LONG)
    rig.until(lambda: executed(equipped, "started-tool") and executed(bare, "started"))
    interrupt(rig)
    assert not executed(bare, "started-tool")
    assert rig.events("JobRefused") == []


def test_a_program_that_no_node_has_is_reported_at_once(rig):
    rig.add_node("bare")
    rig.start("run", "tool", *LONG)
    done = rig.finish()
    assert done.code == 3
    assert "mytool" in done.stderr


def test_the_sandbox_applies_on_nodes(rig):
    (node,) = fuzzing(rig, "only")
    hint(node, ESCAPE)
    (blocked, *_) = rig.until(lambda: rig.events("AttemptBlocked"))
    rig.send(signal.SIGINT)
    assert "the sandbox blocked" in rig.finish().stdout
    assert blocked["resource"].endswith("escaped")
    assert not (node.folder / "escaped").exists()


@pytest.mark.nightly
def test_plain_tcp_beyond_loopback_is_rejected(rig):
    done = rig.farm.fuzz("run", "plain", "--distribute", rig.address.replace("tls:", "tcp:"))
    assert done.code == 2
    assert "--insecure-cluster" in done.line


@pytest.mark.nightly
@pytest.mark.parametrize(("foreign", "cause"), [(0, "not trusted"), (1, "rejected your")])
def test_a_certificate_of_another_authority_is_rejected(rig, foreign, cause):
    node = rig.add_node("only")
    other = dask_rig.tls_options(dask_rig.make_certificates(rig.user.folder / "other"), "user")
    rig.tls = (rig.tls[0], *other[1:]) if foreign else (other[0], *rig.tls[1:])
    rig.start("run", "plain")
    done = rig.finish()
    assert done.code == 3
    assert cause in done.line
    assert not list(node.folder.rglob("subject.py"))


@pytest.mark.nightly
def test_check_lists_the_nodes_and_what_they_can_run(rig, tmp_path):
    add_old_node(rig, tmp_path)
    add_tool_node(rig, tmp_path)
    rig.add_node("bare")
    rig.wait_for_nodes()
    done = rig.farm.fuzz("distributed", "check", rig.address, "plain", "tool", "--json", *rig.tls)
    assert done.code == 3
    nodes = {node["name"]: node for node in json.loads(done.stdout)["nodes"]}
    assert "0.0.1" in nodes["outdated"]["error"]
    assert nodes["bare"]["can_run"] == ["plain:read@own"]
    assert "mytool" in nodes["bare"]["cannot_run"]["tool:read@own"]
    assert nodes["equipped"]["can_run"] == ["plain:read@own", "tool:read@own"]


@pytest.mark.nightly
def test_nightly_runs_on_the_cluster_until_its_plateau(rig):
    with (rig.farm.project / "pyproject.toml").open("a") as settings:
        settings.write(
            '[tool.fuzzfarm.nightly]\nselect = ["plain"]\nminutes = 4\nplateau_minutes = 0.05\n'
        )
    node = rig.add_node("only")
    hint(node, CRASHES[0])
    rig.start("nightly")
    done = rig.finish()
    assert done.code == 1, done
    assert len(rig.farm.crashes) == 1
    assert executed(node, CRASHES[0])
    assert rig.events("RunFinished")[0]["reason"] == "plateau"
    rig.wait_until_idle()
