"""Generated values are stored in a form that can be compared and rebuilt."""

import collections
import dataclasses
import datetime
import decimal
import fractions
import http
import ipaddress
import math
import pathlib
import re
import uuid

import pytest

from fuzzfarm.harness.crashes import stored_meanings
from fuzzfarm.harness.engines.choices.meaning.origins import Origins
from fuzzfarm.harness.engines.choices.meaning.sources import rebuilt
from fuzzfarm.harness.failures.case_report import CaseReport
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value, meaning_of


@dataclasses.dataclass
class Point:
    x: object


class Doubled:
    def __init__(self, number):
        self.number = 2 * number


def described(value):
    return Origins().describe("value", value)


@pytest.mark.parametrize(
    "value",
    [
        [math.nan, -math.inf, -0.0, complex(-0.0, math.nan)], [10**5000], ["\ud800\0", b"\xff"],
        {frozenset("ab"): set()}, (1,), bytearray(b"a"), range(3), slice(1, None), ...,
        datetime.datetime(2000, 1, 1, fold=1, tzinfo=datetime.timezone(datetime.timedelta(0, 60))),
        decimal.Decimal("sNaN"), fractions.Fraction(1, 3), uuid.UUID(int=1), pathlib.Path("a"),
        ipaddress.ip_network("::/8"), http.HTTPStatus.OK, re.I | re.M, re.compile("a"),
        collections.deque([1], 2), collections.defaultdict(list, a=[]), collections.Counter("a"),
        collections.OrderedDict(b=1, a=2), str.upper, math.sqrt, int, Point([Point(1)]),
    ],
    ids=lambda value: type(value).__name__,
)  # fmt: skip
def test_a_value_is_rebuilt_exactly(value):
    stored = described(value)
    assert described(rebuilt(stored, {})).state == stored.state


@pytest.mark.parametrize(
    ("first", "second", "is_same"),
    [
        ({0, 8}, {8, 0}, True),
        (Doubled(1), Doubled(1), True),
        (Doubled(1), Doubled(2), False),
        (1, True, False),
        (0.0, -0.0, False),
        (["x" * 200_000 + "a"], ["x" * 200_000 + "b"], False),
        (lambda x: x + 1, lambda x: x + 2, False),
    ],
)
def test_values_are_compared_by_their_content(first, second, is_same):
    assert described(first).is_same(described(second)) == is_same


@pytest.mark.parametrize("value", [Doubled(1), [[]] * 2, lambda: 0, iter([1])])
def test_no_other_value_stands_in_for_one_that_cannot_be_rebuilt(value):
    with pytest.raises(LookupError):
        rebuilt(described(value), {})


def test_a_masked_value_is_compared_but_not_rebuilt():
    value = described("a secret")
    report = CaseReport(meaning=Meaning((Step(arguments=(value,)),)))
    (masked,) = report.with_texts(lambda text: text.replace("secret", "***")).meaning.values()
    assert (masked.source, masked.is_same(value)) == ("", True)


@pytest.mark.parametrize(
    ("source", "is_data"),
    [
        ("[-1, {'a': float('nan')}, datetime.date(2000, 1, 1)]", True),
        ("print(1)", False),
        ("uuid.os.getcwd()", False),
        ("().__class__", False),
        ("boxes_0()", False),
        ("<lab.Box object>", False),
    ],
)
def test_only_data_is_taken_from_imported_and_older_crashes(source, is_data):
    case = CaseReport(meaning=Meaning((Step(arguments=(Value("n", source),)),)))
    imported = stored_meanings.without_code(Failure("exception", "KeyError", case=case))
    assert [value.source for value in imported.case.meaning.values()] == [source * is_data]
    older = Failure("exception", "KeyError", text=f"a.py::test\n@example(n={source})\n\nTraceback")
    meaning = meaning_of(stored_meanings.input_of(b"a.py::test\0A\1", older)) or Meaning()
    assert [value.source for value in meaning.values()] == [source] * is_data
