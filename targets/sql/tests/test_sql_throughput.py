"""The suite `throughput` accuses slow and quadratic normalizers, and no others."""

import functools
import re
import sys

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.sql.checks import throughput
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests.own_code import jobs
from fuzzfarm.targets.toolkit import scenario
from fuzzfarm.targets.toolkit.oracles import Violation

LITERAL = re.compile(r"'[^']*'|\b\d+(?:\.\d+)?")
PROGRAM = """
import os, re, sys
LITERAL = re.compile(r"'[^']*'|\\b\\d+")
requests, replies = open(os.environ["FUZZFARM_REQUESTS"]), open(os.environ["FUZZFARM_REPLIES"], "w")
print("fuzzfarm 2 python normalize", file=replies, flush=True)
for line in requests:
    sql = bytes.fromhex(line.split()[2][1:]).decode()
    while sys.argv[1] == "slow" and (found := LITERAL.search(sql)):
        sum(range(20_000))
        sql = sql[: found.start()] + "?" + sql[found.end() :]
    print("ok s" + LITERAL.sub("?", sql).encode().hex(), file=replies, flush=True)
"""


def linear(sql):
    return LITERAL.sub("?", sql)


@functools.cache
def cached(sql):
    return linear(sql)


async def asynchronous(sql):
    return linear(sql)


def picky(sql):
    if len(sql) > 10_000 or "JOIN" in sql:
        raise ValueError("not supported")
    return linear(sql)


def quadratic(sql):
    while found := LITERAL.search(sql):
        sql = f"{sql[: found.start()]}?{sql[found.end() :]}"
    return sql


def broken(sql):
    return linear(sql) if "'option_12'" not in sql else sql[len(sql)]


@pytest.mark.integration
@pytest.mark.parametrize(
    "code",
    [
        linear,
        asynchronous,
        *(pytest.param(code, marks=pytest.mark.nightly) for code in (cached, picky)),
    ],
)
def test_a_correct_normalizer_passes(code):
    _, subject = jobs("sql", code, "min-rate=500")
    assert "statements per CPU second, over 1,000" in throughput.check(b"rate 0.01", subject)
    assert "times as long in 16 times the text" in throughput.check(b"growth", subject)


def test_the_rate_fails_only_below_the_setting():
    assert "set min-rate" in throughput.check(b"rate 0.01", jobs("sql", linear)[1])
    with pytest.raises(Violation, match=r"too slow: .* min-rate is 90,000,000"):
        throughput.check(b"rate 0.01", jobs("sql", linear, "min-rate=90000000")[1])


def test_a_crash_while_timing_is_no_rejection():
    with pytest.raises(IndexError):
        throughput.check(b"rate 0.01", jobs("sql", broken)[1])


@pytest.mark.parametrize("value", ["-1", "fast"])
def test_a_wrong_rate_is_rejected(value):
    with pytest.raises(FarmError, match="min-rate"):
        select([f"sql@{__name__}:linear?min-rate={value}"], discover(names=["sql"]))


@pytest.mark.nightly
def test_each_kind_of_quadratic_statement_is_a_crash():
    with scenario.collecting(b"growth") as found:
        throughput.check(b"growth", jobs("sql", quadratic)[1])
    kinds = [error.oracle.partition(" with ")[2] for error in found.values()]
    assert kinds == ["a long list", "many rows", "many conditions"]


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(("speed", "code"), [("fast", 0), ("slow", 1)])
def test_a_program_is_timed_without_the_pipe(tmp_path, speed, code):
    (tmp_path / "digest.py").write_text(PROGRAM)
    (tmp_path / "pyproject.toml").write_text(
        f'[tool.fuzzfarm.subjects.sql]\ncommand = ["{sys.executable}", "digest.py", "{speed}"]\n'
        "min-rate = 30000\n"
    )
    (tmp_path / "input").write_text("rate 0.01")

    done = Farm(tmp_path / "home", tmp_path).fuzz("replay", "sql:throughput", "input")

    assert done.code == code, done.stdout + done.stderr
    assert ("too slow" in done.stdout) == bool(code)
