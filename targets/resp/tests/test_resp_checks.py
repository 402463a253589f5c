"""The checks pass on the reference, and find each of its injected bugs and each kind of cost."""

import functools
import pathlib
import random

import pytest

from fuzzfarm.targets.resp import TARGET
from fuzzfarm.targets.resp.checks import chunks, parse, resource_bounds, roundtrip
from fuzzfarm.targets.resp.inputs import examples, grammar
from fuzzfarm.targets.resp.interface import run
from fuzzfarm.targets.resp.reference import parser
from fuzzfarm.targets.resp.tests import faulty_resp as faulty
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import faults, notes, resource
from fuzzfarm.targets.toolkit.oracles import Violation

CHECKS = {"parse": parse.check, "chunks": chunks.check, "roundtrip": roundtrip.check}
SEEDS = [
    path.read_bytes()
    for path in sorted((pathlib.Path(__file__).parents[3] / "corpus/resp/seeds").iterdir())
]
SMALL = [data for data in SEEDS if len(data) < 2000]
SHOWN = {
    "claimed-capacity": (parse.check, b"*1000000\r\n"),
    "deeper": (parse.check, b"*1\r\n" * 33 + b"+OK\r\n"),
    "recopy": (parse.check, b"*2\r\n+\r\n+\r\n"),
    "torn-line-end": (chunks.check, b"$3\r\nabc\r\n"),
    "one-more": (parse.check, b"*1048577\r\n"),
    "wide-integers": (parse.check, b":9223372036854775808\r\n"),
    "strict-text": (parse.check, b"+\xff\r\n"),
    "late-frame": (chunks.check, b"+\r\n"),
    "lost-sign": (parse.check, b":-5\r\n"),
}
"""For each injected bug, a check and an input that show it."""


@pytest.fixture(autouse=True)
def _measure_nothing(monkeypatch):
    monkeypatch.setattr(resource, "every", resource.NEVER)


def reference():
    return own_code.shipped("resp", "reference")


@pytest.mark.integration
@pytest.mark.parametrize("name", CHECKS)
def test_the_reference_passes_on_seeds_examples_and_mutations(name):
    subject = reference()
    rng = random.Random(2)
    mutations = (grammar.mutate(rng.choice(SMALL), 1000, rng) for _ in range(200))
    for data in (*SEEDS, *examples.examples(name), *mutations):
        CHECKS[name](data, subject)


def test_every_injected_bug_has_a_test_input():
    assert SHOWN.keys() == TARGET.faults.keys()


@pytest.mark.integration
@pytest.mark.parametrize("name", SHOWN)
def test_an_input_fails_only_with_its_injected_bug(name, monkeypatch):
    monkeypatch.setattr(resource, "every", 1)
    check, data = SHOWN[name]
    check(data, reference())
    with faults.planted(name), pytest.raises((Violation, UnicodeDecodeError)):
        check(data, reference())


@pytest.mark.integration
@pytest.mark.parametrize(
    ("decoder", "key"),
    [
        (faulty.Rescanning, "resources: work not linear in the bytes received, as payload, in"),
        (faulty.Restarting, "resources: work not linear in the bytes received, frames repeated"),
    ],
)
def test_a_small_input_reveals_a_parser_that_starts_over(decoder, key, monkeypatch):
    monkeypatch.setattr(resource, "every", 1)
    adapts = [parser.__name__, parser.ProtocolError.__module__]
    _, subject = own_code.jobs("resp", decoder, "linear", adapts)
    with pytest.raises(Violation) as caught:
        parse.check(b"+a\r\n" if decoder is faulty.Restarting else b"abc", subject)
    assert caught.value.oracle.startswith(key)


@pytest.mark.integration
@pytest.mark.parametrize("element", [b":1\r\n", b"*1\r\n*1\r\n:1\r\n", b"%1\r\n+\r\n+\r\n"])
def test_the_reference_stays_far_below_the_bounds(element):
    """The most expensive elements use under half of each bound, both whole and in chunks."""
    subject = reference()
    count = 8192 // len(element)
    data = b"*%d\r\n%b" % (count, element * count)
    for pieces in ((data,), resource_bounds.pieces(data)):
        use = resource.measure(functools.partial(run, subject, pieces), subject.modules)
        assert use.lines < resource_bounds.WORK.at(len(data)) / 2
        assert use.volume_bytes < resource_bounds.VOLUME.at(len(data)) / 2
        assert use.peak_bytes < resource_bounds.PEAK.at(len(data)) / 2


def test_chunkings_are_a_function_of_the_input():
    """A replay must split where the fuzzer did, and lose no byte."""
    for data in SMALL:
        if len(data) < 2:
            continue
        cuttings = list(chunks.cuttings(data))
        assert cuttings == list(chunks.cuttings(data))
        for _, cuts in cuttings:
            assert all(0 < cut < len(data) for cut in cuts)
            assert b"".join(chunks.split(data, cuts)) == data


def test_a_failure_of_roundtrip_notes_the_generated_stream():
    noted = []
    with faults.planted("lost-sign"):
        subject = reference()
        notes.record_with(noted.append)
        try:
            with pytest.raises(Violation, match="an integer"):
                roundtrip.check(b"\x04\x7f", subject)
        finally:
            notes.record_with(None)
    assert noted == [rf"sent to {subject.name}: b':-1\r\n'"]
