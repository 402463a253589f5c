"""Each rule catches a wrong loader, and correct loaders of any style keep their words."""

import dataclasses
import itertools

import pytest

from fuzzfarm.targets.functions.tests.test_functions_own_code import OF_LIMITS
from fuzzfarm.targets.tests.own_code import breaks, failures, jobs, rules_of
from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT
from fuzzfarm.targets.wasm.checks.rules import TIME_LIMIT
from fuzzfarm.targets.wasm.inputs.module import MAGIC, Invalid, Unsupported
from fuzzfarm.targets.wasm.reference.decoder import decode, sections
from fuzzfarm.targets.wasm.subjects.code_results import MOST_PARTS, content_of
from fuzzfarm.targets.wasm.subjects.code_trials import TRIALS

pytestmark = pytest.mark.integration
SERIALS = itertools.count()
WORDS = "rejects=utf-8&exposes=export-names,code-integers,start&distinguishes=mutability"


def slots(data):
    try:
        return decode(data)
    except (Invalid, Unsupported) as error:
        raise ValueError(error) from None


def dictionaries(data):
    result = dataclasses.asdict(slots(data))
    result["parent"] = result
    return result


def lazy(data):
    yield iter(dataclasses.astuple(slots(data)))


def text(data):
    return repr(slots(data))


def numbered(data):
    return slots(data), f"n{next(SERIALS)}"


def no_import_section(data):
    if 2 in dict(sections(data)):
        raise ValueError("imports are forbidden")
    return slots(data)


def any_version(data):
    return data.startswith(MAGIC)


def no_empty_tables(data):
    if (4, b"\0") in sections(data):
        raise ValueError("no tables")
    return no_import_section(data)


def forgetful(data):
    return dataclasses.replace(no_import_section(data), globals=[], start=None)


def numbered_and_forgetful(data):
    return forgetful(data), f"n{next(SERIALS)}"


def endless(data):
    return itertools.repeat(1) if slots(data).tables else iter([1])


def crashes_on_imports(data):
    return 1 // (2 not in dict(sections(data))), slots(data)


WRONG = [
    ("header", any_version, ""),
    ("validates", slots, "validates=all"),
    ("accepts", no_import_section, "accepts=mvp"),
    ("spellings", no_empty_tables, "max-bytes=40"),
    ("ends", endless, ""),
    ("rejects", slots, "rejects=limit-order"),
    ("exposes", forgetful, "exposes=start"),
    ("exposes", numbered_and_forgetful, "exposes=global-integers"),
    ("distinguishes", forgetful, "distinguishes=mutability"),
]
RULES = {rule.name: rule for rule in rules_of("wasm")}


def test_every_rule_has_a_wrong_loader():
    """The gate's tests cover the rule that needs two versions, and a program the time limit."""
    elsewhere = {rule.name for rule in (ACCEPTS_VALID_INPUT, TIME_LIMIT, *OF_LIMITS.values())}
    assert {name for name, _, _ in WRONG} == set(RULES) - elsewhere


@pytest.mark.parametrize(("name", "code", "declarations"), WRONG)
def test_a_wrong_loader_breaks_its_rule(name, code, declarations):
    assert breaks("wasm", code, declarations, RULES[name])


@pytest.mark.parametrize("code", [slots, dictionaries, lazy, text, numbered, no_import_section])
def test_a_correct_loader_passes(code):
    assert failures("wasm", code, WORDS, executions=20) == {}


def test_an_old_crash_does_not_keep_a_word_from_being_tried():
    tried = {trial.declaration for trial in TRIALS.features(jobs("wasm", crashes_on_imports)[1])}
    assert 'rejects = ["utf-8"]' in tried
    assert 'rejects = ["typing"]' not in tried


def test_only_the_beginning_of_a_huge_result_is_read():
    assert len(content_of([range(2**40), itertools.count()])) < 2 * MOST_PARTS
