"""`fuzz coverage` shows which lines and branches of a subject the inputs reach, and only those."""

from __future__ import annotations

import json
import pathlib
import re
from typing import Any

import pytest

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.measurement.blockers import results
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.targets.support import user_code

pytestmark = pytest.mark.integration

SUBJECT = """
    import asyncio

    def make():
        def subject(data):
            if data[:1] == b"A":
                return "first"
            if data[:1] == b"B":
                raise KeyError("a crash covers as well")
            if data[:1] == b"C":
                raise asyncio.CancelledError
            if data[:1] == b"X":
                raise SystemExit
            if data[:1] == b"L":
                while True:
                    pass
            return "never"
        return subject
"""


def _farm(tmp_path: pathlib.Path, *seeds: bytes) -> Farm:
    project = write_project(tmp_path / "project", {"halves": Example(SUBJECT, seeds=seeds)})
    return Farm(home=tmp_path / "home", project=project)


def _covered(farm: Farm) -> dict[str, Any]:
    done = farm.fuzz("coverage", "halves", "--json")
    assert done.code == 0, done.stderr
    record: dict[str, Any] = json.loads(done.stdout)
    return record


def test_more_inputs_reach_more_branches(tmp_path: pathlib.Path) -> None:
    """Inputs that fail or hang also count."""
    few = _covered(_farm(tmp_path / "few", b"A"))["total"]
    more = _covered(_farm(tmp_path / "more", b"A", b"B", b"C", b"X", b"L"))["total"]
    assert 0 < few["branches"] < more["branches"] < more["all_branches"]
    assert few["lines"] < more["lines"]
    assert few["all_lines"] == more["all_lines"]


@pytest.mark.core
def test_pages_and_a_table_are_made(tmp_path: pathlib.Path) -> None:
    """The table names the subject's file, and the HTML pages are in the state directory."""
    farm = _farm(tmp_path, b"A")
    done = farm.fuzz("coverage", "halves")
    assert done.code == 0, done.stderr
    assert "subject.py" in done.stdout
    page = farm.home / "coverage" / "halves" / "index.html"
    assert str(page) in done.stdout
    assert "subject.py" in page.read_text(encoding="utf-8")


@pytest.mark.core
def test_an_unknown_target_is_reported(tmp_path: pathlib.Path) -> None:
    """A selection that matches nothing is a usage error."""
    done = _farm(tmp_path, b"A").fuzz("coverage", "nothing-like-this")
    assert done.code == 2
    assert "unknown target" in done.stderr


HARNESS = """
import sys
import atheris
import reader

def one_input(data):
    reader.read(data)

def main():
    atheris.Setup(sys.argv, one_input)
    atheris.Fuzz()

if __name__ == "__main__":
    main()
"""
READER = """
import os

def read(data):
    if data == b"raise":
        raise KeyError
    if data == b"abort":
        data += b"!"
        os.abort()
    if data == b"blocked":
        return write(data)
    if data == b"after":
        return 1
    return None

def write(data):
    return data
"""


def test_blockers_leave_out_the_paths_of_crashes(tmp_path: pathlib.Path) -> None:
    """A stored crash raises, and an input kills the process of its batch."""
    (tmp_path / "fuzz_read.py").write_text(HARNESS)
    (tmp_path / "reader.py").write_text(READER)
    farm, home = Farm(tmp_path / "home", tmp_path), open_home(tmp_path / "home")
    name = user_code.corpus_name("fuzz_read", "fuzz_read.py")
    corpus = home.corpus("pyharness", f"atheris-{name}")
    corpus.mkdir(parents=True)
    for number, data in enumerate((b"before", b"abort", b"after")):
        (corpus / str(number)).write_bytes(data)
    check = ("pyharness", "atheris", "file://fuzz_read.py", "reader", None)
    failure = Failure("exception", "KeyError")
    store.record(home, store.Occurrence(*check, failure, ("reader",), b"raise", "run", 1.0))
    done = farm.fuzz("coverage", "fuzz_read.py", "--json", "--lcov", "out/lcov.info")
    record = json.loads(done.stdout)
    assert [(it["file"], it["line"], it["code"], it["guarded"]) for it in record["blockers"]] == [
        ("reader.py", 10, 'if data == b"blocked":', 2)
    ]
    assert [it["name"] for it in record["uncalled"]] == ["reader.write"]
    assert [len(results.read(path).crashes) for path in results.stored(home)] == [1]
    lcov = (tmp_path / "out" / "lcov.info").read_text().partition("SF:reader.py\n")[2]
    assert re.findall(r"^DA:(\d+),0", lcov, re.MULTILINE) == ["11", "17"]
    assert all(
        re.search(rf"^{it}$", lcov, re.MULTILINE) for it in ("FN:\\d+,read", "BRDA:10,0,1,1")
    )


def test_an_unwritable_lcov_file_is_a_usage_error(tmp_path: pathlib.Path) -> None:
    done = _farm(tmp_path, b"A").fuzz("coverage", "halves", "--lcov", str(tmp_path))
    assert (done.code, "choose another path with --lcov" in done.line) == (2, True)


TWO_WAYS = """
def parse(data: bytes):
    divisor = 1
    if data[:1] == b"a":
        divisor = 0
    elif data[:1] == b"b":
        divisor -= 1
    return 1 // divisor
"""


def test_no_path_to_a_crash_is_a_blocker(tmp_path: pathlib.Path) -> None:
    """Both inputs give one crash, which stores only one of them."""
    (tmp_path / "ways.py").write_text(TWO_WAYS)
    farm = Farm(tmp_path / "home", tmp_path)
    (tmp_path / "seeds").mkdir()
    for name in "abc":
        (tmp_path / "seeds" / name).write_text(name)
    farm.fuzz("run", "ways:parse", "--seeds", "seeds", "--executions", "50", "--jobs", "1")
    record = json.loads(farm.fuzz("coverage", "ways:parse", "--json").stdout)
    assert len(list(farm.home.glob("crashes/crash-*"))) == 1
    assert (record["blockers"], record["total"]["lines"]) == ([], 7)


def test_top_limits_the_list_of_uncalled_functions(tmp_path: pathlib.Path) -> None:
    spare = "".join(f"def spare{number}():\n    return {number}\n" for number in range(12))
    (tmp_path / "ways.py").write_text(TWO_WAYS + spare)
    farm = Farm(tmp_path / "home", tmp_path)
    for top, listed in (("2", 2), ("0", 12)):
        done = farm.fuzz("coverage", "ways:parse", "--top", top)
        assert done.stdout.count("spare") == listed, done
        assert ("and 10 more" in done.stdout) == (listed == 2)
