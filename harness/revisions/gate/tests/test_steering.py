"""The gate spends its executions near the changed lines, and stays deterministic."""

import collections
import pathlib
import tempfile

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
    with open(os.environ["CALLS"], "a") as file:
        print(lib.parse(data), file=file)
"""
WAYS = {
    "fuzz_lib.py": f"import atheris\n{NOTING}\natheris.Setup([], note)\natheris.Fuzz()\n",
    "test_lib.py": f"from hypothesis import given, strategies as st\n{NOTING}\n"
    "@given(st.lists(st.integers(0, 255), min_size=16))\ndef test_parse(data):\n    note(data)\n",
}
READER = """
import os, pathlib, tempfile

FOLDER = os.path.dirname(__file__)

def parse(text: str) -> int:
    with open(os.environ["CALLS"], "a") as log:
        print(ascii(text), file=log)
    tempfile.NamedTemporaryFile().close()
    if text in pathlib.Path(FOLDER, "words.txt").read_text().split():
        return 1
    return 2 if text.isdigit() else 3
"""
PROJECT_WITH_FILES = {
    "pyproject.toml": "[project]\nname = 'lib'\nversion = '1'\n",
    "lib/__init__.py": READER,
    "lib/words.txt": "alpha beta",
    "test_lib.py": "import lib\nfrom hypothesis import given, strategies as st\n"
    "@given(st.text())\ndef test_parse(text):\n    lib.parse(text)\n",
    ".gitignore": "calls\n",
}


def calls(farm, *options):
    log = farm.project / "calls"
    log.write_text("")
    farm.variables["CALLS"] = str(log)  # a path in the code would be a word for the search
    done = farm.fuzz("gate", *options, "--base", "HEAD", "--jobs", "1", "--no-sandbox")
    assert done.code == 0, done.stdout + done.stderr
    return log.read_text().splitlines()


@pytest.mark.parametrize(
    ("name", "executions"),
    [("fuzz_lib.py", "6000"), pytest.param("test_lib.py", "30000", marks=pytest.mark.nightly)],
)
def test_a_changed_function_gets_more_executions(tmp_path, name, executions):
    farm = repository(
        tmp_path,
        {"lib.py": LIBRARY, name: WAYS[name], "pyproject.toml": "", ".gitignore": "calls\n"},
    )
    edit(farm, "lib.py", {"    return 17\n": "    return 16 + 1\n"})
    made = calls(farm, name, "--executions", executions)
    # Nothing can favour the function before some input has reached it.
    counts = collections.Counter(made[made.index("17") :])
    assert counts["17"] > 2 * max(counts[str(at)] for at in (15, 16, 18, 19))
    assert calls(farm, name, "--executions", executions) == made


@pytest.mark.nightly_cases("lib")
@pytest.mark.parametrize("selection", ["lib:parse", "lib", "test_lib.py"])
def test_the_inputs_do_not_depend_on_the_path_of_the_checkout(selection):
    runs = []
    for prefix in ("alpha-", "12_"):
        # A path as long as `tmp_path` would never become a word.
        with tempfile.TemporaryDirectory(prefix=prefix) as folder:
            farm = repository(pathlib.Path(folder), PROJECT_WITH_FILES)
            edit(farm, "lib/__init__.py", {"return 1\n": "return 0 + 1\n"})
            runs.append(calls(farm, selection, "--executions", "1500"))
    assert len(set(runs[0])) > 50
    assert runs[0] == runs[1]
