"""Edges, comparisons and words are read from real servers with each kind of instrumentation."""

from __future__ import annotations

import contextlib
import pathlib
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.targets.toolkit.servers.coverage.features import BLOCK, EdgeMask, KnownFeatures
from fuzzfarm.targets.toolkit.servers.coverage.tests.servers import PASSWORD, ask
from fuzzfarm.targets.toolkit.servers.launcher import open_server
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings

WRONG = b"let me in, quick"


@contextlib.contextmanager
def running(*command):
    server = open_server(ServerSettings("door", "wire", project="/", command=command))
    try:
        ask(server.address, b"ready?")
        yield server
    finally:
        server.stop()


def explore(server, request):
    """Send a request until it has nothing new, and return all features that it had."""
    address, coverage, found = server.address, server.coverage, set()
    for _ in range(100):
        coverage.begin()
        ask(address, request)
        if not (new := coverage.new_features()):
            return found
        found.update(new)
        coverage.accept(new)
    raise AssertionError("the same request keeps having new features")


@pytest.mark.nightly_cases("library-one-SanitizerCoverage-True", "go-one-Go-True")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "mode", "kind", "compares"),
    [
        *(("clang", mode, "SanitizerCoverage", True) for mode in ("one", "fork", "thread")),
        ("asan", "worker", "SanitizerCoverage", True),
        ("library", "one", "SanitizerCoverage", True),
        ("inline", "worker", "SanitizerCoverage", False),
        ("gcc", "one", "SanitizerCoverage", True),
        ("afl", "fork", "AFL++", False),
        ("rust", "one", "SanitizerCoverage", True),
        ("go", "one", "Go", True),
    ],
)
def test_a_new_path_has_new_features(built, name, mode, kind, compares):
    with running(built(name), "{port}", mode) as server:
        coverage = server.coverage
        explore(server, WRONG)
        explore(server, WRONG)  # a forked worker is found within the first executions
        assert coverage.kind == kind
        assert ({WRONG, PASSWORD} in map(set, coverage.comparisons())) == compares
        before = coverage.edges
        assert explore(server, PASSWORD)
        assert coverage.edges > before
        last = set(coverage.reached())
        explore(server, WRONG)
        assert last - set(coverage.reached()), "the counters were not cleared"
        assert name == "go" or b"VERSION" in coverage.words()


@pytest.mark.integration
@pytest.mark.parametrize("name", ["library", "inline"])
def test_edges_keep_their_numbers_after_a_restart_through_a_script(built, name):
    with running("sh", "-c", f"{built(name)} {{port}}; exit") as server:
        only_welcome = explore(server, WRONG) and explore(server, PASSWORD)
        server.stop()
        address = server.address
        server.coverage.begin()
        ask(address, PASSWORD)
        assert only_welcome & set(server.coverage.features())


@pytest.mark.integration
@pytest.mark.parametrize("name", ["gcc", "inline"])
def test_an_execution_leaves_out_the_ignored_edges(built, name):
    with running(built(name), "{port}") as server:
        coverage, ignored = server.coverage, EdgeMask()

        def reached(request):
            coverage.begin(ignored, compares=False)
            ask(server.address, request)
            return set(coverage.reached())

        for _ in range(5):  # the edges between two connections may come late
            ignored.add(reached(WRONG))
        assert not reached(WRONG)
        welcome = reached(PASSWORD)
        assert welcome
        assert reached(PASSWORD) & welcome, "an edge is new until it is ignored"
        assert not coverage.comparisons()


@pytest.mark.integration
def test_a_rebuilt_program_is_recognized_at_the_next_start(built, tmp_path):
    program = shutil.copy(built("none"), tmp_path)
    with running(program, "{port}") as server:
        assert (server.coverage.kind, explore(server, WRONG)) == ("", set())
        server.stop()
        shutil.copy(built("clang"), program)
        assert explore(server, WRONG)


def test_a_character_is_compared_as_one_byte(built):
    with running(built("clang"), "{port}") as server:
        explore(server, b"VERSION7")
        assert (b"2", b"7") in server.coverage.comparisons()


def test_a_killed_worker_leaves_no_shared_memory():
    code = (
        "from fuzzfarm.targets.toolkit.servers.coverage.shared_memory import SharedMemory\n"
        "memory = SharedMemory(); print(memory.variables()['__AFL_SHM_ID'], flush=True); input()"
    )

    def segments():
        return [it.split()[1] for it in pathlib.Path("/proc/sysvipc/shm").read_text().splitlines()]

    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", code], text=True, **pipes) as worker:
        segment = worker.stdout.readline().strip()
        assert segment in segments()
        worker.kill()
    assert segment not in segments()


def test_an_edge_with_unstable_hit_counts_stops_being_new():
    known, edge = KnownFeatures(), BLOCK + 5

    def new(hits):
        return known.new_in(bytes(edge) + bytes([hits]), 0)

    for hits in (1, 2, 3):
        assert new(hits) == [8 * edge + hits - 1]
        known.add((), new(hits))
    assert (new(1), new(200), known.edges) == ([], [], set())
