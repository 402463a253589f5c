"""Sequences of method calls in their former format, and combinations of a function's options."""

import itertools
import random
import types

import pytest

from fuzzfarm.harness.engines.choices import cases
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.frontends.pyfunction import TARGET, calling, exporting, mutating
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.frontends.pyfunction.old_inputs.sequences import methods_of
from fuzzfarm.targets.frontends.pyfunction.tests import named_classes
from fuzzfarm.targets.toolkit import notes

HERE = named_classes.__name__


def search(name, limit):
    subject = calling.prepare({"module": HERE, "qualname": name, "own": [HERE], "methods": True})
    case, failures = cases.case_of(TARGET.checks["methods"].former, subject, name), []

    def keep(error, data):
        failures.append((type(error), cases.stored(data)))

    explorer = Explorer(case, Feedback(), random.Random(1), keep)
    while explorer.executions < limit and not failures:
        explorer.step()
    assert explorer.valid
    return subject, case, failures


@pytest.mark.integration
@pytest.mark.parametrize(("name", "expected"), [("Cart", KeyError), ("Reader", TypeError)])
def test_a_failing_sequence_is_shown_and_exported_as_source(name, expected):
    subject, case, ((kind, data),) = search(name, 1000)
    assert kind is expected
    lines = []
    notes.record_with(lines.append)
    try:
        with pytest.raises(expected):
            case.describe(data, lambda line: lines.append(line) if "state." in str(line) else None)
    finally:
        notes.record_with(None)
    with pytest.raises(expected):
        exec("\n".join(line.removeprefix("call: ") for line in lines), {})
    script = exporting.script_of(case.run, data, subject, exporting.Failed(expected.__name__))
    with pytest.raises(expected):
        exec("\n".join((*script.imports, script.helpers, *script.body)), {})


@pytest.mark.integration
def test_a_correct_class_passes_without_the_methods_that_cannot_be_called():
    subject, _, failures = search("Stack", 80)
    assert not failures
    methods = methods_of(subject).methods
    assert [method.callee.attribute for method in methods] == ["__getitem__", "pop", "push"]


@pytest.mark.parametrize(
    ("name", "options", "checks"),
    [
        ("Parser", {}, ["call", "methods"]),
        ("Parser", {"format": ["json"]}, ["call"]),
        ("Parser.feed", {}, ["call"]),
        ("Base", {}, ["methods"]),
        ("Value", {}, ["call"]),
    ],
)
def test_a_class_gets_the_checks_that_apply(tmp_path, monkeypatch, name, options, checks):
    (tmp_path / "shapes.py").write_text(
        "class Base:\n    def feed(self, text): ...\n"
        "class Parser(Base):\n    def __init__(self, text): ...\n"
        "class Value:\n    def __init__(self, text): ...\n    def __repr__(self): ...\n"
    )
    monkeypatch.chdir(tmp_path)
    selections = selections_of(f"shapes:{name}", options)
    assert [it.partition(":")[2].partition("@")[0] for it in selections] == checks


def test_mutations_of_one_input_set_every_pair_of_options():
    plan = types.SimpleNamespace(main="text", field_count=6, option_fields=range(6))
    options, rng = mutating.fields_of(b"rare", plan)[-1], random.Random(1)
    pairs = set()
    for _ in range(400):
        main, *fields = options.put(options.vary(rng)).split(FIELD)
        if main == b"rare":
            pairs.update(itertools.combinations([at for at, it in enumerate(fields) if it], 2))
    assert len(pairs) == 15
