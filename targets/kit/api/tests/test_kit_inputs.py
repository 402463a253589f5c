"""Any bytes are an input of a kit, and stand only for values that its author has allowed."""

import itertools
import random

from fuzzfarm.targets.kit.api.inputs import WAIT, Decisions, Histories
from fuzzfarm.targets.kit.operations import Operation

HISTORIES = Histories(
    {
        "new": [range(1, 10**9)],
        "put": [["a", b"a", 1, True, None, (1, 2)], lambda draw: draw.integer(5, 7)],
        WAIT: [[10, 500]],
    }
)


def test_a_stored_history_is_readable_and_keeps_its_meaning():
    data = b'calls 1\nnew 7\nput "b\'a\'", "01"\n+ 500\nput true, ""\n+ 3\nput "z", ""\nnonsense\n'
    assert HISTORIES.value(data) == [
        Operation("new", (7,)),
        Operation("put", (b"a", 6)),
        Operation(WAIT, (500,)),
        Operation("put", (True, 5)),
    ]


def test_no_mutation_or_reduction_leaves_the_allowed_values():
    rng = random.Random(0)
    data = b""
    for _ in range(200):
        data = HISTORIES.grammar.mutate(data, 4096, rng)
        damaged = bytes(byte ^ (rng.random() < 0.02) for byte in data)
        for candidate in (damaged, *itertools.islice(HISTORIES.simpler(data), 0, 300, 37)):
            creation, *steps = HISTORIES.value(candidate)
            assert creation.name == "new"
            assert creation.arguments[0] >= 1
            for name, arguments in steps:
                assert arguments[-1] in {"put": (5, 6, 7), WAIT: (10, 500)}[name]


def test_decisions_are_reduced_towards_the_simplest_value():
    inputs = Decisions(lambda draw: [draw.integer(0, 99) for _ in range(draw.integer(0, 4))])
    simpler = [inputs.value(data) for data in inputs.simpler(bytes([2, 40, 9]))]
    assert inputs.value(bytes([2, 40, 9])) == [40, 9]
    assert all(value in simpler for value in ([40], [0, 9], [20, 9]))
