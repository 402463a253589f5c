"""A missed time limit is a crash only if the load of the machine does not explain it."""

from __future__ import annotations

import contextlib
import itertools
import os
import subprocess
import sys
import types

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.mysql_proxy import statistics
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.machine_load import Baseline, Deadline, Load, MachineBusyError
from fuzzfarm.targets.toolkit.oracles import Violation

IDLE, CROWDED = Load(1.05, 0.001), Load(3.0, 0.01)
SPIN = """
import os, time
os.sched_setaffinity(0, {{{core}}})
print(flush=True)
end = time.monotonic() + 60
while time.monotonic() < end:
    pass
"""
SUITE = """
import os

from fuzzfarm.targets.toolkit import machine_load as busy
from fuzzfarm.targets.toolkit.kinds import Subject, Suite, Target
from fuzzfarm.targets.toolkit.oracles import Violation

TARGET = Target(
    subjects={"own": Subject("fuzz_targets.timed:own", "ours")},
    checks={"bench": Suite("fuzz_targets.timed:play", ("slow", "quick"), "two latencies")},
)


def own():
    busy.probe = lambda _: busy.Load(3.0 if os.path.exists("crowded") else 1.0)


def play(data, subject):
    if data.startswith(b"slow"):
        busy.Baseline().excuse(0.010, 0.005, "10 ms")
        raise Violation("timed: too slow", "10 ms")
    return "1 ms"
"""


@pytest.fixture
def under(monkeypatch):
    """Return a function that sets what the following probes see; the last load stays."""

    def set_loads(*loads: Load) -> None:
        seen = itertools.chain(loads, itertools.repeat(loads[-1]))
        monkeypatch.setattr(machine_load, "probe", lambda _: next(seen))

    return set_loads


def test_only_a_miss_that_the_load_explains_is_excused(under) -> None:
    under(IDLE)
    Baseline().excuse(0.0051, 0.005, "5.1 ms")
    under(CROWDED)
    Baseline().excuse(0.1, 0.005, "100 ms")
    Baseline().excuse(0.02, 0.005, "always 20 ms", fastest_s=0.02)
    with pytest.raises(MachineBusyError, match=r"too busy to measure: 20 ms; .* 33% of a core"):
        Baseline().excuse(0.02, 0.005, "20 ms")


def test_load_that_ended_before_the_verdict_still_counts(under) -> None:
    under(CROWDED, IDLE)
    baseline = Baseline()
    baseline.sample()
    with pytest.raises(MachineBusyError):
        baseline.excuse(0.02, 0.005, "20 ms")


def test_a_deadline_is_extended_only_under_load(under) -> None:
    under(IDLE)
    deadline = Deadline(10, "nobody led")
    assert not deadline.is_over(10)
    deadline.require_measured()
    assert deadline.is_over(10.1)
    under(CROWDED)
    deadline = Deadline(10, "nobody led")
    assert not deadline.is_over(12)
    with pytest.raises(MachineBusyError, match=r"nobody led for 12.00 s \(limit 10 s\)"):
        deadline.require_measured()
    assert deadline.is_over(46)
    assert Deadline(10, "a timer was late", idle_s=9).is_over(14)


def test_no_extension_is_endless(under) -> None:
    under(Load(100.0))
    assert Baseline().timeout_s(30) == 30 + machine_load.MOST_EXTRA_S
    with pytest.raises(MachineBusyError):
        Deadline(30, "nobody led").is_over(31 + machine_load.MOST_EXTRA_S)


@pytest.mark.parametrize(
    ("load", "rate", "error"),
    [(IDLE, 90_000, Violation), (CROWDED, 90_000, MachineBusyError), (CROWDED, 30_000, Violation)],
)
def test_cpu_time_is_excused_up_to_twice_its_limit(under, monkeypatch, load, rate, error) -> None:
    under(load)
    monkeypatch.setattr(statistics, "_cpu_s", lambda texts: len(texts) / rate)
    with pytest.raises(error, match=f"{rate:,}"):
        statistics.check(b"speed 0.01", None)


@pytest.mark.parametrize(
    ("load", "took_s", "error"),
    [(IDLE, 30, Violation), (CROWDED, 30, MachineBusyError), (CROWDED, 200, Violation)],
)
def test_the_throughput_of_a_runtime(under, monkeypatch, load, took_s, error) -> None:
    bench = pytest.importorskip("fuzzfarm.targets.functions.bench", reason="needs wasmtime")
    under(load)
    monkeypatch.setattr(bench.stress, "crowd", lambda *_: took_s)
    monkeypatch.setattr(bench.stress, "deployed", lambda *_: None)
    runtime = types.SimpleNamespace(case=contextlib.nullcontext)
    subject = types.SimpleNamespace(served=lambda: contextlib.nullcontext(runtime))
    with pytest.raises(error, match="calls a second"):
        bench.check(b"throughput", subject)


def test_work_of_child_processes_is_no_load(monkeypatch) -> None:
    used_s = itertools.count(0, 1000)
    monkeypatch.setattr(machine_load, "_descendants", lambda *_: [("server", next(used_s))])
    assert machine_load.probe(0.01).slowdown == 1


@pytest.mark.integration
def test_a_probe_sees_a_process_on_its_core(monkeypatch) -> None:
    """Further load on this machine can only raise the figures."""
    core = min(os.sched_getaffinity(0))
    command = [sys.executable, "-c", SPIN.format(core=core)]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as loop:
        try:
            loop.stdout.readline()
            before = dict(machine_load._descendants(os.getpid(), core))[loop.pid]
            with monkeypatch.context() as foreign, machine_load._pinned(core):
                foreign.setattr(machine_load, "_descendants", lambda *_: ())
                load = machine_load.probe(0.3)
            after = dict(machine_load._descendants(os.getpid(), core))[loop.pid]
        finally:
            loop.kill()
    assert load.slowdown >= machine_load.QUIET
    assert load.stall_s > 0
    assert after > before


@pytest.mark.nightly
def test_an_unmeasured_scenario_is_no_crash_no_pass_and_no_fix(tmp_path) -> None:
    (tmp_path / "fuzz_targets" / "timed").mkdir(parents=True)
    (tmp_path / "fuzz_targets" / "timed" / "__init__.py").write_text(SUITE)
    (tmp_path / "fuzz_targets" / "__init__.py").touch()
    (tmp_path / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["fuzz_targets"]\n')
    farm, crowded = Farm(tmp_path / "home", tmp_path), tmp_path / "crowded"
    crowded.touch()
    night = farm.fuzz("nightly")
    assert (night.code, farm.crashes) == (3, {})
    assert "slow: machine too busy to measure: 10 ms" in night.stderr
    assert "NOT MEASURED" in night.stdout
    assert "1 ms" in night.stdout, "the next scenario still runs"
    assert "0 of 1 job passed, 1 not measured" in night.stdout
    crowded.unlink()
    assert farm.fuzz("run", "timed:bench").code == 1
    (crash,) = farm.crashes
    crowded.touch()
    for done in (farm.fuzz("replay", crash), farm.triage("verify", crash)):
        assert done.code == 3
        assert "too busy to measure" in done.stdout + done.stderr
    assert farm.crashes[crash]["state"] == "confirmed"
