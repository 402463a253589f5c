"""A short run of each main built-in target, from the command line to the event log."""

import pytest

from fuzzfarm.harness.tests.farm import Farm, check_journal

EXECUTIONS = {
    "resp:parse": 300,
    "sql:total": 300,
    "path:total": 300,
    "mysql:packets": 300,
    "wasm:load": 300,
    "kv:machine": 5,
    "gossip:machine": 3,
    "scheduler:jobs": 5,
}


@pytest.mark.parametrize(("check", "executions"), EXECUTIONS.items())
def test_the_reference_is_fuzzed_and_passes(check, executions, tmp_path):
    farm = Farm(tmp_path / "home", tmp_path)
    done = farm.fuzz("run", f"{check}@reference", "--executions", str(executions))
    assert (done.code, farm.crashes) == (0, {}), done.stdout + done.stderr
    check_journal(farm.events())
    (job,) = farm.said("JobFinished")
    assert job["executions"] >= executions
    assert job["edges"] > 0
