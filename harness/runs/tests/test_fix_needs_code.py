"""A crash stays open if only its test has changed, in each way in."""

import dataclasses
import pathlib
from typing import NamedTuple

import pytest

from fuzzfarm.harness.crashes.lifecycle import Digests, Trial, only_test_differs
from fuzzfarm.harness.crashes.packages import Packages
from fuzzfarm.harness.jobs.code_and_test import is_test_path
from fuzzfarm.harness.revisions.gate.tests.test_old_crashes import HARNESS, TEST, append, committed
from fuzzfarm.harness.tests import programs
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import edit, require

INSTALLED = Packages("here", "own", "shared", "1", 0.0)
FAILED = Trial("1.0", 1.0, 1, 1, source="a", packages=INSTALLED, digests=Digests("test", ("code",)))
EDITED = Digests("edited", ("code",))


@pytest.mark.parametrize(
    ("before", "after", "stays_open"),
    [
        ({}, {"digests": EDITED}, True),
        ({}, {"digests": Digests("edited", ("code", "a further import"))}, True),
        ({}, {"digests": EDITED, "version": "1.1"}, True),
        ({"source": "+a"}, {"digests": EDITED, "source": "+b"}, True),
        ({"source": "+a"}, {"digests": EDITED, "source": "+b", "version": "1.1"}, False),
        ({}, {"digests": Digests("edited", ("fixed",))}, False),
        ({}, {"digests": Digests("test", ("fixed",))}, False),
        ({}, {}, False),
        ({}, {"digests": EDITED, "packages": dataclasses.replace(INSTALLED, own="new")}, False),
        ({"digests": None}, {"digests": EDITED}, False),
        ({"digests": None, "source": "+a"}, {"digests": EDITED, "source": "+b"}, True),
        ({"failed": 0}, {"digests": EDITED}, False),
    ],
)
def test_which_passes_follow_an_edit_of_the_test_alone(before, after, stays_open):
    passed = dataclasses.replace(FAILED, **{"time_s": 2.0, "failed": 0, "source": "b", **after})
    assert only_test_differs(passed, [dataclasses.replace(FAILED, **before)]) is stays_open


@pytest.mark.parametrize(
    ("paths", "is_test"),
    [
        ("conftest.py tests/helpers.py shop/test_rows.py m_test.go src/a.test.js", True),
        ("fuzz/fuzz_targets/a.rs fuzz_targets/kv.py .oss-fuzz/a.c src/parse_fuzzer.cc", True),
        ("shop/testing.py thefuzz/fuzz.py fuzzy/match.go examples/a.py latest/contest.py", False),
    ],
)
def test_the_paths_of_tests(paths, is_test):
    assert {is_test_path(pathlib.PurePath(path)) for path in paths.split()} == {is_test}


class Way(NamedTuple):
    selection: str
    files: dict[str, str]
    hiding: tuple[str, str, str] | None
    """The file, the old text and the new text that make the input pass without a fix."""
    fix: tuple[str, str, str]
    needs: str = ""


