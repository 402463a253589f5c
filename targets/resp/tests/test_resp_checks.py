"""Every check passes on the reference, and detects the parsers that violate its property."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import pathlib
import random
import time
from collections.abc import Callable

import pytest

from fuzzfarm.targets.resp.checks import chunks, parse, resource_bounds, roundtrip
from fuzzfarm.targets.resp.inputs import grammar
from fuzzfarm.targets.resp.inputs.frames import encode
from fuzzfarm.targets.resp.interface import (
    COMMANDS,
    Features,
    Implementation,
    IncrementalParser,
    incremental,
    run,
)
from fuzzfarm.targets.resp.reference.parser import CONTRACT
from fuzzfarm.targets.resp.subjects import baselines
from fuzzfarm.targets.resp.tests import adapters as subjects
from fuzzfarm.targets.resp.tests import faulty_resp as faulty
from fuzzfarm.targets.support.effort import Account
from fuzzfarm.targets.toolkit import deviations, resource
from fuzzfarm.targets.toolkit.oracles import Violation

Check = Callable[[bytes, Implementation], None]

CHECKS: dict[str, Check] = {
    "parse": parse.check,
    "chunks": chunks.check,
    "roundtrip": roundtrip.check,
    "differential": baselines.check,
}
SEEDS = [
    path.read_bytes()
    for path in sorted((pathlib.Path(__file__).parents[3] / "corpus/resp/seeds").iterdir())
]
SMALL = [data for data in SEEDS if len(data) < 2000]


@pytest.fixture(autouse=True)
def _measure_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    """Disable resource measurement, which is slow and has its own tests."""
    monkeypatch.setattr(resource, "every", 10**9)


def planted(decoder: Callable[[], IncrementalParser]) -> Implementation:
    """Return a subject that uses `decoder` but claims to be the reference."""
    return Implementation(
        name="reference",
        read=incremental(decoder),
        limits=CONTRACT,
        states_reasons=True,
        serves=True,
        encode=encode,
        modules=(
            "fuzzfarm.targets.resp.tests.faulty_resp",
            "fuzzfarm.targets.resp.reference.parser",
        ),
    )


@functools.cache
def inputs(count: int, seed: int = 1) -> tuple[bytes, ...]:
    """Return the small seeds, followed by mutations of them up to `count` inputs."""
    draw = random.Random(seed)
    found = list(SMALL)
    while len(found) < count:
        found.append(grammar.mutate(draw.choice(found[: len(SMALL)]), 4096, draw))
    return tuple(found)


def caught(check: Check, subject: Implementation, oracle: str) -> set[str]:
    """Run the check on seeds and mutations until `oracle` fails, and return the crash keys seen."""
    names: set[str] = set()
    for data in inputs(3000):
        try:
            check(data, subject)
        except Violation as violation:
            names.add(violation.oracle)
            if violation.oracle.startswith(oracle):
                break
    return names


@pytest.mark.integration
@pytest.mark.parametrize("name", CHECKS)
def test_the_reference_passes_on_seeds_and_mutations(name: str) -> None:
    subject = subjects.reference()
    for data in [*SEEDS, *inputs(500, seed=2)]:
        CHECKS[name](data, subject)


@pytest.mark.parametrize(
    ("check", "decoder", "oracle"),
    [
        (
            "parse",
            lambda: faulty.limited(depth=1),
            "parse: accepts what must be refused: array nest",
        ),
        ("parse", lambda: faulty.limited(depth=-1), "parse: refuses what must be accepted"),
        (
            "parse",
            lambda: faulty.limited(array=1),
            "parse: accepts what must be refused: invalid m",
        ),
        ("parse", lambda: faulty.limited(array=-1), "parse: refuses what must be accepted"),
        ("parse", lambda: faulty.limited(bulk=1), "parse: accepts what must be refused: invalid b"),
        ("parse", lambda: faulty.limited(bulk=-1), "parse: refuses what must be accepted"),
        ("parse", faulty.Strict, "parse: refuses what must be accepted"),
        ("parse", faulty.Lenient, "parse: accepts what must be refused: invalid integer"),
        ("parse", faulty.Echoing, "parse: the error text repeats a line end of the input"),
        ("parse", faulty.Echoing, "parse: the error text repeats the input without bound"),
        (
            "chunks",
            faulty.Forgetting,
            "chunks: the sequence of frames depends on the chunks",
        ),
        ("roundtrip", faulty.Stripping, "roundtrip: a frame does not come back: bulk for bulk"),
        (
            "roundtrip",
            faulty.Unsigned,
            "roundtrip: a frame does not come back: integer for integer",
        ),
        ("roundtrip", faulty.EmptyForNull, "roundtrip: a frame does not come back: bulk for null"),
    ],
)
def test_each_faulty_parser_is_detected_by_its_check(
    check: str, decoder: Callable[[], IncrementalParser], oracle: str
) -> None:
    names = caught(CHECKS[check], planted(decoder), oracle)
    assert any(name.startswith(oracle) for name in names), names


@pytest.mark.parametrize(
    ("data", "kind"),
    [
        (b"*1\r\n$-1\r\n" * 2, "broken"),
        (b"*1\r\n:1\r\n" * 2, "broken"),
        (b"*1\r\n$0\r\n\r\n" * 2, "proper"),
    ],
)
def test_a_stream_of_non_commands_is_invalid_for_a_server(data: bytes, kind: str) -> None:
    """A client sends only arrays of bulk strings, but may receive any frame."""
    client = planted(faulty.Forgetting)
    with pytest.raises(Violation, match="splitting a valid stream"):
        chunks.check(data, client)
    with pytest.raises(Violation) as found:
        chunks.check(data, dataclasses.replace(client, features=Features(reads=COMMANDS)))
    assert found.value.oracle.endswith(f"of a {kind} stream")


def test_an_undocumented_error_propagates() -> None:
    """Any error other than the documented one is a crash, and is not wrapped."""
    with pytest.raises(ValueError, match="invalid literal"):
        parse.check(b":x\r\n", planted(faulty.Escaping))


@pytest.mark.parametrize("decoder", [faulty.Unsigned, faulty.EmptyForNull, faulty.Stripping])
def test_a_wrong_value_is_detected_by_comparison(decoder: Callable[[], IncrementalParser]) -> None:
    """A parser that silently returns a wrong value disagrees with hiredis."""
    pytest.importorskip("hiredis")
    oracle = "differential: reference against hiredis: another value"
    names = caught(baselines.check, planted(decoder), oracle)
    assert any(name.startswith(oracle) for name in names), names


@pytest.mark.integration
@pytest.mark.parametrize(
    ("decoder", "oracle"),
    [
        (faulty.Copying, "resources: bytes allocated not linear in the bytes received, frames"),
        (faulty.Rescanning, "resources: work not linear in the bytes received, as payload, in"),
        (
            faulty.Restarting,
            "resources: work not linear in the bytes received, frames repeated, in",
        ),
        (faulty.Reserving, "resources: peak memory not linear in the bytes received, as sent"),
    ],
)
def test_an_expensive_parser_is_detected_within_a_few_thousand_executions(
    decoder: Callable[[], IncrementalParser], oracle: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As in a worker, one execution in 64 is measured."""
    monkeypatch.setattr(resource, "every", 64)
    monkeypatch.setattr(resource, "_calls", 0)
    for name in ("_lines", "_peaks"):  # independent of CPU speed
        monkeypatch.setattr(resource, name, Account(name, credit_s=1e9))
    subject = dataclasses.replace(planted(decoder), limits=None, serves=False)
    pool = [data for data in SMALL if data[:1] in b"*$:+" and b"X" not in data]
    draw = random.Random(5)
    names: set[str] = set()
    for _ in range(4096):
        if any(name.startswith(oracle) for name in names):
            break
        data = draw.choice(pool)
        try:
            parse.check(grammar.mutate(data, 4096, draw) if draw.random() < 0.5 else data, subject)
        except Violation as violation:
            names.add(violation.oracle)
        except ValueError:
            continue  # the faulty parser does not validate numbers, which is irrelevant here
    assert any(name.startswith(oracle) for name in names), names


