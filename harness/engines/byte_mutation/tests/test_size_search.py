"""Bugs that need an exact size, a wrong length or a very large input are found."""

import collections
import contextlib
import pathlib
import random
import shutil

import pytest

from fuzzfarm.harness.engines.byte_mutation.growth import candidate
from fuzzfarm.harness.engines.byte_mutation.tests.subjects import Trial
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.tests.misses import parsers
from fuzzfarm.harness.workers.instrumentation import code_patterns
from fuzzfarm.targets.toolkit import cpu_time, drawing, growth, large_growth, resource, sizes
from fuzzfarm.targets.toolkit.large_growth import NUMBER, Large
from fuzzfarm.targets.toolkit.oracles import Violation

HARNESS = """
import sys, atheris, parsers

def feed(data):
    try:
        parsers.{}(data)
    except ValueError:
        pass

atheris.Setup(sys.argv, feed)
atheris.Fuzz()
"""


@pytest.mark.parametrize("name", ["frame", "lines", "netstring"])
def test_the_size_search_alone_finds(name, monkeypatch):
    monkeypatch.setattr(sizes, "_constants", [])
    source = pathlib.Path(parsers.__file__).read_text()
    sizes.add_constants(code_patterns.integers(compile(source, "parsers", "exec")))

    def subject(data, reach):
        reach("begin")
        with contextlib.suppress(ValueError):
            getattr(parsers, name)(data)

    trial = Trial(subject, [parsers.SEEDS[name]])
    trial.run(60_000, ["sizes"], parsers.BugError, resized_bytes=sizes.ROOM_BYTES)
    assert parsers.BugError in trial.failures
    assert max(map(len, trial.executed)) <= sizes.ROOM_BYTES


def measure(monkeypatch, seconds):
    """Measure a subject with a simulated clock, and return the sizes that it got."""
    seen = []
    monkeypatch.setattr(resource, "deterministic", False)
    monkeypatch.setattr(resource, "every", 64)
    monkeypatch.setattr(growth, "_reported", collections.Counter())
    monkeypatch.setattr(cpu_time, "hottest", lambda *_: "")

    def timed(_run, data, cap_s=cpu_time.CAP_S):
        seen.append(len(data))
        return min(seconds(len(data), len(seen)), cap_s)

    monkeypatch.setattr(cpu_time, "timed", timed)
    large_growth.require_linear("simulated", len, Large(b"", b"a"))
    return seen


def test_a_small_quadratic_term_is_followed_until_it_dominates(monkeypatch):
    with pytest.raises(Violation, match="faster than the input"):
        measure(monkeypatch, lambda size, _: size * 5e-7 * (1 + size / 150_000))


@pytest.mark.parametrize(
    "seconds",
    [
        lambda size, _: size * size.bit_length() * 1e-7,
        lambda size, _: size * (1e-8 if size < 1 << 20 else 1e-6),
        lambda size, _: size * 1e-7 if size < 8192 else 0.6,
        lambda size, call: size * 1e-8 * 1.3**call,
        lambda size, call: size * 1e-8 + (call == 20),
    ],
    ids=["n log n", "one jump", "a small step", "slower with each call", "one pause"],
)
def test_no_false_alarm(monkeypatch, seconds):
    assert len(measure(monkeypatch, seconds)) > 10


def test_exponential_time_is_reported_for_a_short_input(monkeypatch):
    with pytest.raises(Violation, match="32 bytes take"):
        measure(monkeypatch, lambda size, _: 2**size * 1e-8)


def test_a_measurement_keeps_to_its_limit_and_says_that_it_has_no_verdict(monkeypatch):
    def seconds(size, _):
        return size * size * 1e-10

    with large_growth.limited(limit := large_growth.Limit(0.12)):
        seen = measure(monkeypatch, seconds)
    assert limit.is_reached
    assert sum(seconds(size, 0) for size in seen) <= 0.12


def test_linear_time_is_not_followed_far(monkeypatch):
    assert max(measure(monkeypatch, lambda size, _: size * 1e-6)) <= 1 << 14


def test_a_pattern_survives_storing_and_can_have_distinct_names():
    draw = drawing.from_random(random.Random(1))
    ways = [candidate(draw, b"red,green,[blue]") for _ in range(200)]
    assert all(large_growth.requested(large_growth.stored(way)) == way for way in ways)
    names = Large(b"", b"k" + NUMBER + b",").at(7000).split(b",")
    assert len(set(names)) == len(names) > 900
    assert any(NUMBER in way.left for way in ways)


def run_harness(tmp_path, name, *options, until=""):
    pytest.importorskip("atheris")
    farm = Farm(tmp_path / "home", tmp_path / "project")
    (farm.project / "corpus").mkdir(parents=True)
    (farm.project / "pyproject.toml").write_text("")
    (farm.project / "corpus" / "seed").write_bytes(parsers.SEEDS[name])
    (farm.project / "fuzz_x.py").write_text(HARNESS.format(name))
    shutil.copy(parsers.__file__, farm.project)
    arguments = ("run", "fuzz_x.py", "--jobs", "1", "--seed", "1", *options)
    if until:
        farm.hunt(
            *arguments, until=lambda: any(until in it["title"] for it in farm.crashes.values())
        )
    else:
        farm.fuzz(*arguments)
    return " ".join(event["title"] for event in farm.said("CrashTold"))


@pytest.mark.integration
def test_a_harness_gets_sizes_beyond_the_default_of_libfuzzer(tmp_path):
    assert "netstring" in run_harness(tmp_path, "netstring", "--minutes", "10", until="netstring")


@pytest.mark.integration
def test_the_size_limit_of_a_harness_holds(tmp_path):
    assert not run_harness(tmp_path, "netstring", "-max_len=5000", "--executions", "15000")


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["slicing", "joining", "queueing"])
def test_quadratic_time_in_a_harness_is_reported(tmp_path, name):
    title = f"faster than the input, in parsers.{name}"
    assert title in run_harness(tmp_path, name, "--minutes", "10", until=title)


@pytest.mark.nightly
def test_the_time_of_sorting_is_not_reported(tmp_path):
    assert not run_harness(tmp_path, "sorting", "--executions", "300000")


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["behind", "raising", "dying"])
def test_a_bug_next_to_a_known_one_is_found(tmp_path, name):
    assert "BugError" in run_harness(tmp_path, name, "--minutes", "10", until="BugError")
