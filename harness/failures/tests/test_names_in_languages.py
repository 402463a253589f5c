"""One rule names a crash in every language. Real toolchains run the programs in testdata/names."""

import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.harness.failures.fingerprint import fingerprint, title, where
from fuzzfarm.harness.failures.tracebacks.text import read
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

PROGRAMS = pathlib.Path(__file__).with_name("testdata") / "names"
GO_PACKAGES = pathlib.Path("/usr/share/gocode")


@pytest.fixture(params=["as written", pytest.param("edited", marks=pytest.mark.nightly)])
def versions(request, tmp_path):
    """Return two folders of the programs that differ in lines, variables and indentation."""
    folders = [shutil.copytree(PROGRAMS, tmp_path / "first")]
    if request.param == "edited":
        folders.append(shutil.copytree(PROGRAMS, tmp_path / "second"))
        for file in folders[-1].iterdir():
            text = re.sub(r'\bx\b(?!")', "amount", file.read_text()).replace("\n", "\n\n")
            file.write_text(text if file.suffix == ".txt" else text.replace("\n ", "\n   "))
    return folders


def run(*command, **variables):
    """Return the failure in the output of a command."""
    done = subprocess.run(
        command,
        capture_output=True,
        text=True,
        env=os.environ | variables,
        timeout=120,
        check=False,
    )
    return read(done.stdout + done.stderr)


def build(*command, **variables):
    subprocess.run(command, env=os.environ | variables, timeout=600, check=True)


def check_names(bugs, outputs):
    """Check that the inputs of each bug, in all outputs, share one name in the right function."""
    names = {}
    for inputs, function in bugs.items():
        failures = [output[name] for output in outputs for name in inputs.split()]
        assert all(failures), inputs
        names[inputs] = {fingerprint(failure, ()) for failure in failures}
        assert len(names[inputs]) == 1, names[inputs]
        assert where(failures[0], ()).function == function, names[inputs]
        assert where(failures[0], ()).line > 0
        assert function in title(failures[0], ()) or function.startswith("<")
    assert len(set.union(*names.values())) == len(bugs), names


def inputs_of(bugs):
    return " ".join(bugs).split()


C_BUGS = {
    **{name: name for name in ("add", "multiply", "width", "height", "header", "body")},
    **{"first": "both", "second": "both", "name": "copy", "label": "copy"},
    **{"row": "drop_row", "cell": "drop_cell", "number": "number"},
    **{"encode": "encode", "decode": "decode", "push insert": "append"},
    "rows columns": "set_count",
    "list map": "value_alloc",
    **{"key": "key_leak", "path": "path_leak"},
    "7 word": "build_tree",
}


@pytest.mark.integration
@pytest.mark.parametrize(
    "levels", [["-O0"], pytest.param(["-O0", "-O1"], marks=pytest.mark.nightly)]
)
def test_c_and_c_plus_plus(versions, levels, monkeypatch):
    require("clang++")
    outputs, options = [], "handle_abort=1:fast_unwind_on_malloc=0"
    for folder in versions:
        monkeypatch.chdir(folder)
        for level in levels:
            build(
                "clang++", "-g", level, "-fsanitize=address", "bugs.cc", "events.cc", "-o", "bugs"
            )
            outputs.append(
                {it: run("./bugs", it, ASAN_OPTIONS=options) for it in inputs_of(C_BUGS)}
            )
    check_names(C_BUGS, outputs)


@pytest.mark.integration
def test_rust_whether_inlined_or_not(versions, monkeypatch):
    require("rustc")
    bugs = {"header": "Header::checksum", "frame": "Frame::checksum", "width": "width"}
    bugs |= {"height": "height", "low": "Header::from", "high": "Header::from"}
    outputs = []
    for folder in versions:
        monkeypatch.chdir(folder)
        for level, debug in ((0, "2"), (3, "1"), (3, "line-tables-only")):
            build("rustc", f"-Copt-level={level}", f"-Cdebuginfo={debug}", "bugs.rs")
            output = {it: run("./bugs", it, RUST_BACKTRACE="1") for it in bugs}
            # Optimization merges the equal functions `width` and `height`.
            outputs.append(output | {it: outputs[0][it] for it in ("width", "height") if level})
    check_names(bugs, outputs)


@pytest.mark.nightly
def test_go_with_testify_and_helpers(versions, monkeypatch):
    require("go")
    if not (GO_PACKAGES / "src/github.com/stretchr/testify").is_dir():
        require("golang-github-stretchr-testify-dev")
    bugs = dict.fromkeys(("soft", "softer", "open reopen", "close", "write", "read"), "TestBugs")
    bugs |= {"sum": "checkSum", "size": "TestBugs", "alice bobby": "TestBugs", "a b": "TestBugs"}
    bugs |= {"nil": "TestBugs", "one two": "TestBugs"}
    outputs = []
    for folder in versions:
        monkeypatch.chdir(folder)
        for file in folder.glob("*.cc"):
            file.unlink()
        build("go", "test", "-c", "-o", "bugs", GO111MODULE="off", GOPATH=str(GO_PACKAGES))
        for flags in ((), ("-test.v",)):
            outputs.append({it: run("./bugs", *flags, BUG=it) for it in inputs_of(bugs)})
    check_names(bugs, outputs)


@pytest.mark.nightly_cases("as written-java")
@pytest.mark.parametrize(
    ("command", "bugs"),
    [
        (
            ("node", "bugs.js"),
            {"width": "width", "height": "Shape.height", "head": "Shape.parts"}
            | {"tail": "Shape.parts", "decode load logged json": "decode", "list item": "item"}
            | {path: f"app.get('{path}')" for path in ("/rows", "/cells")},
        ),
        (
            ("php", "-d", "memory_limit=64M", "-d", "log_errors=1", "bugs.php"),
            {"width": "Cart->width", "height": "Cart::height", "head": "Cart->share"}
            | {"tail logged wrapped": "Cart->share", "fill": "fill"},
        ),
        (
            ("java", "-cp", "classes", "shop.Bugs"),
            {"width": "Bugs.width", "height": "Bugs.height", "head": "Bugs.parts"}
            | {"tail logged wrapped": "Bugs.parts", "list item": "Bugs.item"},
        ),
    ],
    ids=["node", "php", "java"],
)
@pytest.mark.integration
def test_fatal_and_logged_stack_traces(versions, command, bugs, monkeypatch):
    require(command[0])
    outputs = []
    for folder in versions:
        monkeypatch.chdir(folder)
        if command[0] == "java":
            build("javac", "-d", "classes", "Bugs.java")
        outputs.append({it: run(*command, it) for it in inputs_of(bugs)})
    check_names(bugs, outputs)


@pytest.mark.integration
def test_python_errors_in_a_database_driver(versions):
    bugs = {"name": "register", "mail": "register", "a b'c": "search"}
    bugs |= {"age": "by_age", "remove": "remove"}
    scripts = [(it / "bugs.py.txt").rename(it / "shop.py") for it in versions]
    outputs = [
        {it: run(sys.executable, "-S", file, it) for it in inputs_of(bugs)} for file in scripts
    ]
    check_names(bugs, outputs)