@pytest.mark.integration
@pytest.mark.parametrize(
    ("element", "size"),
    [
        (b":1\r\n", 16384),
        (b"*1\r\n*1\r\n:1\r\n", 65536),
        (b"_\r\n", 16384),
        (b"%1\r\n+\r\n+\r\n", 16384),
    ],
)
def test_the_reference_stays_far_below_the_bounds(element: bytes, size: int) -> None:
    """The most expensive elements use under half of each bound, both whole and in chunks."""
    subject = subjects.reference_resp3()
    for total, cut in ((size, False), (8192, True)):
        count = total // len(element)
        data = b"*%d\r\n%b" % (count, element * count)
        pieces = resource_bounds.pieces(data) if cut else (data,)
        use = resource.measure(functools.partial(run, subject, pieces), subject.modules)
        assert use.lines < resource_bounds.WORK.at(len(data)) / 2
        assert use.volume_bytes < resource_bounds.VOLUME.at(len(data)) / 2
        assert use.peak_bytes < resource_bounds.PEAK.at(len(data)) / 2


@pytest.mark.integration
def test_measuring_seeds_causes_no_false_positives(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every execution is measured, as in a replay."""
    monkeypatch.setattr(resource, "every", 1)
    for data in inputs(0)[::10]:
        parse.check(data, subjects.reference())


def test_a_known_defect_is_reported_only_for_the_subject() -> None:
    """The same defect is ignored in the implementation that the subject is compared with."""
    pytest.importorskip("hiredis")
    with pytest.raises(Violation, match="hiredis rejects a frame that reference-resp3"):
        baselines.check(b"!3\r\nERR\r\n", subjects.hiredis())
    baselines.check(b"!3\r\nERR\r\n", subjects.reference())


@pytest.mark.parametrize(
    "data",
    [
        b"%3\r\n+a\r\n:1\r\n+b\r\n:2\r\n+a\r\n:3\r\n",
        b"%3\r\n:0\r\n+x\r\n+b\r\n+y\r\n#f\r\n+z\r\n",
    ],
)
def test_a_value_stored_under_the_wrong_key_is_found(data: bytes) -> None:
    """hiredis mixes up values when a key is repeated. redis-py correctly keeps the last value."""
    pytest.importorskip("hiredis")
    pytest.importorskip("redis")
    with pytest.raises(Violation, match=r"different value .* for a map with duplicate keys"):
        baselines.check(data, subjects.hiredis())
    for clean in (subjects.redis_py_resp3(), subjects.reference()):
        baselines.check(data, clean)


@pytest.mark.integration
def test_every_known_deviation_is_triggered() -> None:
    """A deviation that no seed or mutation triggers would be obsolete."""
    for package in ("redis", "hiredis", "fakeredis"):
        pytest.importorskip(package)
    deviations.fired.clear()
    names = ("reference", "redis-py", "redis-py-resp3", "redis-py-async", "redis-py-hiredis")
    made = [subjects.BY_NAME[name]() for name in (*names, "hiredis", "fakeredis")]
    for data in inputs(1500, seed=4):
        for subject in made:
            # Findings in real subjects are irrelevant here.
            with contextlib.suppress(Exception):
                baselines.check(data, subject)
        if not deviations.silent():
            break
    assert deviations.silent() == ()


def test_chunkings_are_a_function_of_the_input() -> None:
    """A replay must split where the fuzzer did.

    Every split is inside the input, and no byte is lost.
    """
    for data in SMALL:
        if len(data) < 2:
            continue
        cuttings = list(chunks.cuttings(data))
        assert cuttings == list(chunks.cuttings(data))
        for _, cuts in cuttings:
            assert all(0 < cut < len(data) for cut in cuts)
            assert b"".join(chunks.split(data, cuts)) == data


@pytest.mark.integration
def test_checks_are_fast_enough() -> None:
    """A small input is faster than 2,000 iterations of an addition loop on the same machine."""
    subject = subjects.reference()
    data = b"*2\r\n$4\r\nECHO\r\n$2\r\nhi\r\n"

    def checked() -> None:
        for _ in range(500):
            parse.check(data, subject)

    def added() -> None:
        total = 0
        for number in range(500 * 2000):
            total += number

    def used_s(action: Callable[[], None]) -> float:
        start = time.thread_time()
        action()
        return time.thread_time() - start

    assert min(used_s(checked) / used_s(added) for _ in range(6)) < 1
