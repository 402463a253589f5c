"""Neither a slow replay nor the search for earlier inputs delays the verdict on another crash."""

import dataclasses

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.jobs.replay_cases import replaying
from fuzzfarm.harness.runs.confirmation import reproduction
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.runs.confirmation.suspects import Suspect, Verdict
from fuzzfarm.harness.runs.confirmation.tests.test_reproduction import verdicts_of
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import pause
from fuzzfarm.targets.discovery.own_code import selection_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.toolkit import input_sequences

HARNESS = """
import sys, time
import atheris

seen = set()

def test(data):
    seen.add(data)
    if data == b"sleep":
        time.sleep(1000)
    if data.startswith(b"get") and (b"set" in seen or b"set" in data):
        raise KeyError
    if data == b"plain":
        raise IndexError

atheris.Setup([*sys.argv, "-timeout=100"], test)
atheris.Fuzz()
"""
EARLIER = [b"1", b"2", b"set", b"3", b"4", b"5"]


@pytest.fixture
def home(tmp_path):
    return open_home(tmp_path / "home")


@pytest.fixture
def job(home, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "fuzz_it.py").write_text(HARNESS)
    [job], _ = make_jobs([selection_of("fuzz_it.py", "", ())], discover(), home, (), 1)
    return job


@pytest.fixture
def trials(tmp_path):
    trials = Trials(tmp_path / "trials", 1)
    yield trials
    trials.abandon()


@pytest.fixture
def stateful(home, job):
    with replaying(home, job) as replays:
        outcome = replays.run(b"get set")
    return Suspect(job, outcome.fingerprint, outcome.failure, b"get", earlier=lambda: EARLIER)


def next_verdict(trials):
    while not (verdicts := trials.poll()):
        assert trials.pending
        pause(0.005)
    [verdict] = verdicts
    return verdict


@pytest.mark.integration
def test_a_crash_overtakes_the_replay_of_a_hang(job, trials, monkeypatch):
    monkeypatch.setattr(reproduction, "SLOW_S", 0.05)
    for data in (b"sleep", b"plain"):
        trials.add(Suspect(job, "", Failure("exception", "Error"), data))
    assert next_verdict(trials).failure.type == "IndexError"
    assert trials.urgent == 1


@pytest.mark.integration
@pytest.mark.parametrize(("deterministic", "sizes"), [(False, [1, 7, 2]), (True, [7, 2, 1])])
def test_a_search_gives_way_except_in_the_gate(
    tmp_path, stateful, monkeypatch, deterministic, sizes
):
    monkeypatch.setattr(reproduction, "SLOW_S", 1000)
    trials = Trials(tmp_path / "trials", 1, deterministic=deterministic)
    trials.add(stateful)
    trials.add(dataclasses.replace(stateful, data=b"plain"))
    verdicts = verdicts_of(trials)
    assert [len(input_sequences.split(verdict.suspect.data)) for verdict in verdicts] == sizes
    assert {verdict.state for verdict in verdicts} == {"confirmed"}


@pytest.mark.integration
def test_a_sequence_is_confirmed_before_it_is_shortened(home, trials, stateful):
    findings = Findings(home, "run", trials)
    trials.add(stateful)
    [(_, found)] = findings.judge([next_verdict(trials)])
    assert (found.state, trials.urgent, trials.is_shortening) == ("confirmed", 0, True)
    [(_, notice)] = findings.judge(trials.abandon())
    assert f"`triage minimize {found.crash}`" in notice.message
    crash = store.load(home, found.crash)
    assert (crash.state, crash.count) == ("confirmed", 1)


@pytest.mark.integration
def test_a_smaller_input_of_a_confirmed_crash_gets_one_replay(home, job, trials, stateful):
    findings = Findings(home, "run", trials)
    findings.suspect(job, stateful.fingerprint, stateful.failure, b"get set")
    assert [*findings.judge([next_verdict(trials)])]
    findings.suspect(job, stateful.fingerprint, stateful.failure, b"get")
    assert [(verdict.failed, verdict.tries) for verdict in verdicts_of(trials)] == [(0, 1)]


@pytest.mark.parametrize(("second_run", "is_new"), [("first", True), ("second", False)])
def test_a_crash_that_gets_a_finer_id_in_its_first_run_is_new_and_counts_once(
    home, job, trials, second_run, is_new
):
    runs = {name: Findings(home, name, trials) for name in ("first", "second")}
    coarse = Failure("hang", "Hang", "no end", frames=(Frame("lab", "spin", 3, "/lab.py"),))
    fine = dataclasses.replace(coarse, message="no end, in lab.spin")
    events = []
    for run, failure in (("first", coarse), (second_run, fine)):
        suspect = Suspect(job, failure.message, failure, b"x")
        [(_, event)] = runs[run].judge([Verdict(suspect, failure, failure.message, 1, 1)])
        events.append(event)
    assert events[0].crash in store.load(home, events[1].crash).aliases
    assert events[1].new == is_new
    assert [*runs[second_run].found] == [events[1].crash]
    assert runs[second_run].crashes_of(job) == len([*runs[second_run].descriptions()]) == 1
    assert events[1].former == ((events[0].crash,) if is_new else ())
