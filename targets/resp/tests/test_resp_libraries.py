"""The built-in libraries get the user's checks, which find their known bugs."""

import pytest

from fuzzfarm.targets.resp.checks import parse
from fuzzfarm.targets.resp.explaining.explainer import EXPLAINER
from fuzzfarm.targets.resp.inputs.examples import examples
from fuzzfarm.targets.resp.libraries import hiredis
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.explanations import FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.same_failure import error_of

OF_HIREDIS = {
    "the parser loses a value of a map or a set with a repeated key",
    "the parser counts an attribute as an element",
    "the parser changes or loses a bulk error",
}


def wrong_answers(subject, monkeypatch):
    monkeypatch.setattr(resource, "every", resource.NEVER)
    found = set()
    for data in examples("parse"):
        try:
            parse.check(data, subject)
        except Violation as violation:
            found.add(violation.oracle)
        except (TypeError, ValueError, OverflowError, IndexError):  # on odd keys and numbers
            continue
    return found


def test_a_null_of_resp2_ranks_low_for_a_parser_of_resp3_alone():
    subject = own_code.shipped("resp", "redis-py-resp3")
    stream = b"$-1\r\n\r\n"
    failed = FailedCase("parse", stream, subject, error_of(parse.check, stream, subject))
    assert not EXPLAINER.assess(failed).is_convincing


def test_hiredis_gives_three_wrong_answers(monkeypatch):
    assert wrong_answers(own_code.shipped("resp", "hiredis"), monkeypatch) == OF_HIREDIS


def test_a_users_adapter_finds_the_same_without_declarations(monkeypatch):
    _, subject = own_code.jobs("resp", hiredis.Parser, adapts=["hiredis"])
    assert wrong_answers(subject, monkeypatch) == OF_HIREDIS


@pytest.mark.parametrize("name", ["redis-py", "redis-py-resp3"])
def test_redis_py_has_none_of_those_bugs_but_restarts_a_frame(name, monkeypatch):
    subject = own_code.shipped("resp", name)
    assert not wrong_answers(subject, monkeypatch) & OF_HIREDIS
    monkeypatch.setattr(resource, "every", 1)
    with pytest.raises(Violation, match="executes too many lines"):
        parse.check(b"*400\r\n" + b":1\r\n" * 400, subject)
