"""The gate's scenarios break a claim for a lost ability, and ignore timing and random numbers."""

import random

import pytest

from fuzzfarm.targets.gossip.checks.scenario import check
from fuzzfarm.targets.gossip.subjects.comparison import COMPARISON
from fuzzfarm.targets.gossip.tests import samples
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import same_failure
from fuzzfarm.targets.toolkit.token_mutations import Words


class SlowerHeartbeats(samples.Heartbeats):
    def tick(self):
        messages = super().tick()
        return messages[:1] if random.random() < 0.7 else []

    def members(self):
        return {name: samples.time.monotonic() - seen < 25 for name, seen in self.seen.items()}


class SlowerReplica(samples.Replica):
    ticks = 0

    def tick(self):
        self.ticks += 1
        return super().tick() if self.ticks % 2 == 0 else []


def subject_of(code, declarations=()):
    settings = "&".join(line.replace(" = ", "=").replace('"', "") for line in declarations)
    return own_code.jobs("gossip", code, settings)[1]


def failure(code, claim):
    subject = subject_of(code, claim.declarations)
    return same_failure.error_of(lambda: check(claim.data, subject))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "bug", "feature"),
    [
        (samples.Heartbeats, "heal", "heals"),
        (samples.Replica, "leave", "leaves-within"),
        (samples.Replica, "tombstone", "map"),
        (samples.Replica, "version", "map"),
        (samples.OverUdp, "raises", ""),
    ],
)
def test_a_lost_ability_breaks_a_claim_without_a_declaration(code, bug, feature, monkeypatch):
    subject = subject_of(code)

    def with_bug(function, *arguments):
        with monkeypatch.context() as patch:
            patch.setenv("GOSSIP_BUG", bug)
            return function(*arguments)

    broken = (
        claim
        for data in COMPARISON.examples(subject)
        if repr(COMPARISON.send(subject, data)) != repr(with_bug(COMPARISON.send, subject, data))
        for claim in COMPARISON.claims(subject, data)
        if with_bug(failure, code, claim) and not failure(code, claim)
    )

    assert feature in " ".join(next(broken).declarations)


@pytest.mark.integration
@pytest.mark.parametrize(
    "codes", [(samples.Heartbeats, SlowerHeartbeats), (samples.Replica, SlowerReplica)]
)
def test_other_timing_and_random_numbers_change_no_answer(codes):
    base, now = map(subject_of, codes)
    rng = random.Random(1)
    inputs = [*COMPARISON.examples(base), *(COMPARISON.draw(base, rng) for _ in range(15))]
    inputs += [COMPARISON.mutate(base, data, Words(), rng) for data in inputs[:10]]
    answers = [(COMPARISON.send(base, data), COMPARISON.send(now, data)) for data in inputs]
    compared = [(old, new) for old, new in answers if old and new]

    assert len(compared) > 10
    assert [(old, new) for old, new in compared if old != new] == []


def test_a_step_for_an_undeclared_feature_is_skipped():
    data = b'gossip scenario 1\nwrite "a"\nleave "b"\nstart_stranger\nkill "c"\npartition "a"'

    check(data, subject_of(samples.Unforgiving))
