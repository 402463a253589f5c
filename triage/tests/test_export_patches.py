"""A patch adds `@example` decorators and their imports, and leaves all other bytes alone."""

import pytest

from fuzzfarm.harness.failures.meaning import Value
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.triage.export.patches import Addition, with_examples
from fuzzfarm.triage.export.source_edits import difference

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
