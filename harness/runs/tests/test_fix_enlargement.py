"""A limit that has only moved is no fix."""

import json
import subprocess

import pytest

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.revisions.gate.tests.test_old_crashes import HARNESS, committed
from fuzzfarm.harness.runs import fix_enlargement
from fuzzfarm.harness.runs.tests.test_fix_needs_code import BUILD, GO_TEST
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import edit, require


@pytest.mark.parametrize(
    ("data", "doubled"),
    [
        (b"x" + b"[" * 9 + b"1" + b"]" * 9, b"x" + b"[" * 18 + b"1" + b"]" * 18),
        (b'{"a":' * 8 + b"1" + b"}" * 8, b'{"a":' * 16 + b"1" + b"}" * 16),
        (b'[]byte("' + rb"\x01" * 8 + b'")', b'[]byte("' + rb"\x01" * 16 + b'")'),
        (b"\0" * 8 + b"(" * 20, b"\0" * 8 + b"(" * 40),
        (b'string("([{(")', b'string("([{(([{(")'),
        (b"abc", b"abcabc"),
    ],
)
def test_an_input_grows_in_its_repeated_parts(data, doubled):
    patterns = fix_enlargement.patterns(data)
    assert doubled in [pattern(2) for pattern in patterns]
    assert {pattern(1) for pattern in patterns} == {data}


@pytest.mark.parametrize(
    ("failure", "is_enlarged"),
    [
        (Failure("exception", "RecursionError"), True),
        (Failure("exception", "ValueError", chain=(Failure("exception", "RecursionError"),)), True),
        (Failure("death", "stack-overflow"), True),
        (Failure("hang", "Hang"), True),
        (Failure("memory", "MemoryError"), True),
        (Failure("exception", "IndexError"), False),
    ],
)
def test_the_failures_at_a_limit(failure, is_enlarged):
    assert fix_enlargement.exceeds_a_limit(failure) is is_enlarged


RECURSIVE = """\
def parse(text: str, depth=0):
    if text[depth : depth + 1] == "(" and True:
        through(text, depth + 1)

def through(text, depth):
    parse(text, depth)
"""
TYPED = RECURSIVE.replace("depth=0):", "depth=0, *, strict: bool = False):")
SLOW = """\
def parse(text: str):
    end = 0
    while end < len(text) ** 2:
        end += 1
"""
GREEDY = "def parse(text: str):\n    return len(bytes(len(text) * 2**26))\n"
C = """\
void nest(const char *data, unsigned long size, int depth) {
  volatile char name[65536];
  name[0] = 0;
  if (size && *data == '(' && 1) nest(data + 1, size - 1, depth + 1);
  name[1] = 0;
}
int LLVMFuzzerTestOneInput(const char *data, unsigned long size) { nest(data, size, 0); return 0; }
"""
GO = """\
package m

import "runtime/debug"

func Second(data []byte) { debug.SetMaxStack(1 << 20); nest(data, 0) }

func nest(data []byte, depth int) byte {
	var name [4096]byte
	if depth < len(data) && data[depth] == '(' && true {
		name[depth%len(name)] = nest(data, depth+1)
	}
	return name[len(data)%len(name)]
}
"""
LESS_DEEP = ("        through(", "        parse(")
LIMITED = ("and True", "and depth < 100")
CASES = {
    "recursion": ("fuzz_rows.py", "rows.py", RECURSIVE, b"(" * 600, LESS_DEEP, LIMITED),
    "function": ("rows:parse", "rows.py", RECURSIVE, b"(" * 600, LESS_DEEP, LIMITED),
    "hang": (
        "fuzz_rows.py",
        "rows.py",
        SLOW,
        b"a" * 20000,
        ("+= 1", "+= 1000"),
        ("** 2", "* 2000"),
    ),
    "arguments": ("rows:parse", "rows.py", TYPED, b"(" * 600, LESS_DEEP, LIMITED),
    "memory": ("fuzz_rows.py", "rows.py", GREEDY, b"a" * 64, ("2**26", "2**22"), ("2**22", "2")),
    "c": ("./out", "a.c", C, b"(" * 300, ("65536", "4096"), ("&& 1", "&& depth < 100")),
    "go": (
        "./...",
        "m.go",
        GO,
        b'go test fuzz v1\n[]byte("%b")\n' % (b"(" * 600),
        ("4096", "256"),
        ("&& true", "&& depth < 100"),
    ),
}
AROUND = {
    "rows.py": {"fuzz_rows.py": HARNESS, "fuzz_rows.options": "[libfuzzer]\ntimeout = 1\n"},
    "a.c": {"pyproject.toml": BUILD.format("-fsanitize=address a.c")},
    "m.go": {"go.mod": "module example.test/m\n\ngo 1.22\n", "m_test.go": GO_TEST},
}


@pytest.mark.integration
@pytest.mark.nightly_cases(*CASES.keys() - {"recursion"})
@pytest.mark.parametrize("name", CASES)
def test_a_larger_input_shows_that_the_limit_has_only_moved(tmp_path, name):
    selection, file, source, data, partial_fix, fix = CASES[name]
    caches = {}
    if name == "c":
        require("clang")
    if name == "go":
        require("go")
        caches = json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
    farm = committed(tmp_path, {"pyproject.toml": "", file: source, **AROUND[file]}, **caches)
    (tmp_path / "crash-1").write_bytes(data)
    imported = farm.triage("import", str(tmp_path / "crash-1"), "--on", selection)
    assert len(farm.crashes) == 1, imported
    verify = ("verify", "--all", "--times", "1", "--executions", "1")

    edit(farm.project / file, *partial_fix)
    done = farm.triage(*verify)
    assert (done.code, "(incomplete fix)" in done.stdout) == (1, True), done

    edit(farm.project / file, *fix)
    done = farm.triage(*verify)
    assert (done.code, " fixed: " in done.stdout) == (0, True), done


@pytest.mark.nightly
def test_linear_time_is_a_fix_although_a_huge_input_would_exceed_the_limit(tmp_path):
    farm = committed(tmp_path, {"pyproject.toml": "", "rows.py": SLOW, **AROUND["rows.py"]})
    (tmp_path / "crash-1").write_bytes(b"a" * 20000)
    farm.triage("import", str(tmp_path / "crash-1"), "--on", "fuzz_rows.py")
    edit(farm.project / "rows.py", "** 2", "* 50")
    done = farm.triage("verify", "--all", "--times", "1", "--executions", "1")
    assert (done.code, " fixed: " in done.stdout) == (0, True), done
