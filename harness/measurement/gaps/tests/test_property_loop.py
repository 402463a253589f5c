"""The skill's commands for properties run on a project, and show what the skill describes."""

import json
import shlex
import sys

import pytest

from fuzzfarm.harness.commands.suggest import BRIEF_LIMIT
from fuzzfarm.harness.measurement.blockers import results
from fuzzfarm.harness.measurement.blockers.results import Rejection, SuiteTest, Weakness
from fuzzfarm.harness.measurement.gaps import brief_text
from fuzzfarm.harness.measurement.gaps.brief_records import Brief, Covered, HeldLaw, PropertyNeed
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.tests.skill_reader import Agent

PRICES = '''
def _rounded(cents):
    return cents - cents % 5

def total(cents: int, coupon: str = "", adjust=None):
    """Return the price, which is never negative."""
    if cents < 0:
        raise ValueError("negative")
    if (
        coupon
        == "HALF"
    ):
        cents //= 2
    if callable(adjust):
        cents = adjust(cents)
    if coupon == "X":
        cents = 0
    if cents > 10 ** 99:
        raise OverflowError("large")
    return _rounded(cents) - (cents == 3)
'''
CODES = """
def encode(text: str):
    return text.encode().hex()

def decode(code: str):
    return bytes.fromhex(code).decode()

def later():
    raise NotImplementedError
"""
ORDINARY = """
import pytest
from shop import decode, encode, total

def test_total():
    assert total(20, coupon="HALF") == 10
    with pytest.raises(ValueError):
        total(-1)

def test_callback():
    assert total(5, adjust=lambda cents: 2 * cents) == 10

@pytest.mark.parametrize("text", ["a", "bc", "def", "g h"])
def test_codes(text):
    assert decode(encode(text)) == text
"""
PROPERTIES = '''
from hypothesis import given, strategies as st
from shop import total

@given(st.integers(0, 9))
def test_sign(cents):
    """The price is never negative (docstring of total)."""
    assert total(cents) >= 0

@given(st.integers(-1, 2))
def test_bound(cents):
    assert total(cents) <= cents
'''


@pytest.fixture
def agent(tmp_path):
    files = {
        "pyproject.toml": '[project]\nname = "shop"\nversion = "1"\n',
        "README.md": "Call `total`.\n",
        "shop/__init__.py": "from .prices import total\nfrom .codes import decode, encode\n",
        "shop/prices.py": PRICES,
        "shop/codes.py": CODES,
        "tests/__init__.py": "",
        "tests/test_shop.py": ORDINARY,
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    agent = Agent(tmp_path, "Write properties", "Judge a finding", "Hand over", "Review a change")
    agent.names["PACKAGE"] = "shop"
    (tmp_path / "pyproject.toml").write_text(files["pyproject.toml"] + agent.settings)
    agent.shell("git init -qb main && git add -A")
    agent.shell("git -c user.name=test -c user.email=test@example.com commit -qm start")
    return agent


def check_gaps(agent, text):
    assert "They take 5 of the 8 branches that the ordinary tests take (62%)." in text
    assert "recorded call: total(20, coupon='HALF')" in text
    (saved,) = map(results.read, results.stored(open_home(agent.project / ".fuzz")))
    inputs = {
        branch.line: (missed.origin, missed.input.split("\n")[-1])
        for missed in saved.suite.missed
        for branch in missed.branches
    }
    assert inputs[9] == ("recorded call", "total(20, coupon='HALF')")
    assert inputs[14] == ("test", "tests/test_shop.py::test_callback")
    assert inputs[16][0] == "package run"
    assert "'X'" in inputs[16][1]
    negative, large = saved.suite.rejections
    assert (negative.input, large.line) == ("from shop import total\ntotal(-1)", 19)
    page, _ = agent.farm.start("build", "--format", "html", room="reports").communicate()
    assert "test_callback" in page
    assert "OverflowError" in page


@pytest.mark.nightly
def test_the_skills_commands_for_properties_work(agent):
    brief = agent.run_next()
    assert brief.index("- shop.total(cents, coupon='', adjust=None)") < brief.index("shop.encode")
    for words in ("never negative", ">>> total(20", "decode undoes encode"):
        assert words in brief
    assert "later" not in brief

    (agent.project / "tests/test_properties.py").write_text(PROPERTIES)
    agent.run_next(code=1)
    coverage = agent.commands.pop(0)
    findings = json.loads(agent.run_next())["findings"]
    assert set().union(*findings) >= {"test", "promise", "arguments", "observed", "suspect"}
    crashes = {finding["test"].partition("::")[2]: finding["id"] for finding in findings}
    assert "cents=3" in agent.run_next(crash=crashes["test_sign"])
    agent.edit("tests/test_properties.py", "(-1, 2)", "(0, 2)")
    agent.run_next(crash=crashes["test_bound"])
    agent.run("fuzz run tests/test_properties.py::test_bound --executions 300")

    agent.farm.fuzz("run", "shop", "--executions", "3000", "--jobs", "1", "--seed", "1")
    check_gaps(agent, agent.run(coverage))

    agent.run_next(crash=crashes["test_sign"])
    agent.run_next(crash=crashes["test_sign"])
    plain = f"PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 {shlex.quote(sys.executable)} -m pytest"
    agent.shell(f"{plain} reproduce-{crashes['test_sign']}.py", code=1)
    agent.shell(f"{plain} tests")

    agent.edit("shop/prices.py", "cents % 5", "cents % 4")
    assert "_rounded" in agent.run_next()
    brief = agent.run_next()
    assert "test_sign, test_bound" in brief
    assert "never varied: coupon='', adjust=None" in brief
    assert "encode" not in brief
    assert not agent.commands


@pytest.mark.integration
@pytest.mark.core
def test_a_brief_can_be_narrowed_to_a_module(agent):
    done = agent.farm.fuzz("suggest", "shop.codes", "--properties", "--json", "--limit", "1")
    brief = json.loads(done.stdout)
    (first,) = brief["callables"]
    assert {first["name"], *brief["other_callables"]} == {"shop.decode", "shop.encode"}
    assert first["samples"][0].startswith("from shop import")
    assert "inverse" in {law["kind"] for law in brief["laws"]}
    for arguments, advice in (
        ("shop.absent --properties", "name another module"),
        ("--properties --base absent", "name a branch"),
        ("--base main", "add --properties"),
    ):
        done = agent.farm.fuzz("suggest", *arguments.split())
        assert (done.code, advice in done.line) == (2, True)


def test_the_brief_of_a_huge_package_has_fewer_than_200_lines():
    names = tuple(f"module{number}.name\n" for number in range(900))
    need = PropertyNeed("f", "a\n", "promise\n", "f.py", 1, True, 1, names, ("i\nx\ny", "i\nz"))
    tests = tuple(SuiteTest(f"t::{name}", 0, 0, 0, True, Weakness.NONE, "") for name in names)
    brief = Brief(
        "huge",
        None,
        Covered(tests, names, 900, 1, 2),
        (need,) * BRIEF_LIMIT,
        names,
        laws=(HeldLaw("inverse", "f", "g undoes f", "held"),) * 900,
        rejections=(Rejection("f.py", "f.py", 1, "f", "raise\n", None, ""),) * 900,
        notes=names,
    )
    assert 150 < "\n".join(brief_text.lines(brief)).count("\n") < 199
