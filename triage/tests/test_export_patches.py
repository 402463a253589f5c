"""A patch adds `@example` decorators and their imports, and leaves all other bytes alone."""

import ast
import contextlib
import io
import os
import re
import subprocess

import pytest

from fuzzfarm.harness.failures.meaning import Value
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.harness.tests.leaky import TOKEN, environment
from fuzzfarm.targets.support import output_streams
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.export.diffs import difference, print_patch
from fuzzfarm.triage.export.patches import Addition, with_examples

SEVEN = Value("n", "7")
BOX = Value("n", "lab.Box(test_lab.Own())", ("lab", "test_lab"))
IMPORT, TEST = "from hypothesis import example\n", "@given(N)\ndef test(n): pass"


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
@pytest.mark.parametrize(
    ("head", "values", "added"),
    [
        ('"""Tests."""\n', [SEVEN, SEVEN], f"{IMPORT}@example(n=7)\n"),
        ("import hypothesis as h\n", [SEVEN], "@h.example(n=7)\n"),
        (IMPORT, [SEVEN, BOX], "from lab import Box\n@example(n=7)\n@example(n=Box(Own()))\n"),
        (f"{IMPORT}from lab import Box as B\n", [BOX], "@example(n=B(Own()))\n"),
        (
            f"{IMPORT}from other import Box\n",
            [BOX],
            "from lab import Box as lab_Box\n@example(n=lab_Box(Own()))\n",
        ),
    ],
)
def test_git_applies_the_examples_with_their_imports(tmp_path, head, values, added, newline):
    old, new = ((head + text + TEST).replace("\n", newline).encode() for text in ("", added))
    additions = [Addition("test_lab", head.count("\n") + 1, (value,)) for value in values]
    (tmp_path / "a b.py").write_bytes(old)
    (tmp_path / "patch").write_bytes(difference(b"a b.py", old, with_examples(old, additions)))
    git(tmp_path, "apply", "patch")
    assert (tmp_path / "a b.py").read_bytes() == new


@pytest.mark.parametrize("present", ["example(7)", "hypothesis.example(n=0x7).via('a report')"])
def test_an_example_is_not_added_twice(present):
    source = f"@{present}\n{TEST}".encode()
    assert with_examples(source, [Addition("test_lab", 1, (SEVEN,))]) == source


def print_example(name, source):
    """Print the patch for an example as a command does, and return the patched source."""
    line = source.splitlines().index(b"@given(N)") + 1
    patched = with_examples(source, [Addition("test_lab", line, (Value("n", "'é語'"),))])
    with output_streams.guarded():
        print_patch(difference(name.encode(), source, patched))
    return patched


@pytest.mark.parametrize("program", ["git apply", "patch -p1"])
@pytest.mark.parametrize(
    ("name", "head", "newline"),
    [
        ("test a.py", b"import os\n\x0c\n", b"\r\n"),
        ("prüfe-es.py", b"\xef\xbb\xbfN = 1\r\n", b"\r\n"),
        ('a "b".py', b"import os\r", b"\r"),
        ("a.py", b"# coding: cp1252\r\nN = '\x80\x9b'\r\n", b"\r\n"),
        ("a.py", b"# coding: cp932\nN = '\x87\x90'\n", b"\n"),
        ("a.py", f"KEY = '{TOKEN}'\n# ##[error]\x1b[2J\nimport os\n".encode(), b"\n"),
    ],
)
def test_a_printed_patch_applies(tmp_path, capsysbinary, program, name, head, newline):
    old = head + TEST.encode().replace(b"\n", newline)
    with environment(API_TOKEN=TOKEN):
        new = print_example(name, old)
    patch = capsysbinary.readouterr().out
    assert not [text for text in (TOKEN.encode(), b"##[", b"\x1b") if text in patch]
    (tmp_path / name).write_bytes(old)
    subprocess.run(program.split(), input=patch, cwd=tmp_path, check=True, timeout=60)
    assert (tmp_path / name).read_bytes() == new
    assert "@example(n='é語')" in ast.unparse(ast.parse(new))
    assert re.sub(rb"(from hypothesis|@example)[^\r\n]*(\r\n|\r|\n)", b"", new) == old


@pytest.mark.parametrize("text", [TOKEN, "\x1b[2J", "##[error]"])
def test_an_unsafe_line_next_to_a_change_reaches_no_pipe_or_terminal(text):
    source = f"import os  # {text}\n{TEST}".encode()
    reader, writer = os.openpty()
    with environment(API_TOKEN=TOKEN), os.fdopen(reader) as screen, os.fdopen(writer, "w") as tty:
        with contextlib.redirect_stdout(io.StringIO()), pytest.raises(FarmError, match="--output"):
            print_example("a.py", source)
        with contextlib.redirect_stdout(tty):
            print_example("a.py", source)
        tty.write("import os, in case the patch lacks it\n")
        shown = next(line for line in screen if "import os" in line)
    assert shown.startswith(" import os  # ")
    assert text not in shown
