"""A leak is one finding with its growth and its line, and the search goes on."""

from __future__ import annotations

import json
import re
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests.projects import write_target

pytestmark = pytest.mark.integration

FUZZ = "{'one': Fuzz('mine.code:check', 'a check', memory_mib=64)}"
PROPERTY = "{'one': Property('mine.code:values', 'mine.code:check', 'a check', memory_mib=64)}"
FEW_FILES = ("prlimit", "--nofile=256")
MEMORY = """
KEPT = []
def values():
    from hypothesis import strategies
    return strategies.binary()
def check(data, subject):
    passing = bytes(500_000)
    KEPT.append(bytearray(100_000))  # leaks
"""
LEAKS = {
    "objects": (FUZZ, MEMORY, "memory", 100_000),
    "test cases": (PROPERTY, MEMORY, "memory", 100_000),
    "native": (
        FUZZ,
        """
        import ctypes
        LIBC = ctypes.CDLL(None)
        def check(data, subject):
            passing = bytes(500_000)
            if not LIBC.malloc(100_000):  # leaks
                raise MemoryError
        """,
        "memory",
        100_000,
    ),
    "table of all inputs": (
        FUZZ,
        """
        SEEN = {}
        def check(data, subject):
            if data not in SEEN:
                SEEN[data] = bytearray(400_000)  # leaks
        """,
        "memory",
        None,
    ),
    "descriptors": (
        FUZZ,
        """
        import os
        def check(data, subject):
            closed = os.open(os.devnull, os.O_RDONLY)
            kept = os.open(os.devnull, os.O_RDONLY)  # leaks
            os.close(closed)
        """,
        "file descriptors",
        1,
    ),
    "threads": (
        FUZZ.replace("64", "1024"),
        """
        import threading
        def check(data, subject):
            thread = threading.Thread(target=threading.Event().wait, daemon=True)
            thread.start()  # leaks
        """,
        "threads",
        1,
    ),
}
FURTHER = ("objects", "table of all inputs")
"""The leaks that combine an engine and a resource that the others cover."""


@pytest.mark.nightly_cases("test cases", "threads")
@pytest.mark.parametrize(
    "name",
    [pytest.param(name, marks=pytest.mark.nightly) if name in FURTHER else name for name in LEAKS],
)
def test_a_leak_is_one_crash_with_its_growth_and_line_and_the_job_continues(tmp_path, name):
    checks, code, resource, rate = LEAKS[name]
    project = write_target(tmp_path, checks, code)
    run = project.run("mine", executions=800, before=FEW_FILES)
    (crash,) = run.of("CrashTold")
    assert crash["title"].startswith(f"leak of {resource} in mine.code.check: ")
    assert crash["code"].endswith("# leaks")
    measured = float(re.findall(r": ([\d,.]+) ", crash["title"])[0].replace(",", ""))
    assert rate is None or measured == pytest.approx(rate, rel=0.2)
    assert (run.code, run.of("CrashFound")[0]["state"]) == (1, "confirmed")
    assert run.of("JobFinished")[0]["executions"] >= 800
    assert run.of("JobStarted")[-1]["restarts"] >= 1
    assert run.of("WorkerDied") == run.of("JobNotTested") == []


@pytest.mark.nightly
def test_a_leak_is_found_before_memory_runs_out_and_is_fixed_by_a_bound(tmp_path):
    project = write_target(tmp_path, FUZZ, MEMORY)
    run = project.run("mine", executions=300)
    assert len(run.of("JobStarted")) == 1
    crash = run.of("CrashFound")[0]["crash"]
    assert len((project.folder / ".fuzz/crashes" / crash / "input").read_bytes().splitlines()) == 2
    assert project.command("replay", crash).returncode == 1
    minimized = project.command("minimize", crash, "--json", room="triage")
    assert (minimized.returncode, json.loads(minimized.stdout)["state"]) == (0, "minimized")
    exported = project.command("export", crash, "--format", "pytest", room="triage")
    assert "is a leak" in exported.stderr
    code = project.folder / "mine/code.py"
    code.write_text(code.read_text() + "    del KEPT[:-100]\n")
    assert project.command("replay", crash).returncode == 0


@pytest.mark.nightly
def test_bounded_caches_and_pools_are_no_leaks(tmp_path):
    code = """
    import collections, concurrent.futures, functools, os
    RING, FILES = collections.deque(maxlen=1000), collections.deque(maxlen=150)
    POOL = concurrent.futures.ThreadPoolExecutor(2)
    @functools.lru_cache(maxsize=500)
    def cached(data):
        return bytearray(100_000)
    def check(data, subject):
        RING.append(bytearray(100_000))
        FILES.append(open(os.devnull))
        POOL.submit(cached, data).result()
    """
    project = write_target(tmp_path, FUZZ.replace("64", "512"), code)
    run = project.run("mine", executions=3000, before=FEW_FILES)
    assert (run.code, run.of("CrashFound"), len(run.of("JobStarted"))) == (0, [], 1)


PROBE_OF_HANGING_VARIATIONS = """
import signal
from types import SimpleNamespace
from fuzzfarm.harness.workers.leak_probe import LeakProbe
from fuzzfarm.targets.toolkit import input_sequences
def check(data, subject):
    while data != b"*/15 * * * *":
        pass
limits = SimpleNamespace(memory_mib=512, timeout_s=60)
loaded = SimpleNamespace(check=limits, run=check, adapter=None)
inputs = input_sequences.repeated([b"*/15 * * * *"], input_sequences.Expected("memory", 0.0))
print(LeakProbe(loaded, lambda data: None).run(inputs))
signal.setitimer(signal.ITIMER_VIRTUAL, 0)  # as in a worker: a tick during the exit would be fatal
"""


@pytest.mark.nightly
def test_a_probe_does_not_wait_for_a_changed_input_that_hangs():
    command = [sys.executable, "-P", "-c", PROBE_OF_HANGING_VARIATIONS]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "None\n"), done.stderr


def test_an_input_that_takes_all_memory_at_once_is_no_leak(tmp_path):
    code = (
        "def check(data, subject):\n    if data == b'the seed': [bytes(999) for _ in range(10**9)]"
    )
    run = write_target(tmp_path, FUZZ, code).run("mine", executions=500)
    assert [crash["kind"] for crash in run.of("CrashFound")] == ["memory"]


@pytest.mark.skipif(
    (3, 12) <= sys.version_info < (3, 12, 5), reason="tracemalloc itself leaks there"
)
def test_measuring_a_peak_keeps_no_memory():
    program = """
from fuzzfarm.harness.workers.leak_detection.leak_site import malloc_bytes
from fuzzfarm.targets.toolkit import resource
def work():
    a = [bytes(600)]
    b = [bytes(600)]
    return bytes(200_000)
assert 200_000 < resource.peak(work) < 210_000
before = malloc_bytes()
for _ in range(2000):
    resource.peak(work)
    resource.measure(work, ("__main__",))
print(malloc_bytes() - before)
"""
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert int(done.stdout) < 20_000
