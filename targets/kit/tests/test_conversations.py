"""A server's finding is its fewest commands, and no built-in check shows numbered draws."""

import dataclasses

from fuzzfarm.harness.engines.reproducers import Failing
from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.printed_cases import without_draw_numbers
from fuzzfarm.harness.output.presentation import layout, presenting
from fuzzfarm.harness.workers.convincing_examples import in_words
from fuzzfarm.targets.kit import conversations
from fuzzfarm.targets.toolkit.explanations import FailedCase, InputClass
from fuzzfarm.targets.toolkit.oracles import Violation

FAILED = FailedCase("check", b"", None, Violation("a lost key"))


def play(steps, conversation):
    for step in steps:
        conversation.add(step, "OK")
    conversation.expected = "an error"
    if "lock" in steps and "write" in steps:
        raise Violation("a lost key")
    if "write" in steps:
        raise Violation("another bug")


def test_the_steps_are_reduced_to_those_of_the_same_crash():
    steps = ["read", "lock", "read", "ping", "write", "read"]

    fewest, conversation = conversations.shortest(FAILED, "127.0.0.1:7", steps, play)

    assert fewest == ("lock", "write")
    assessed = Demonstration(input_class=InputClass.VALID)
    shown = in_words(assessed, conversation.explanation(), FAILED)
    stored = Demonstration.from_record(shown.to_record())
    failure = Failure("oracle", "Violation", demonstration=stored)
    finding = presenting.of_failure(Failing("kv", b"", failure))
    assert layout.report(finding) == [
        "127.0.0.1:7> lock",
        "OK",
        "127.0.0.1:7> write",
        "OK",
        "expected: an error",
    ]
    assert layout.script(finding) == "lock\nwrite"
    assert finding.headline == "127.0.0.1:7: a lost key"
    panic = dataclasses.replace(failure, kind="death")
    assert not presenting.of_failure(Failing("kv", b"", panic)).headline


def test_steps_that_do_not_fail_again_have_no_conversation():
    assert conversations.shortest(FAILED, "mine", ["write"], play) is None
    by_log = dataclasses.replace(FAILED, crash_of=lambda _: "one panic")
    assert conversations.shortest(by_log, "mine", ["write"], play)[0] == ("write",)


def test_a_long_conversation_keeps_its_ends():
    conversation = conversations.Conversation("mine")
    for number in range(100):
        conversation.add(f"INCR {number}", "x" * 1000, client=2)

    steps = conversation.explanation().conversation

    assert (steps[0].code, steps[-1].code) == ("mine[2]> INCR 0", "mine[2]> INCR 99")
    assert steps[15].outcome == "# 70 more steps"
    assert len(steps[0].outcome) < 310


def test_drawn_values_lose_their_numbers():
    steps = ("state.talk(data=data(...))", "Draw 9: (b'GET', b'a')", "Draw 10 (key): b'a'")
    failure = Failure("oracle", "Violation", text="\n".join(steps), case=CaseReport(steps=steps))

    plain = without_draw_numbers(failure)

    assert plain.case.steps == (steps[0], "generated: (b'GET', b'a')", "key: b'a'")
    assert plain.text == "\n".join(plain.case.steps)
