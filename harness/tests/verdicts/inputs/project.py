"""A project with one function, whose bug is a set of failing inputs.

The function distinguishes only eight inputs, so that every search finds each of them without luck.
"""

from __future__ import annotations

import dataclasses
import enum
import itertools
import pathlib
import re

Input = tuple[int, int]
COUNTS, SIZES = 4, 2
INPUTS = frozenset(itertools.product(range(COUNTS), range(SIZES)))
TEST_FILE = "tests/test_price.py"
TEST_EDITS = {
    "reorder the strategy": ("[0, 1, 2, 3]", "[3, 2, 1, 0]"),
    "reorder the parameters": ("(count, size):", "(size, count):"),
    "rename the test": ("def test_is_positive", "def test_costs_something"),
}
"""The two texts that each edit exchanges. The file is edited in place, so that its marks stay."""
_TEST = """from hypothesis import given, strategies

from lab import price


@given(count=strategies.sampled_from([0, 1, 2, 3]), size=strategies.sampled_from([0, 1]))
def test_is_positive(count, size):
    assert price(count, size) > 0
"""
_FUNCTION = """def price(count: int, size: int) -> int:
    if (count % {counts}, size % {sizes}) in {failing}:
        return {bug}
    return 1
"""


class Kind(enum.Enum):
    """The way in which the function is fuzzed and fails."""

    CALLS = "generated calls raise"
    PROPERTY = "a Hypothesis test raises"
    ASSERTION = "a Hypothesis test sees wrong values"


@dataclasses.dataclass(frozen=True)
class Version:
    kind: Kind
    failing: frozenset[Input] = frozenset()
    rewrites: int = 0

    @property
    def site(self) -> int:
        """The number of the failing statement, on which the crash ID may depend."""
        return 0 if self.kind is Kind.ASSERTION else self.rewrites


def create(kind: Kind, folder: pathlib.Path) -> None:
    """Write the project without a bug."""
    settings = '[project]\nname = "lab"\nversion = "1"\n'
    if kind is Kind.PROPERTY:
        # The gate would also call the package, which would hide a wrong verdict on the test.
        settings += '\n[tool.fuzzfarm]\nignore = ["lab"]\n'
    if kind is Kind.CALLS:
        settings += '\n[[tool.fuzzfarm.functions]]\nname = "lab:price"\n'
    else:
        (folder / "tests").mkdir()
        (folder / "tests/__init__.py").touch()
        (folder / TEST_FILE).write_text(_TEST)
    (folder / "pyproject.toml").write_text(settings)
    (folder / "lab").mkdir()
    write_function(Version(kind), folder)


def write_function(version: Version, folder: pathlib.Path) -> None:
    """Replace the function. Each rewrite gives the same outcome with another expression."""
    bug = f"{{}}{'.copy()' * version.rewrites}['bug']"
    if version.kind is Kind.ASSERTION:
        bug = f"0{' * 1' * version.rewrites}"
    source = _FUNCTION.format(counts=COUNTS, sizes=SIZES, failing=sorted(version.failing), bug=bug)
    (folder / "lab/__init__.py").write_text(source)


def edit_test(edit: str, folder: pathlib.Path) -> None:
    """Make one of `TEST_EDITS`, or undo it."""
    source = (folder / TEST_FILE).read_text()
    old, new = TEST_EDITS[edit]
    if old not in source:
        old, new = new, old
    (folder / TEST_FILE).write_text(source.replace(old, new))


def remove_marks(folder: pathlib.Path) -> None:
    """Remove the test's `xfail` marks."""
    file = folder / TEST_FILE
    file.write_text(re.sub(r"@pytest\.mark\.xfail\([^)]*\)\n", "", file.read_text()))