ROWS = 'def parse(text: str):\n    return text.split(",")[1]\n'
FIX = ("rows.py", "[1]", "[-1]")
CAUGHT = "with __import__('contextlib').suppress(IndexError): rows.parse("
KIT = '''\
"""Doubling."""
from fuzzfarm import Equals, FunctionKit, Rule

RIGHT = Rule("right", "The result is twice the number.", "arithmetic")

def double(number: int):
    """Return twice the number."""

def numbers(draw):
    return draw.integer(0, 9)

def check(double, number):
    double(number).owes(RIGHT, Equals(2 * number))

TARGET = FunctionKit(double, inputs=numbers, check=check, rules=[RIGHT])
'''
WITH_KIT = {
    "pyproject.toml": '[tool.fuzzfarm]\ntargets = ["kits"]\n',
    "kits/twice/__init__.py": KIT,
    "sums.py": "def double(number):\n    return min(2 * number, 10)\n",
}
ADAPTER = "import sums\n\ndef double(number):\n    return sums.double(number)\n"
DOUBLES = ("sums.py", "min(2 * number, 10)", "2 * number")
C_CODE = "#include <stdlib.h>\nvoid parse(size_t size) { if (size > 1) abort(); }\n"
C_HARNESS = """\
int LLVMFuzzerTestOneInput(const char *data, unsigned long size) { parse(size); return 0; }
"""
BUILD = """\
[[tool.fuzzfarm.builds]]
command = "clang -g -fsanitize=fuzzer {} -o out"
binaries = ["out"]
"""
GO_TEST = """\
package m

import "testing"

func FuzzLast(f *testing.F) {
	f.Add([]byte("a"))
	f.Fuzz(func(t *testing.T, data []byte) { Second(data) })
}
"""
WAYS = {
    "harness": Way(
        "fuzz_rows.py",
        {"rows.py": ROWS, "fuzz_rows.py": HARNESS},
        ("fuzz_rows.py", "rows.parse(", CAUGHT),
        FIX,
    ),
    "harness next to its code": Way(
        "fuzz/check.py",
        {"fuzz/rows.py": ROWS, "fuzz/check.py": HARNESS},
        ("fuzz/check.py", "rows.parse(", CAUGHT),
        ("fuzz/rows.py", *FIX[1:]),
    ),
    "harness with all the code": Way(
        "fuzz_rows.py",
        {"fuzz_rows.py": HARNESS.replace("import rows", f"import re\n{ROWS}").replace("rows.", "")},
        None,
        ("fuzz_rows.py", *FIX[1:]),
    ),
    "hypothesis": Way(
        "test_rows.py",
        {"rows.py": ROWS, "test_rows.py": TEST},
        ("test_rows.py", "rows.parse(", CAUGHT),
        FIX,
    ),
    "assertion": Way(
        "test_rows.py",
        {
            "rows.py": "def parse(text):\n    return None\n",
            "test_rows.py": TEST.replace("rows.parse(text)", "assert rows.parse(text)"),
        },
        ("test_rows.py", "assert rows", "_ = rows"),
        ("rows.py", "None", "True"),
    ),
    "hypothesis with all the code": Way(
        "test_rows.py",
        {"other.py": "", "test_rows.py": TEST.replace("import rows", ROWS).replace("rows.", "")},
        None,
        ("test_rows.py", *FIX[1:]),
    ),
    "kit": Way(
        "twice@sums:double",
        WITH_KIT,
        ("kits/twice/__init__.py", "Equals(2 * number)", "Equals(min(2 * number, 10))"),
        DOUBLES,
    ),
    "adapter": Way(
        "twice@sums_adapter:double",
        WITH_KIT | {"sums_adapter.py": ADAPTER},
        ("sums_adapter.py", "sums.double(number)", "max(sums.double(number), 2 * number)"),
        DOUBLES,
    ),
    "c": Way(
        "./out",
        {
            "pyproject.toml": BUILD.format("entry.c parse.c"),
            "parse.c": C_CODE,
            "entry.c": f"void parse(unsigned long);\n{C_HARNESS}",
        },
        ("entry.c", "parse(size)", "parse(0)"),
        ("parse.c", "size > 1", "0"),
        "clang",
    ),
    "c with all the code": Way(
        "./out",
        {"pyproject.toml": BUILD.format("entry.c"), "entry.c": C_CODE + C_HARNESS, "other.c": ""},
        None,
        ("entry.c", "size > 1", "0"),
        "clang",
    ),
    "go": Way(
        "./...",
        {
            "go.mod": "module example.test/m\n\ngo 1.22\n",
            "m.go": "package m\n\nfunc Second(data []byte) int { return int(data[1]) }\n",
            "m_test.go": GO_TEST,
        },
        ("m_test.go", "Second(data)", "defer func() { recover() }(); Second(data)"),
        ("m.go", "int(data[1])", "len(data)"),
        "go",
    ),
}


def verified(farm):
    done = farm.triage("verify", "--all", "--times", "1", "--executions", "0")
    return done.code, {crash["state"] for crash in farm.crashes.values()}, done.stdout + done.stderr


