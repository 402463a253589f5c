"""The checks pass on the reference, and detect each of its injected bugs."""

from __future__ import annotations

import dataclasses
import pathlib
import random
import re
from collections.abc import Callable

import pytest

from fuzzfarm.targets.sql import TARGET
from fuzzfarm.targets.sql import interface as implementation
from fuzzfarm.targets.sql.checks import bounds, idempotent, linear, literals, total
from fuzzfarm.targets.sql.inputs import grammar
from fuzzfarm.targets.sql.interface import Implementation, write
from fuzzfarm.targets.sql.tests.subjects import shipped
from fuzzfarm.targets.toolkit import cpu_time, faults, growth, resource
from fuzzfarm.targets.toolkit.oracles import Violation

Check = Callable[[bytes, Implementation], None]

FAST: dict[str, Check] = {
    "total": total.check,
    "bounds": bounds.check,
    "literals": literals.check,
    "idempotent": idempotent.check,
}
SEEDS = [
    path.read_bytes()
    for path in sorted((pathlib.Path(__file__).parents[3] / "corpus/sql/seeds").iterdir())
]
WHOLE = b"\0\0"

QUADRATIC = {"lists-reread": "IN ", "open-comment-rescans": "/* "}
CAUGHT: dict[str, tuple[Check, bytes, str]] = {
    "open-comment-leaks": (literals.check, b"SELECT 1 /* abc", "another comment"),
    "list-marker-grows": (bounds.check, b"IN (1) ", "longer than its text"),
    "tight-list-stays": (literals.check, b"a IN (1,2,3)", "another number of constants"),
    "quoted-names-vanish": (total.check, b"`a`", "leaves nothing"),
    "escape-ends-text": (literals.check, b"SELECT 'it\\'s'", "literals: "),
    "exponent-leaks": (literals.check, b"SELECT 1e-5", "given an exponent"),
    "hexadecimal-leaks": (literals.check, b"SELECT 0x1F", "literals: "),
}


@pytest.mark.parametrize("name", sorted(CAUGHT))
def test_an_input_fails_only_with_its_injected_bug(name: str) -> None:
    check, data, words = CAUGHT[name]
    with faults.planted(name), pytest.raises(Violation) as caught:
        check(data, shipped())
    assert words in caught.value.oracle
    check(data, shipped())


@pytest.mark.integration
@pytest.mark.parametrize("name", sorted(QUADRATIC))
def test_an_injected_bug_makes_a_long_text_slow(name):
    """The real factor is several times the required one, so noise decides nothing."""
    subject, text = shipped(), QUADRATIC[name] * (linear.LIMIT_BYTES // 3)
    usual_s = cpu_time.timed(subject.digest, text, cap_s=60)
    with faults.planted(name):
        assert cpu_time.exceeds(subject.digest, text, 4 * usual_s + growth.SURE_S)


@pytest.mark.parametrize(
    ("text", "key"), [(b"IN ", "linear: digest: "), (b"/* ", "linear: digest of block comments: ")]
)
def test_quadratic_time_is_reported(text, key, monkeypatch):
    monkeypatch.setattr(growth, "timed", lambda _run, data: 1e-6 * data.count(text) ** 2)
    with pytest.raises(Violation, match=f"{key}time grows faster"):
        linear.check(text + b"\0" + WHOLE, shipped())


def test_injected_recursion_propagates_from_total():
    total.check(b"(" * 2000, shipped())
    with faults.planted("nesting-recurses"), pytest.raises(RecursionError):
        total.check(b"(" * 2000, shipped())


def test_every_injected_bug_has_a_test_input() -> None:
    assert set(TARGET.faults) == {*CAUGHT, *QUADRATIC, "nesting-recurses"}


@pytest.mark.integration
@pytest.mark.parametrize("check", sorted(FAST))
def test_the_reference_passes_on_seeds_and_mutations(check: str) -> None:
    reference = shipped()
    draw = random.Random(1)
    for data in SEEDS:
        FAST[check](data, reference)
    for _ in range(100):
        FAST[check](grammar.mutate(draw.choice(SEEDS), 2048, draw), reference)


@pytest.mark.parametrize("data", [b"IN (1, 2) ", b"/* ", b"'", b"(", b"VALUES (1), ", b"$a$"])
def test_the_reference_is_linear_where_lists_and_quotes_repeat(data: bytes) -> None:
    """These inputs make other normalizers take quadratic time."""
    linear.check(data + b"\0" + WHOLE, shipped())


def test_the_input_selects_the_part_that_grows() -> None:
    """Character offsets select a part to repeat, and a later part to repeat equally often."""
    grown = linear._explicit_range("a(1)b", implementation.Choices(bytes([1, 0, 1, 1])))
    assert grown is not None
    assert grown.at(9) == b"a(((1)))b"
    grown = linear._between("(1)", implementation.Choices(bytes([0, 0, 1, 0])))
    assert grown is not None
    assert grown.at(7) == b"(((1)))"


def test_exhausted_choices_select_the_first_option() -> None:
    """An input without choice bytes therefore uses the default options."""
    assert implementation.read(b"SELECT 1")[1].choice("abc") == "a"
    text, choices = implementation.read(b"SELECT 1\0\x01\0")
    assert (text, choices.flag(), choices.flag(), choices.integer(5, 9)) == (
        "SELECT 1",
        True,
        False,
        5,
    )
    assert implementation.divide(b"a\0b" + b"c" * 20) == (b"a\0b" + b"c" * 20, b"")


@pytest.mark.integration
def test_a_slow_short_input_is_a_crash_of_total() -> None:
    """An exponential regular expression is detected long before the timeout."""
    slow = dataclasses.replace(
        shipped(), digest=lambda text: "?" if re.match(r"'(\\\\|[^'])*'", text) else None
    )
    total.check(write("'" + "\\" * 60 + "'"), slow)
    with pytest.raises(Violation, match="total: digest: a short input takes long"):
        total.check(write("'" + "\\" * 60), slow)


def test_expensive_inputs_get_a_limited_share_of_the_time(monkeypatch: pytest.MonkeyPatch) -> None:
    """The limit applies only while fuzzing. A replayed input always runs."""
    assert not total.is_dear(b"SELECT a, b, count(*) FROM t WHERE a = 'b' AND (c = 1 OR d = 2)")
    assert total.is_dear(b"f(" * 20)
    assert total.is_dear(b"a " * 400)
    calls: list[str] = []
    subject = dataclasses.replace(shipped(), digest=calls.append)
    monkeypatch.setattr(total._expensive, "spent_s", 1e9)
    monkeypatch.setattr(resource, "every", 64)
    total.check(b"(" * 20, subject)
    assert not calls
    total.check(b"(", subject)
    assert set(calls) == {"("}
    monkeypatch.setattr(resource, "every", 1)
    total.check(b"(" * 20, subject)
    assert "(" * 20 in calls


def test_nothing_is_timed_if_measurement_is_disabled(monkeypatch: pytest.MonkeyPatch) -> None:
    """The input runs once, unchanged."""
    monkeypatch.setattr(resource, "every", resource.NEVER)
    seen: list[str] = []
    subject = dataclasses.replace(shipped(), digest=seen.append)
    linear.check(b"SELECT 1\0" + WHOLE, subject)
    assert seen == ["SELECT 1"]
