"""A sample that ends its process is a crash, and an error of fuzzfarm's own is reported as that."""

import pytest

from fuzzfarm.harness.tests.farm import Farm

pytestmark = pytest.mark.integration
SHORT = ("--executions", "5", "--jobs", "1")
STORE = """import asyncio, ctypes, os, threading


class Store:
    def __init__(self):
        self.values = {{}}

    def set(self, key, value):
        self.values[key] = value

    def get(self, key):
        return self.values.get(key)

    def delete(self, key):
        {statement}
        self.values.pop(key, None)
"""
NORMALIZER = """import ctypes, re, threading


def normalize(sql):
    {statement}
    return re.sub("'[^']*'|[0-9]+", "?", sql)
"""


def project(tmp_path, source, statement, **variables):
    (tmp_path / "edge.py").write_text(source.format(statement=statement))
    return Farm(tmp_path / "home", tmp_path, variables=variables)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("statement", "title"),
    [
        pytest.param("ctypes.string_at(0)", "SIGSEGV in edge.delete", id="segfault"),
        pytest.param("os._exit(3)", "exit 3", id="exit"),
    ],
)
def test_a_method_that_ends_the_process_is_a_crash_with_its_call(tmp_path, statement, title):
    farm = project(tmp_path, STORE, statement)
    done = farm.fuzz("run", "kv:machine@edge:Store", *SHORT)
    assert (done.code, title in done.stdout) == (1, True), done.stdout + done.stderr
    assert ".delete(" in done.stdout
    (crash,) = farm.crashes
    assert farm.crashes[crash]["kind"] == "death"
    assert farm.fuzz("replay", crash).code == 1
    assert farm.fuzz("run", "kv:machine@edge:Store", *SHORT).code == 3
    project(tmp_path, STORE, "pass")
    assert "fixed" in farm.triage("verify", crash, "--times", "1", "--executions", "5").stdout


def test_a_cancellation_that_escapes_from_a_sample_is_a_crash(tmp_path):
    farm = project(tmp_path, STORE, "raise asyncio.CancelledError")
    done = farm.fuzz("run", "kv:machine@edge:Store", *SHORT)
    assert (done.code, "CancelledError" in done.stdout) == (1, True), done.stdout + done.stderr


@pytest.mark.nightly
def test_a_death_in_the_very_first_call_is_a_crash_only_after_an_earlier_run(tmp_path):
    selection = "sql:total@edge:normalize"
    farm = project(tmp_path, NORMALIZER, "ctypes.string_at(0)")
    done = farm.fuzz("run", selection, *SHORT)
    assert (done.code, farm.crashes) == (2, {})
    assert "b = 1')\n  it ends the process with SIGSEGV" in done.stdout
    assert project(tmp_path, NORMALIZER, "pass").fuzz("run", selection, *SHORT).code == 0
    done = project(tmp_path, NORMALIZER, "ctypes.string_at(0)").fuzz("run", selection, *SHORT)
    assert (done.code, ">>> normalize(" in done.stdout) == (1, True), done.stdout


@pytest.mark.nightly
def test_a_sample_that_now_waits_for_ever_is_a_hang(tmp_path):
    selection = "sql:total@edge:normalize"
    assert project(tmp_path, NORMALIZER, "pass").fuzz("run", selection, *SHORT).code == 0
    waiting = "threading.Event().wait(None if 'INSERT' in sql else 0)"
    farm = project(tmp_path, NORMALIZER, waiting, FUZZ_DEADLINE_FACTOR="1")
    done = farm.fuzz("run", selection, *SHORT)
    assert done.code == 1, done.stdout + done.stderr
    assert [crash["kind"] for crash in farm.crashes.values()] == ["hang"]


def with_own_bug(tmp_path, module, name, value):
    """Return a farm whose subject damages a part of fuzzfarm, as a bug of ours would."""
    damage = f"import {module}\n{module}.{name} = {value}\n"
    return project(tmp_path, damage + NORMALIZER, "return sql + ' '")


@pytest.mark.nightly
def test_a_bug_in_our_explainer_is_reported_as_ours_and_loses_no_crash(tmp_path):
    farm = with_own_bug(tmp_path, "fuzzfarm.targets.sql.explaining.normalizer", "leaks", "None")
    done = farm.fuzz("run", "sql:literals@edge:normalize", *SHORT)
    assert done.code == 1
    assert farm.crashes
    assert "this is a bug in fuzzfarm" in done.stdout


def test_a_bug_in_our_adapter_is_not_blamed_on_the_user(tmp_path):
    farm = with_own_bug(tmp_path, "fuzzfarm.targets.sql.subjects.code", "Trait", "None")
    done = farm.fuzz("run", "sql:total@edge:normalize", *SHORT)
    assert (done.code, farm.crashes) == (70, {}), done.stdout + done.stderr
    assert "this is a bug in fuzzfarm" in done.stdout
