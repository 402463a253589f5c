"""The time in which a server instruments its functions is no hang, and is spent only once."""

from __future__ import annotations

import os

import pytest

from fuzzfarm.harness.workers.in_server.tests.test_python_servers import (
    started,  # noqa: F401 - a fixture
)
from fuzzfarm.harness.workers.instrumentation import first_calls
from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.toolkit.servers.coverage.python_channel import Channel
from fuzzfarm.targets.toolkit.servers.coverage.reader import ServerCoverage
from fuzzfarm.targets.toolkit.servers.coverage.shared_memory import SEGMENT
from fuzzfarm.targets.toolkit.world import hang_detection


@pytest.mark.integration
@pytest.mark.parametrize(("is_instrumenting", "looks_hung"), [(True, False), (False, True)])
def test_a_busy_server_hangs_only_if_it_is_not_instrumenting(
    monkeypatch, is_instrumenting, looks_hung
):
    monkeypatch.setattr(hang_detection, "BUSY_S", 0.02)
    coverage = ServerCoverage()
    channel = Channel(int(coverage.variables()[SEGMENT]))
    monkeypatch.setattr(first_calls.activity, "listeners", [channel.set_instrumenting])
    patience, verdicts = hang_detection.Patience(os.getpid()), []

    def work():
        for _ in range(10):
            end_s = os.times().user + 0.02
            while os.times().user < end_s:
                sum(range(10_000))
            verdicts.append(patience.look())

    if is_instrumenting:
        first_calls.run(work, may_run_subject=False)
    else:
        work()
    assert (hang_detection.HANGS in verdicts) == looks_hung
    assert not coverage.is_instrumenting()


@pytest.mark.integration
@pytest.mark.core
def test_a_server_instruments_its_functions_before_it_forks(
    started,  # noqa: F811 - the imported fixture
    tmp_path,
):
    pytest.importorskip("atheris")
    cache = tmp_path / "cache"
    _, ask = started("forks", environment={user_cache.PORTABLE: str(cache)})
    for _ in range(10):  # each fork has time for at least one of the server's two functions
        first = ask(b"hello")
    patches = [*cache.glob("instrumented/*/*")]
    for patch in patches:
        patch.unlink()
    assert ask(b"hello") == first
    assert patches
    assert [*cache.glob("instrumented/*/*")] == [], "the fork has patched a function again"