def check(farm, selection, hiding, fix):
    done = farm.fuzz("run", selection, "--executions", "50", "--jobs", "1")
    assert done.code == 1, done
    if hiding:
        edit(farm.project / hiding[0], *hiding[1:])
        code, states, output = verified(farm)
        assert (code, states) == (3, {"confirmed"}), output
        assert "not the code under test" in output
        assert "`triage dismiss crash-" in output
        # The test is corrected in the same change as the code.
        edit(farm.project / hiding[0], hiding[2], hiding[1])
        append(farm.project / hiding[0])
    edit(farm.project / fix[0], *fix[1:])
    code, states, output = verified(farm)
    assert (code, states) == (0, {"fixed"}), output


@pytest.mark.integration
@pytest.mark.nightly_cases(*WAYS.keys() - {"harness"})
@pytest.mark.parametrize("name", WAYS)
def test_only_a_change_of_the_code_is_a_fix(tmp_path, name):
    way = WAYS[name]
    farm = committed(tmp_path, {"pyproject.toml": "", **way.files})
    if way.needs:
        require(way.needs)
        farm = dataclasses.replace(farm, variables=programs.toolchain_variables())
    check(farm, way.selection, way.hiding, way.fix)


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("library", "old", "new"),
    [
        (programs.SQL_IN_JAVASCRIPT, "normalize(sql);", "normalize(sql).slice(0, 0);"),
        (programs.SQL_IN_C, "fuzz_text(sql.data, size)", "fuzz_text(sql.data, 0 * size)"),
    ],
    ids=["javascript", "c"],
)
def test_the_glue_of_a_program_is_not_its_code(tmp_path, library, old, new):
    farm = programs.project_of(tmp_path, library)
    source = farm.project / library.file
    programs.replace(source, "0123456789", "")
    assert farm.fuzz("run", "sql:literals", "--executions", "30", "--jobs", "1").code == 1
    (glue,) = (file for file in farm.project.glob("fuzz/*.*") if old in file.read_text())
    programs.replace(glue, old, new)
    assert "not the code under test" in verified(farm)[2]
    assert "fixed" not in {crash["state"] for crash in farm.crashes.values()}
    programs.replace(glue, new, old)
    source.write_text(library.source)
    assert verified(farm)[:2] == (0, {"fixed"})


@pytest.mark.integration
def test_verify_fails_until_a_crash_is_accepted_and_coverage_counts_what_fails(tmp_path):
    farm = committed(tmp_path, {"pyproject.toml": "", **WAYS["harness"].files})
    (tmp_path / "crash-1").write_text("a")
    farm.triage("import", str(tmp_path / "crash-1"), "--on", "fuzz_rows.py")
    (crash,) = farm.crashes
    verify = ("verify", crash, "--times", "1")
    assert (farm.triage(*verify).code, farm.triage(*verify, "--fail-on", "regressed").code) == (
        1,
        0,
    )
    farm.triage("accept", crash, "--reason", "later")
    assert (farm.triage(*verify).code, farm.triage(*verify, "--fail-on", "open").code) == (0, 1)

    assert "1 input, 1 of them failing" in farm.fuzz("coverage", "fuzz_rows.py").stderr
    edit(farm.project / FIX[0], *FIX[1:])
    assert "1 input\n" in farm.fuzz("coverage", "fuzz_rows.py").stderr


@pytest.mark.nightly
def test_coverage_counts_the_test_cases_that_fail(tmp_path):
    farm = committed(tmp_path, {"pyproject.toml": "", **WAYS["hypothesis"].files})
    farm.fuzz("run", "test_rows.py", "--executions", "50", "--jobs", "1")
    assert "of them failing" in farm.fuzz("coverage", "test_rows.py").stderr
    edit(farm.project / FIX[0], *FIX[1:])
    done = farm.fuzz("coverage", "test_rows.py")
    assert (done.code, "of them failing" in done.stderr) == (0, False), done
