"""No file of the repository depends on one machine's paths or speed, or is there by accident."""

from __future__ import annotations

import ast
import dataclasses
import functools
import itertools
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Callable, Iterable, Iterator

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


LEFT_BY_TOOLS = re.compile(r"__pycache__|dist|build|uv\.lock|\.(git|fuzz|venv|hypothesis|.+_cache)")
# Spelled in pieces, or this file would break its own rule.
# Each pattern starts with a literal character, which makes the search much faster.
MACHINE_WORDS = [
    re.compile(pattern)
    for pattern in (
        re.escape("pypi" + ".org"),
        re.escape("python" + "hosted.org"),
        re.escape("registry." + "npmjs"),
        r"--(?<=\b--)(?:extra-)?index-" + r"url[ =]\S+:/",
        r"/(?<![\w.]/)" + r"(?:work|root)/",
        r"/(?<![\w.]/)" + r"(?:home|Users)/\w+/",
    )
]
# These files hold no tests, but code under test whose sleep the targets must make virtual.
SLEEPING_SUBJECTS = {
    "targets/kv/tests/racing.py",
    "targets/kv/tests/waiting_stores.py",
    "targets/scheduler/tests/timers.py",
}


@dataclasses.dataclass(frozen=True, slots=True)
class File:
    """One text file: its path below the root with `/`, and its content."""

    path: str
    text: str

    @property
    def is_python(self) -> bool:
        return self.path.endswith(".py")

    @property
    def is_test(self) -> bool:
        return "tests" in self.path.split("/")[:-1]


Rule = Callable[[File], Iterator[str]]


def at_home_anywhere(file: File) -> Iterator[str]:
    """No text names a package index's host or a path of one machine."""
    for found in itertools.chain(*(words.finditer(file.text) for words in MACHINE_WORDS)):
        yield f"line {file.text.count(chr(10), 0, found.start()) + 1} names {found[0]!r}"


def no_sleeping(file: File) -> Iterator[str]:
    """A test waits for what it wants, with a deadline; it never sleeps."""
    if not (file.is_python and file.is_test and "sleep" in file.text):
        return
    if file.path in SLEEPING_SUBJECTS:
        return
    for node in ast.walk(ast.parse(file.text)):
        match node:
            case ast.Attribute(value=ast.Name(id="time"), attr="sleep"):
                yield f"line {node.lineno} sleeps"
            case ast.ImportFrom(module="time", names=names):
                if any(item.name == "sleep" for item in names):
                    yield f"line {node.lineno} imports sleep"


RULES: tuple[Rule, ...] = (at_home_anywhere, no_sleeping)


def paths(root: pathlib.Path) -> list[pathlib.Path]:
    """Files that are or could be committed; in an unpacked archive, all but what tools left."""
    if (root / ".git").exists() and shutil.which("git"):
        listed = subprocess.run(
            ["git", "ls-files", "-z", "-co", "--exclude-standard"],
            cwd=root,
            capture_output=True,
            check=True,
            text=True,
        )
        names = filter(None, listed.stdout.split("\0"))
        return sorted(path for path in (root / name for name in names) if path.is_file())
    return sorted(
        path
        for path in root.rglob("*")
        if path.is_file() and not any(map(LEFT_BY_TOOLS.fullmatch, path.relative_to(root).parts))
    )


def files(root: pathlib.Path) -> Iterable[File]:
    """Return the text files below `root`. A file that is not UTF-8 counts as data."""
    return own_files() if root == ROOT else read(root)


@functools.cache
def own_files() -> tuple[File, ...]:
    """Return the repository's own text files, which all rules share."""
    return tuple(read(ROOT))


def read(root: pathlib.Path) -> Iterator[File]:
    """Read the files that `files` returns."""
    for path in paths(root):
        content = path.read_bytes()
        try:
            yield File(path.relative_to(root).as_posix(), content.decode())
        except UnicodeDecodeError:
            continue


def broken(rule: Rule, root: pathlib.Path) -> dict[str, list[str]]:
    """Return the violations of `rule` by path."""
    return {file.path: problems for file in files(root) if (problems := list(rule(file)))}


@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule.__name__)
def test_every_file_keeps_the_rule(rule: Rule) -> None:
    assert not broken(rule, ROOT), rule.__doc__


def test_every_binary_file_is_an_input() -> None:
    """This keeps a core dump or other program output from being committed by accident."""
    texts = {file.path for file in own_files()}
    others = {path.relative_to(ROOT).as_posix() for path in paths(ROOT)} - texts
    inputs = re.compile(
        r"^corpus/|/accepted/\w+/regressions/|/(data|seeds|released)/|^docs/.*\.png$"
    )
    assert [path for path in others if not inputs.search(path)] == []


PLANTED: list[tuple[Rule, str, str]] = [
    (at_home_anywhere, "README.md", "see https://" + "pypi" + ".org/simple\n"),
    (at_home_anywhere, ".ci/run", "cd /" + "work/main\n"),
    (at_home_anywhere, "harness/one.py", "HOME = '/" + "home/jo/fuzz'\n"),
    (no_sleeping, "harness/tests/test_one.py", "import time\ntime" + ".sleep(1)\n"),
    (no_sleeping, "harness/tests/test_one.py", "from time import sleep\n"),
]


@pytest.mark.parametrize(
    ("rule", "path", "text"),
    PLANTED,
    ids=[f"{rule.__name__}-{number}" for number, (rule, _, _) in enumerate(PLANTED)],
)
def test_an_injected_violation_is_caught(
    tmp_path: pathlib.Path, rule: Rule, path: str, text: str
) -> None:
    """Each rule detects a file that breaks it, also outside a git checkout."""
    planted = tmp_path / path
    planted.parent.mkdir(parents=True, exist_ok=True)
    planted.write_text(text, encoding="utf-8")
    assert list(broken(rule, tmp_path)) == [path]


def test_every_rule_has_an_injected_violation() -> None:
    """A rule without an example of what it catches may catch nothing."""
    assert {rule for rule, _, _ in PLANTED} == set(RULES)


def test_files_that_git_ignores_are_not_checked(tmp_path: pathlib.Path) -> None:
    """In a checkout, ignored and deleted files are skipped, but new files are checked."""
    if shutil.which("git") is None and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip("the program git is missing")
    subprocess.run(["git", "init", "--quiet", tmp_path], check=True)
    (tmp_path / ".gitignore").write_text("out/\n", encoding="utf-8")
    (tmp_path / "out").mkdir()
    for name in ("out/ignored.py", "new.py", "gone.py"):
        (tmp_path / name).write_text("cd /" + "work/main\n", encoding="utf-8")
    subprocess.run(["git", "add", "gone.py"], cwd=tmp_path, check=True)
    (tmp_path / "gone.py").unlink()
    assert list(broken(at_home_anywhere, tmp_path)) == ["new.py"]
