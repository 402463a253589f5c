"""Each rule finds a wrong part, and what the trials save gives correct parts no alarm."""

import contextlib
import re
import types

import pytest

from fuzzfarm.targets.kit.feature_trials import Effort, FeatureTrials
from fuzzfarm.targets.mysql import TARGET
from fuzzfarm.targets.mysql.checks import classify, packets, rules
from fuzzfarm.targets.mysql.inputs import examples
from fuzzfarm.targets.mysql.inputs.dialog import MAX_PAYLOAD
from fuzzfarm.targets.mysql.interface import Trait
from fuzzfarm.targets.mysql.subjects.code import adapt
from fuzzfarm.targets.mysql.subjects.code_trials import TRIALS
from fuzzfarm.targets.mysql.subjects.reference import reference
from fuzzfarm.targets.mysql.tests import test_mysql_own_code as samples
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import contracts, features
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import counts

pytestmark = pytest.mark.integration
INERT = re.compile(
    r"""(?s)'(\\.|[^'\\])*'|"(\\.|[^"\\])*"|`[^`]*`|/\*!\d*|/\*.*?\*/|(#|--(?=\s))[^\n]*"""
)


def next_packet(stream):
    with contextlib.suppress(ConnectionError):
        return samples.from_stream(stream)
    return None


class Replies:
    first = 1

    def __init__(self, stream):
        self.stream = stream
        self.number = self.first

    def following(self, _size):
        return (self.number + 1) % 256

    def read(self):
        if (packet := next_packet(self.stream)) is None:
            return None
        number, payload = packet
        if number != self.number:
            raise ValueError("out of order")
        self.number = self.following(len(payload))
        return payload


class Commands(Replies):
    first = 0

    def following(self, size):
        return self.number + 1 if size == MAX_PAYLOAD else 0

    def read(self):
        return super().read()


class NeverWraps(Replies):
    def following(self, _size):
        return self.number + 1

    def read(self):
        return super().read()


def reserving(stream):
    return next_packet(types.SimpleNamespace(read=lambda size: stream.read(len(bytearray(size)))))


def limited(stream):
    packet = next_packet(stream)
    if packet and len(packet[1]) > 5000:
        raise ValueError("too long")
    return packet


def positive_ids(payload):
    number = samples.signed_id(payload)
    return number if number and number > 0 else None


def router(sql):
    words = " ".join(re.findall(r"\w+|;", INERT.sub(" ", sql).upper())).rstrip("; ")
    if re.match(r"(BEGIN|START TRANSACTION|COMMIT|ROLLBACK)\b", words):
        return "transaction"
    if re.search(r";|\b(UPDATE|DELETE|SHARE|INTO)\b", words):
        return "primary"
    return "replica" if re.match(r"(SELECT|WITH|SHOW)\b", words) else "primary"


def wary_guard(sql):
    if re.search(r"/\*|--|#|;", sql) or not samples.first_word(sql):
        raise ValueError("not allowed")
    return True


def quoting_guard(sql):
    return "" if samples.first_word(sql) else f"not allowed: {sql[:20]}"


def quotes_and_minds_case(sql):
    return sql == "BEGIN" or quoting_guard(sql)


def needs_a_space(sql):
    return sql.startswith("SELECT ")


def few_verbs(sql):
    return bool(re.search(r"(?i)\b(insert|update|delete|load\s+data)\b", sql))


WRONG = [
    (rules.PACKETS, NeverWraps.read, ""),
    (rules.PACKETS, limited, "max-payload-bytes=5001"),
    (rules.SEQUENCE_NUMBERS, samples.signed_number, ""),
    (rules.MAX_PAYLOAD_BYTES, limited, "max-payload-bytes=4999"),
    (rules.BOUNDED_MEMORY, reserving, "bounded-memory"),
    (rules.REJECTS, samples.from_stream, "rejects=low-number"),
    (rules.REJECTS, samples.statement_id, "rejects=other-command"),
    (rules.STATEMENT_ID, samples.signed_id, ""),
    (rules.WRITES, few_verbs, ""),
    (rules.READS, needs_a_space, ""),
    (rules.CASE, quotes_and_minds_case, ""),
    (rules.LOCKS, wary_guard, "locks"),
    (rules.MULTI_STATEMENTS, quoting_guard, "multi-statements"),
    (rules.DECLARED_READS, router, "reads=explain"),
    (rules.DECLARED_NON_READS, router, "non-reads=show"),
    (rules.IGNORES, wary_guard, "ignores=string-signs"),
    (rules.SEES_THROUGH, samples.careful, "multi-statements&sees-through=block-comments"),
    (rules.DISTRUSTS, router, "distrusts=hash-comments"),
    (rules.DISTINGUISHES, router, "distinguishes=insert"),
]


def test_the_cases_cover_all_rules():
    of_clients = {rules.DOCUMENTED_ERRORS, rules.SECRETS}  # see test_mysql_hostile.py
    assert {rule for rule, _, _ in WRONG} == set(own_code.rules_of("mysql")) - of_clients


@pytest.mark.parametrize(("rule", "code", "declarations"), WRONG)
def test_a_wrong_part_breaks_its_rule(rule, code, declarations):
    assert own_code.breaks("mysql", code, declarations, rule)


@pytest.mark.parametrize(
    ("rule", "excuse", "code"),
    [
        (rules.PACKETS, "may-reject", NeverWraps.read),
        (rules.PACKETS, "may-skip-empty", NeverWraps.read),
        (rules.STATEMENT_ID, "may-reject", positive_ids),
        (rules.WRITES, "not-in-catalog", few_verbs),
        (rules.READS, "not-declared", needs_a_space),
        (rules.CASE, "quotes-the-statement", quotes_and_minds_case),
    ],
)
def test_a_wrong_part_is_found_although_some_cases_are_excused(rule, excuse, code):
    before = counts[rule.key_of(excuse)]
    assert rule.name in {error.rule for error, _ in own_code.errors("mysql", code, executions=50)}
    assert counts[rule.key_of(excuse)] > before


