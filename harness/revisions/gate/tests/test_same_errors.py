"""When one input fails alike on the base and in the working tree."""

import pytest

from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.revisions.gate.base_replay import fails_alike


def failure(function, text):
    statement, _, error = text.partition(" -> ")
    name, _, message = error.partition(": ")
    frame = Frame("shop", function, 2, "shop.py", statement, statement)
    return Failure("exception", name, message, frames=(frame,))


@pytest.mark.parametrize(
    ("before", "now", "expected"),
    [
        ("row[0] -> IndexError: too far", "self.cells[at] -> IndexError: too far", True),
        ("a[b] -> KeyError: <Row at 0x10>", "c.pop(b) -> KeyError: <Line at 0x20>", True),
        ("a[b] -> IndexError: list index", "a[b] -> IndexError: tuple index", True),
        ("total -> NameError: no 'total'", "amount -> NameError: no 'amount'", True),
        ("f(a) -> RecursionError: in a call", "a == b -> RecursionError: in comparison", True),
        ("units[name] -> KeyError: 'h'", "rates[key] -> KeyError: 'rate'", False),
        ("row[0] -> IndexError: 0", "row[0] -> KeyError: 0", False),
    ],
)
def test_the_error_decides_and_not_its_location(before, now, expected):
    assert fails_alike(failure("head", now), failure("first", before), ("shop",)) == expected
