"""The order in which unconfirmed crashes are replayed, and which of their inputs are used."""

import math

import pytest

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.jobs.replay_cases import replaying
from fuzzfarm.harness.runs.confirmation import reproduction
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.runs.confirmation.suspects import Suspect
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import pause
from fuzzfarm.targets.discovery.registry import discover


@pytest.fixture(autouse=True)
def _no_replay_is_slow(monkeypatch):
    monkeypatch.setattr(reproduction, "SLOW_S", math.inf)


def verdicts_of(trials):
    verdicts = []
    while trials.pending:
        verdicts += trials.poll()
        pause(0.005)
    return verdicts + trials.abandon()


@pytest.mark.integration
def test_new_crashes_go_first_and_a_much_smaller_input_is_always_tried(tmp_path):
    home = open_home(tmp_path)
    [job], _ = make_jobs(["canary"], discover(), home, (), 1)
    trials = Trials(tmp_path / "trials", 1)
    findings = Findings(home, "run", trials)
    for fingerprint, size in zip("aaaaaab", (30, 29, 28, 27, 26, 5, 40), strict=True):
        findings.suspect(job, fingerprint, Failure("exception", "Error"), b"EX".ljust(size))
    assert [len(one.suspect.data) for one in verdicts_of(trials)] == [30, 40, 29, 28, 27, 5]


@pytest.mark.nightly
def test_checks_of_one_subject_are_tried_by_one_process_each_with_its_own_verdict(tmp_path):
    home, registry = open_home(tmp_path), discover()
    jobs, _ = make_jobs(["resp:parse@redis-py", "resp:roundtrip@redis-py"], registry, home, (), 1)
    data, trials = b"*1\r\n" * 5000, Trials(tmp_path / "trials", 1)
    alone = []
    for job in jobs:
        with replaying(home, job) as replays:
            alone.append(replays.run(data).fingerprint or "passed")
    for job in jobs * 2:
        trials.add(Suspect(job, "passed", Failure("exception", "Error"), data))
    verdicts = [(one.suspect.job.name, one.fingerprint) for one in verdicts_of(trials)]
    assert sorted(verdicts) == sorted([*zip((job.name for job in jobs), alone, strict=True)] * 2)
    assert alone[0] != alone[1]
    assert len(list((tmp_path / "trials").iterdir())) == 1


@pytest.mark.integration
def test_an_expected_suspect_is_tried_by_the_process_that_waited_for_it(tmp_path):
    [job], _ = make_jobs(["canary"], discover(), open_home(tmp_path), (), 1)
    trials = Trials(tmp_path / "trials", 1)
    trials.expect(job)
    [spec] = (tmp_path / "trials").glob("*/spec.json")
    started_ns = spec.stat().st_mtime_ns
    assert trials.pending == 0
    trials.add(Suspect(job, "", Failure("exception", "Error"), b"EX"))
    assert [one.state for one in verdicts_of(trials)] == ["confirmed"]
    assert spec.stat().st_mtime_ns == started_ns
