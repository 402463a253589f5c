"""What the search keeps, and that it repeats itself."""

import pytest

from fuzzfarm.harness.engines.byte_mutation import strategies
from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome
from fuzzfarm.harness.engines.byte_mutation.tests.subjects import Trial
from fuzzfarm.targets.support.effort import clock


def prefix(word, otherwise=None):
    """Return a subject with a branch for each letter of a word, which fails for the whole word."""

    def subject(data, reach):
        reach("begin")
        for at, letter in enumerate(word):
            if data[at : at + 1] != bytes([letter]):
                return otherwise(at) if otherwise else None
            reach(at)
        raise KeyError

    return subject


@pytest.mark.integration
def test_coverage_leads_to_a_word():
    assert KeyError in Trial(prefix(b"[{(<;")).run(400_000, until=KeyError).failures


def fail_early(at):
    if at:
        raise ValueError


@pytest.mark.integration
@pytest.mark.parametrize("otherwise", [lambda _: ExecutionOutcome.REJECTED, fail_early])
def test_the_way_to_a_bug_may_lead_through_inputs_that_are_not_stored(tmp_path, otherwise):
    trial = Trial(prefix(b"[{(<", otherwise), folder=tmp_path).run(400_000, until=KeyError)
    assert KeyError in trial.failures
    assert not any(file.read_bytes().startswith(b"[") for file in tmp_path.iterdir())


def test_a_branch_that_only_a_failure_took_is_still_new_for_a_passing_input(tmp_path):
    def subject(data, reach):
        reach(data[:1] == b"x")
        if data == b"x!":
            raise KeyError

    Trial(subject, [b"a", b"x!"], folder=tmp_path).run(3000)
    assert [file.read_bytes()[:1] for file in tmp_path.iterdir()] == [b"x"]


def test_an_input_is_kept_although_a_cache_hides_its_branch_the_second_time(tmp_path):
    seen = set()

    def subject(data, reach):
        reach("begin")
        if data not in seen and b"," in data:
            reach("comma")
        seen.add(data)

    Trial(subject, [b"a"], folder=tmp_path).run(3000)
    assert any(b"," in file.read_bytes() for file in tmp_path.iterdir())


@pytest.mark.integration
def test_the_number_of_hits_is_a_feature():
    def subject(data, reach):
        for _ in range(data.count(b"ab")):
            reach("pair")

    entries = Trial(subject, [b"ab"]).run(20_000).search.pool.entries
    assert {1, 2, 3} < {entry.data.count(b"ab") for entry in entries}


@pytest.mark.integration
def test_the_same_seed_gives_the_same_inputs_and_another_seed_others():
    one, again, other = (Trial(prefix(b"[{("), seed=it).run(5000).executed for it in (1, 1, 2))
    assert one == again != other


@pytest.mark.integration
def test_no_input_exceeds_the_size_limit_or_the_alphabet():
    trial = Trial(prefix(b"[{(<;"), [b"some words, 12"], max_size=20, is_ascii=True).run(20_000)
    assert max(map(len, trial.executed)) == 20
    assert all(data.isascii() for data in trial.executed)


def test_fragments_of_different_inputs_are_nested():
    """No branch rewards a step between the seeds and the input that fails."""

    def subject(data, reach):
        for word in (b"begin", b"end", b"<tag>"):
            if word in data and (word != b"end" or b"begin" in data):
                reach(word)
        if b"begin<tag>end" in data:
            raise KeyError

    seeds = [b"begin 1 + 2 - 3 end", b"7 * 8 <tag> / 9"]
    assert KeyError in Trial(subject, seeds).run(5000, ["fragments"], KeyError).failures


def test_a_mutator_may_need_an_input():
    trial = Trial(prefix(b"x"), [b"old"])
    trial.run(20, ["generation"], grammar=lambda data, *_: bytes([data[0]]))
    assert b"o" in trial.executed


@pytest.mark.integration
def test_a_strategy_can_be_switched_off(monkeypatch):
    monkeypatch.setenv(strategies.WITHOUT, "tokens,bytes")
    turns = Trial(prefix(b"x"), [b"a b"]).run(5000).scheduler.turns
    executions = {turn.account.name: turn.account.executions for turn in turns}
    assert "tokens" not in executions
    assert executions["bytes"] < executions["words"] / 2


def test_a_slow_grammar_does_not_make_its_parents_look_slow():
    def grammar(_data, _size, _rng):
        clock.add(0.001)
        return b"made"

    trial = Trial(lambda _, reach: reach("any"), [b"seed"]).run(50, ["grammar"], grammar=grammar)
    assert trial.executed.count(b"made") > 40
    assert max(entry.cost_s for entry in trial.search.pool.entries) < 0.0001
