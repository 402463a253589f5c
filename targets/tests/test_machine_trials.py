"""The trials of a machine's features reach a verdict on correct code, with the rules they name."""

import contextlib
import importlib

import pytest

from fuzzfarm.targets.kit import feature_trials, trial_cases
from fuzzfarm.targets.kit.feature_trials import Effort, FeatureTrials
from fuzzfarm.targets.kit.trial_cases import TriedCase
from fuzzfarm.targets.kv.tests import usual_stores as stores
from fuzzfarm.targets.scheduler.tests import timers
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit.calls import Call, Ending
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import FeatureUse

pytestmark = pytest.mark.integration


def results_of(target, code, keys):
    """Return the verdict and its detail for each trial of these features."""
    (job, *_), subject = own_code.jobs(target, code)
    job.subject.described.settings["own"] = [code.__module__]
    package = importlib.import_module(f"fuzzfarm.targets.{target}")
    trials = load(f"{package.__name__}.subjects.code_trials:TRIALS").features(subject)
    trying = FeatureTrials(package.TARGET, job.subject, [], (), contextlib.nullcontext)
    list(trying.run([trial for trial in trials if trial.key in keys], Effort(300, 600.0)))
    return {line: (it["verdict"], it["detail"]) for line, it in trying.results.items()}


@pytest.mark.core
@pytest.mark.parametrize(
    ("code", "bug", "held"),
    [
        (stores.Recent, "", {"capacity = 4", 'evicts = "lru"'}),
        (stores.Recent, "read-is-no-use", {"capacity = 4", 'evicts = "fifo"'}),
        (stores.Journal, "", {"persistent = true"}),
        (stores.Journal, "buffers", set()),
    ],
)
def test_the_features_of_a_store_are_decided(code, bug, held, monkeypatch):
    monkeypatch.setattr(stores, "BUGS", {bug})
    results = results_of("kv", code, {"capacity", "evicts", "persistent"})

    assert {line for line, (verdict, _) in results.items() if verdict == "holds"} == held
    assert "undecided" not in {verdict for verdict, _ in results.values()}, results


@pytest.mark.parametrize(
    ("target", "code"),
    [
        ("kv", stores.Cache),
        ("kv", stores.Recent),
        ("scheduler", timers.LoopTimers),
        ("scheduler", timers.Intervals),
        ("scheduler", timers.trusting),
    ],
)
def test_the_rules_of_each_trial_run_without_the_others(target, code):
    (job, *_), subject = own_code.jobs(target, code, "capacity=4" if code is stores.Recent else "")
    trials = load(f"fuzzfarm.targets.{target}.subjects.code_trials:TRIALS").features(subject)
    errors = []

    def receive(case):
        errors.append(case.error)
        return len(errors) % 10 > 0

    for steps in {trial.steps for trial in trials if trial.steps}:
        trial_cases.run_machine(job.check, subject, steps, contextlib.nullcontext, receive)

    assert set(errors) == {None}


def test_a_counterexample_names_the_exception_and_not_a_later_call():
    error = TypeError("unhashable")
    failing = Call("receive", (b"1",), {}, time_s=1.0, ending=Ending.EXCEPTION, value=error)
    later = Call("receive", (b"2",), {}, time_s=1.0, value=[])

    def shown(*calls):
        return feature_trials._counterexample(error, TriedCase(FeatureUse(), calls, error))

    assert shown(failing, later) == "at 1 s: receive(b'1') raises TypeError('unhashable')"
    assert shown(later) == "TypeError('unhashable')"


class FailsOnY(stores.Cache):
    def set(self, key, value, ttl=None):
        super().set(key, value + 1 if value == b"y" else value, ttl)


def test_a_failure_that_the_run_has_not_found_is_not_called_an_open_crash():
    results = results_of("kv", FailsOnY, {"precision"})

    verdict, detail = results["precision = 0"]
    assert (verdict, "the run has not found" in detail) == ("undecided", True), detail
