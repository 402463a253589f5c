"""The search in real runs: values of a provider, comparisons, sample files and repeatability."""

import json
import random
import textwrap
import zlib

import pytest

from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration

pytest.importorskip("atheris")
HARNESS = """
import sys, atheris, shop

def feed(data):
    provider = atheris.FuzzedDataProvider(data)
    {}

atheris.Setup(sys.argv, feed)
atheris.Fuzz()
"""
SIZED = "provider.Consume{}(provider.ConsumeIntInRange(0, provider.remaining_bytes()))"


def project(folder, code, call, files=()):
    farm = Farm(folder / "home", folder / "project")
    contents = {
        "pyproject.toml": b"",
        "shop.py": textwrap.dedent(code).encode(),
        "fuzz_shop.py": HARNESS.format(call).encode(),
        **dict(files),
    }
    for name, content in contents.items():
        (farm.project / name).parent.mkdir(parents=True, exist_ok=True)
        (farm.project / name).write_bytes(content)
    return farm


def run(farm, executions, *options, what="fuzz_shop.py"):
    """Run one job, and return its last event."""
    arguments = ("--jobs", "1", "--seed", "1", "--executions", str(executions), "--json")
    done = farm.fuzz("run", what, *arguments, *options)
    assert done.code in (0, 1), done.stderr
    (finished,) = (it for it in map(json.loads, done.stdout.splitlines()) if "strategies" in it)
    return finished


def titles(farm):
    return " ".join(crash["title"] for crash in farm.crashes.values())


def test_comparisons_are_solved_in_each_value_of_a_provider(tmp_path):
    code = """
    def order(user, amount, note):
        if user == "zo\\xeb".upper() * 2 and amount == 31337 * 3 and note.startswith("ab" * 4):
            raise OverflowError
    """
    text = SIZED.format("Unicode")
    farm = project(
        tmp_path, code, f"shop.order({text}, provider.ConsumeIntInRange(7, 99999), {text})"
    )
    finished = run(farm, 15_000)
    assert "OverflowError" in titles(farm)
    assert sum(it["crashes"] for it in finished["strategies"]) == 1
    assert all(it["effort_s"] >= 0 < it["executions"] for it in finished["strategies"])


@pytest.mark.core
def test_a_large_binary_sample_arrives_whole_behind_other_values(tmp_path):
    code = """
    import zlib

    def load(is_strict, content):
        try:
            text = zlib.decompress(content)
        except zlib.error:
            return
        if len(text) > 20_000:
            raise OverflowError
    """
    sample = zlib.compress(random.Random(1).randbytes(30_000))
    call = f"shop.load(provider.ConsumeBool(), {SIZED.format('Bytes')})"
    farm = project(tmp_path, code, call, {"tests/data/picture.bin": sample})
    run(farm, 3000)
    assert "OverflowError" in titles(farm)


@pytest.mark.core
def test_a_pattern_of_the_code_is_matched_in_a_function_with_options(tmp_path):
    code = """
    import re

    SERIAL = re.compile(r"[A-F]{3}-\\d{4}/(north|south)")

    def register(text: str, is_spare: bool = False):
        return 1 // (not (SERIAL.fullmatch(text) and is_spare))
    """
    farm = project(tmp_path, code, "pass")
    run(farm, 3000, what="shop:register")
    assert "ZeroDivisionError" in titles(farm)


PARSER = """
import json

def load(text: str):
    try:
        value = json.JSONDecoder().decode(text) if text[:1] != "#" else int(text[1:] or 0)
        return json.dumps(value, sort_keys=True)  # the farm's own messages use this module too
    except (ValueError, RecursionError):
        return None
"""


@pytest.mark.parametrize(
    ("what", "executions"),
    [
        ("fuzz_shop.py", 6000),
        ("shop:load", 4000),
        ("resp:parse@reference", 3000),
        pytest.param("fuzz_shop.py", 100_000, marks=pytest.mark.nightly),
        pytest.param("sql:total@reference", 3000, marks=pytest.mark.nightly),
    ],
)
def test_the_same_seed_and_executions_give_the_same_run(tmp_path, what, executions):
    results = []
    for name in ("one", "two"):
        farm = project(tmp_path / name, PARSER, "shop.load(provider.ConsumeUnicode(500))")
        finished = run(farm, executions, what=what)
        corpus = sorted(it.name for it in farm.home.glob("corpus/*/*/*") if len(it.name) == 64)
        searched = finished["executions"] - finished["examples"]
        results.append((searched, finished["strategies"], corpus))
    assert results[0] == results[1]
    assert executions <= results[0][0] < executions + 10  # large seeds run in addition
    assert results[0][2]


@pytest.mark.nightly
def test_value_profile_leads_through_a_comparison_of_a_computed_value(tmp_path):
    code = """
    def check(data):
        if int.from_bytes(data[:4].ljust(4), "big") ^ 0x5A3C96E1 == 0x12345678 + len(data[:0]):
            raise OverflowError
    """
    farm = project(tmp_path, code, "shop.check(data)")
    farm.hunt(
        "run",
        "fuzz_shop.py",
        "--jobs",
        "1",
        "--executions",
        "5000000",
        "-use_value_profile=1",
        "-max_len=4",  # so that every mutation changes the value
        until=lambda: "OverflowError" in titles(farm),
    )
    assert "OverflowError" in titles(farm)


def test_flags_turn_off_comparisons_and_bytes_beyond_ascii(tmp_path):
    code = "def check(data):\n    assert data.isascii()\n    return data == b'word'\n"
    for flags in ((), ("-use_cmp=0", "-only_ascii=1")):
        farm = project(tmp_path / str(len(flags)), code, "shop.check(data)")
        names = {it["name"] for it in run(farm, 1000, *flags)["strategies"]}
        assert ("operands" in names) == ("AssertionError" in titles(farm)) == (not flags)


def test_a_variable_turns_off_strategies(tmp_path):
    farm = project(tmp_path, "def check(data):\n    return data == b'word'\n", "shop.check(data)")
    farm.variables["FUZZ_WITHOUT"] = "operands,growth"
    names = {strategy["name"] for strategy in run(farm, 1000)["strategies"]}
    assert names
    assert names.isdisjoint({"operands", "growth"})
