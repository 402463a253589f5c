"""The record of a job's passing inputs."""

import dataclasses

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.baseline import MOST_CHARACTERS, NO_PASS, Baseline, key_of
from fuzzfarm.harness.corpora.history import History

BASELINE = Baseline("code", "rules", {key_of(b"good"): "aaaabbbbcccc", key_of(b"bad"): NO_PASS})


def test_only_a_pass_with_the_same_first_steps_counts():
    assert BASELINE.has_passed(b"good", "aaaabbbb")
    assert not BASELINE.has_passed(b"good", "aaaadddd")
    assert not BASELINE.has_passed(b"good", "")
    assert not BASELINE.has_passed(b"bad", "aaaa")
    assert not BASELINE.has_passed(b"imported", "aaaa")


def test_a_full_baseline_keeps_its_first_results():
    full = BASELINE.with_results({"first": "a" * MOST_CHARACTERS, "second": "aaaa"})
    assert full.is_full
    assert [*full.results] == ["first"]


def test_a_history_opens_with_and_without_a_baseline():
    record = dataclasses.asdict(History(baseline=BASELINE))
    assert history_files.from_record(record).baseline == BASELINE
    del record["baseline"]
    assert history_files.from_record(record).baseline == Baseline()
