"""The cases of `fuzz bench choices`: the code that each tests and the exception that is its bug."""

from __future__ import annotations

import dataclasses
import importlib
import pathlib
import sys
from typing import Any, Final

_HERE: Final = __name__.rpartition(".")[0]
ANY: Final = ""
"""The value of `Case.error` that matches every exception type."""


@dataclasses.dataclass(frozen=True, slots=True)
class Plant:
    """A text replacement in a package's source. `old` must occur exactly once in the file."""

    file: str
    """The file's path relative to `site-packages`."""
    old: str
    new: str


@dataclasses.dataclass(frozen=True, slots=True)
class Case:
    """One benchmark case. Every tool runs the same test, which is the module `checks.NAME`."""

    name: str
    error: str
    """Name of the exception's type, or `ANY`."""
    message: str
    """The prefix of the exception's message."""
    package: str = ""
    """The package to test as `NAME==VERSION`, or empty to test the module `subjects.NAME`."""
    modules: tuple[str, ...] = ()
    """Modules of the package that are instrumented."""
    plant: Plant | None = None
    fixed: str = ""
    """A `NAME==VERSION` in which the bug is fixed, or empty if the bug is injected."""

    @property
    def instrument(self) -> tuple[str, ...]:
        """The modules to instrument for coverage."""
        return self.modules or (f"{_HERE}.subjects.{self.name}",)

    def is_bug(self, error: BaseException) -> bool:
        """Return whether the exception is this case's bug."""
        return self.error in (ANY, type(error).__name__) and str(error).startswith(self.message)


_BY_ZERO: Final = "integer division" if sys.version_info < (3, 14) else "division by zero"
CASES: Final = (
    Case("nested", "AssertionError", "the valve opened"),
    Case("header", "KeyError", "'a grid of more than two digits'"),
    Case("records", "IndexError", "list index out of range"),
    Case("signed", "ZeroDivisionError", _BY_ZERO),
    Case("formula", "KeyError", "'-'"),
    Case("script", "RuntimeError", "a jump into a loop that is over"),
    Case("door", "AssertionError", "it locked while it stood open"),
    Case("transfers", "AssertionError", "money was made"),
    Case(
        "croniter_step",
        "ValueError",
        "Can't get current date number",
        package="croniter==6.2.4",
        modules=("croniter",),
        fixed="croniter==7.0.0",
    ),
    Case(
        "h11_chunks",
        "AssertionError",
        "a chunk without a line break behind it",
        package="h11==0.14.0",
        modules=("h11",),
        fixed="h11==0.16.0",
    ),
    Case(
        "multipart_empty",
        "AttributeError",
        "'bool' object has no attribute 'seek'",
        package="multipart==0.2.4",
        modules=("multipart",),
        fixed="multipart==1.2.1",
    ),
    Case(
        "pyasn1_bits",
        "ValueError",
        "__len__() should return >= 0",
        package="pyasn1==0.6.3",
        modules=("pyasn1.codec.ber",),
        fixed="pyasn1==0.6.5",
    ),
    Case(
        "sqlparse_alias",
        "IndexError",
        "list index out of range",
        package="sqlparse==0.6.0",
        modules=("sqlparse",),
        fixed="sqlparse==0.6.1",
    ),
    Case(
        "tomlkit_key",
        "TOMLDecodeError",
        "Expected '=' after a key",
        package="tomlkit==0.7.2",
        modules=("tomlkit",),
        fixed="tomlkit==0.8.0",
    ),
    Case(
        "h11_cycles",
        "AssertionError",
        "a good request is refused",
        package="h11==0.16.0",
        modules=("h11",),
        plant=Plant(
            "h11/_connection.py",
            "_for_100_continue\n        self._respond_to_state_changes(old_states)\n",
            "_for_100_continue\n        self._writer = WRITERS[self.our_role, self.our_state]\n",
        ),
    ),
    Case(
        "intervaltree_tree",
        "AssertionError",
        "Error: Overlaps ancestor",
        package="intervaltree==3.1.0",
        modules=("intervaltree",),
        plant=Plant(
            "intervaltree/node.py",
            "                if iv.contains_point(greatest_child.x_center):\n",
            "                if iv.begin == greatest_child.x_center:\n",
        ),
    ),
)


def case_named(name: str) -> Case:
    """Return the case with this name."""
    return next(case for case in CASES if case.name == name)


def module_of(case: Case) -> Any:
    """Import and return the case's test module. The package that it tests must be installed."""
    return importlib.import_module(f"{_HERE}.checks.{case.name}")


def test_of(case: Case, **terms: Any) -> Any:
    """Return the case as a Hypothesis test without parameters, with `terms` as its settings."""
    from hypothesis import settings

    from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection

    module, chosen = module_of(case), settings(**terms)
    if hasattr(module, "Machine"):
        return inspection.machine_test(module.Machine, settings=chosen)
    return chosen(module.test)


def replace(plant: Plant, site_packages: pathlib.Path) -> None:
    """Apply a replacement to an installed package, without changing hard links to the old file.

    Raise ValueError unless the old text occurs exactly once.
    """
    path = site_packages / plant.file
    text = path.read_text(encoding="utf-8")
    if text.count(plant.old) != 1:
        raise ValueError(f"{plant.old!r} does not occur exactly once in {path.name}")
    # Never write in place, because uv hard-links one file into its cache and all environments.
    draft = path.with_suffix(".draft")
    draft.write_text(text.replace(plant.old, plant.new), encoding="utf-8")
    draft.replace(path)
