"""The gate spends its executions near the changed lines, and stays deterministic."""

import collections

import pytest

from fuzzfarm.harness.revisions.diff.tests.projects import edit, repository

pytestmark = pytest.mark.integration

LIBRARY = "def parse(data):\n    kind = data[0] % 24 if len(data) > 15 else 0\n" + "".join(
    f"    if kind == {at}:\n        return part{at}(data)\n" for at in range(24)
)
LIBRARY += "".join(f"def part{at}(data):\n    return {at}\n" for at in range(24))
NOTING = """
import os, lib

def note(data):
    with open("calls", "a") as file:
        print(lib.parse(data), file=file)
"""
WAYS = {
    "fuzz_lib.py": f"import atheris\n{NOTING}\natheris.Setup([], note)\natheris.Fuzz()\n",
    "test_lib.py": f"from hypothesis import given, strategies as st\n{NOTING}\n"
    "@given(st.lists(st.integers(0, 255), min_size=16))\ndef test_parse(data):\n    note(data)\n",
}


def calls(farm, *options):
    log = farm.project.parent / "calls"
    log.write_text("")
    done = farm.fuzz("gate", *options, "--base", "HEAD", "--jobs", "1", "--no-sandbox")
    assert done.code == 0, done.stdout + done.stderr
    return log.read_text().split()


@pytest.mark.parametrize(
    ("name", "executions"),
    [("fuzz_lib.py", "6000"), pytest.param("test_lib.py", "30000", marks=pytest.mark.nightly)],
)
def test_a_changed_function_gets_more_executions(tmp_path, name, executions):
    code = WAYS[name].replace('"calls"', repr(str(tmp_path / "calls")))
    farm = repository(tmp_path, {"lib.py": LIBRARY, name: code, "pyproject.toml": ""})
    edit(farm, "lib.py", {"    return 17\n": "    return 16 + 1\n"})
    made = calls(farm, name, "--executions", executions)
    counts = collections.Counter(made)
    assert counts["17"] > 2 * max(counts[str(at)] for at in (15, 16, 18, 19))
    assert calls(farm, name, "--executions", executions) == made