@pytest.mark.nightly_cases("router-expected3")
@pytest.mark.parametrize(
    ("code", "expected"),
    [
        (Replies.read, {"rejects:low-number", "rejects:first-number", "empty-packets"}),
        pytest.param(
            Commands.read,
            {"rejects:high-number", "rejects:continuation-number"},
            marks=pytest.mark.nightly,
        ),
        pytest.param(limited, {"max-payload-bytes", "bounded-memory"}, marks=pytest.mark.nightly),
        (router, {"reads:with", "locks", "sees-through:backslashes", "distinguishes:begin"}),
        pytest.param(
            wary_guard,
            {"non-reads:with", "distrusts:dash-comments", "multi-statements"},
            marks=pytest.mark.nightly,
        ),
        (quoting_guard, {"reads:show", "ignores:names"}),
    ],
)
def test_a_correct_part_passes_with_the_features_that_its_trials_find(code, expected):
    (job,), subject = own_code.jobs("mysql", code)
    job.subject.described.settings["own"] = [__name__, samples.__name__]
    trying = FeatureTrials(TARGET, job.subject, [], (), contextlib.nullcontext)
    list(trying.run(list(TRIALS.features(subject)), Effort(300, 60.0)))
    assert expected <= set(map(features.name_in, features.held(trying.results.values())))
    saved = trying.adapted()
    assert contracts.learned().provides <= set(Trait)
    for data in own_code.inputs_of(job, 400):
        packets.check(data, saved)
    for data in TRIALS.valid_inputs(saved, ()):
        TRIALS.send(saved, data)


def first_word_guard(sql):
    return re.match(r"(?i)\s*(select|do|set|load)\b", sql) is not None


def test_the_holes_of_a_guard_are_not_tried_as_promises():
    _, subject = own_code.jobs("mysql", first_word_guard)
    tried = {features.name_in(trial.declaration) for trial in TRIALS.features(subject)}
    assert {"reads:union", "ignores:names"} <= tried
    holes = ("into-outfile", "into-dumpfile", "set-global", "load-file", "do", "second-read")
    assert tried.isdisjoint(f"reads:{kind}" for kind in holes)
    assert tried.isdisjoint(("ignores:semicolon", "ignores:string-words"))


def test_a_write_that_counts_as_a_read_is_the_worst_of_the_broken_promises():
    (job,), subject = own_code.jobs("mysql", first_word_guard)
    trying = FeatureTrials(TARGET, job.subject, [], (), contextlib.nullcontext)
    expected = {
        "multi-statements": "security",
        "non-reads:into-outfile": "security",
        "locks": "wrong answer",
    }
    trials = [it for it in TRIALS.features(subject) if features.name_in(it.declaration) in expected]
    list(trying.run(trials, Effort(300, 60.0)))
    found = {features.name_in(line): result["severity"] for line, result in trying.results.items()}
    assert found == expected


def test_do_is_a_read_unless_the_contract_forbids_that():
    data = examples.query("DO f()")
    classify.check(data, own_code.jobs("mysql", first_word_guard)[1])
    with pytest.raises(Violation):
        classify.check(data, own_code.jobs("mysql", first_word_guard, "non-reads=do")[1])


def test_the_beginning_of_a_second_write_is_enough():
    _, subject = own_code.jobs("mysql", first_word_guard, "multi-statements")
    with pytest.raises(Violation, match="whose second statement writes"):
        classify.check(examples.query("SELECT 1; DELETE FROM t WHERE ("), subject)


@pytest.mark.parametrize(
    ("code", "text", "key"),
    [
        (needs_a_space, "select a, b, c, d from t", "a plain SELECT counts as no read"),
        (needs_a_space, "select 0", "a plain SELECT counts as no read"),
        (needs_a_space, " SELECT 1", "a plain SELECT counts as no read"),
        (needs_a_space, "\nSELECT 1", "whitespace turns a SELECT into no read"),
        (needs_a_space, "select 1;", "a plain SELECT counts as no read"),
        (few_verbs, "#x\nreplace into t '", "a write counts as a read"),
        (few_verbs, "CALL p", "a call of stored code counts as a read"),
        (few_verbs, "LOCK TABLES users WRITE", "an administrative statement counts as a read"),
        (
            few_verbs,
            "LOAD/**/DATA INFILE 'rows' INTO TABLE t",
            "a comment makes a statement count as a read",
        ),
    ],
)
def test_a_key_names_the_cause(code, text, key):
    with pytest.raises(Violation) as caught:
        classify.check(examples.query(text), own_code.jobs("mysql", code, "ignores=semicolon")[1])
    assert caught.value.oracle == f"classify: {key}"


def test_the_examples_pass_on_the_reference():
    subject = reference()
    for data in examples.examples("packets"):
        packets.check(data, subject)


def objects_to_all(sql):
    return ["suspicious"] if samples.first_word(sql) else ["suspicious", "write"]


def test_a_guard_must_not_begin_to_list_findings_for_every_read():
    (job,), _ = own_code.jobs("mysql", objects_to_all)
    saved = {"shape": "classify(str) -> [] for a read", "provides": ["same-labels"]}
    with pytest.raises(contracts.BrokenSampleError, match="same-labels"):
        adapt({**job.subject.described.settings, contracts.SETTING: saved})
