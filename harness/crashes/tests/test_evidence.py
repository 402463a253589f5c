"""A cluster's evidence is stored as data, is masked, and is recovered from older crashes."""

import dataclasses
import json

from fuzzfarm.harness.crashes.folder import with_evidence
from fuzzfarm.harness.failures.failure import from_exception, from_record, to_record
from fuzzfarm.harness.failures.masked import Scope, masked
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.trial_evidence import Evidence, Moment

SECRET = "hunter2-hunter2-hunter2"
EVIDENCE = Evidence(
    ("seed 7", "1.0 kill n1", "3.0 end"),
    (Moment(1.25, "client 1 on n2 reads k -> nothing", ("n2",), 1.5),),
    (Moment(1.0, "kill n1", ("n1",)), Moment(2.0, "heal")),
    (("n1", "started"), ("n2", f"one\ntwo\nthree\nlogin with {SECRET}")),
)


def failure_with(evidence):
    error = Violation("durability: a write was lost", "k was 1")
    evidence.attach(error)
    return from_exception(error)


def test_evidence_survives_json():
    record = json.loads(json.dumps(to_record(failure_with(EVIDENCE))))
    assert from_record(record).evidence == EVIDENCE


def test_the_short_text_has_the_end_of_each_log_once_and_involved_nodes_first():
    text = failure_with(EVIDENCE).short_text
    assert text.startswith("durability: a write was lost")
    assert text.count("Fault schedule:") == 1
    assert "  one" not in text
    assert text.index("End of the log of n2:\n  two") < text.index("End of the log of n1:")


def test_a_message_that_looks_like_evidence_is_no_evidence():
    failure = from_exception(ValueError("\n" + "\n".join(EVIDENCE.lines())))
    assert failure.evidence is None
    assert failure.short_text == failure.text


def test_evidence_is_recovered_from_the_text_of_an_older_crash():
    old = dataclasses.replace(failure_with(EVIDENCE), evidence=None)
    assert with_evidence(old).evidence == EVIDENCE


def test_secrets_in_logs_are_masked(monkeypatch):
    monkeypatch.setattr(masking, "current", lambda: masking.Masker({"PASSWORD": SECRET}))
    shown = masked(failure_with(EVIDENCE), Scope())
    assert SECRET not in json.dumps(to_record(shown))
    assert "login with" in shown.evidence.logs[1][1]
