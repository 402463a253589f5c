"""One version of the small project `lab`, as data."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Mapping

PACKAGE = "lab"
STABLE_FUNCTION = "size"
"""A function of the package that no edit touches, so that there is always something to call."""


class Layout(enum.Enum):
    """The way in which a module provides its functions."""

    PLAIN = "defines its functions"
    GUARDED = "defines its functions under `if not TYPE_CHECKING`"
    IMPORTED = "imports its functions from the sibling package"
    WRAPPED = "wraps functions of the sibling package"


class Caller(enum.Enum):
    """Something outside the package that names a function, and follows it when it moves."""

    TEST = "a plain test"
    PROPERTY = "a Hypothesis test"
    ENTRY = "a `functions` entry"


@dataclasses.dataclass(frozen=True)
class Function:
    name: str
    module: int
    keyword: str = ""
    offset: int = 0
    """A number that is added to each result."""
    has_bug: bool = False
    is_reworded: bool = False
    callers: frozenset[Caller] = frozenset()


@dataclasses.dataclass(frozen=True)
class Module:
    name: str
    is_exported: bool = False
    """Whether the package's `__init__.py` imports the functions."""
    layout: Layout = Layout.PLAIN
    is_broken: bool = False

    @property
    def is_public(self) -> bool:
        return "._" not in self.name

    @property
    def implementation(self) -> str:
        """The name of the module with the bodies of the functions."""
        return f"_{self.name}" if self.layout in (Layout.IMPORTED, Layout.WRAPPED) else self.name


@dataclasses.dataclass(frozen=True)
class Project:
    """Modules and functions by numbers, which outlast renames. A bug has its function's number."""

    modules: Mapping[int, Module]
    functions: Mapping[int, Function]
    next_number: int
    has_application: bool = False
    has_application_bug: bool = False

    @property
    def is_importable(self) -> bool:
        return not any(module.is_broken and module.is_exported for module in self.modules.values())

    @property
    def broken_modules(self) -> set[str]:
        return {module.name for module in self.modules.values() if module.is_broken}

    @property
    def bugs(self) -> set[int]:
        """The bugs that a call can reach."""
        return {number for number in self.names().values() if self.functions[number].has_bug}

    def module_of(self, function: int) -> Module:
        return self.modules[self.functions[function].module]

    def functions_in(self, module: int) -> dict[int, Function]:
        return {key: value for key, value in self.functions.items() if value.module == module}

    def public_name(self, function: int) -> str:
        """Return the MODULE:FUNCTION that tests and settings use."""
        module = self.module_of(function)
        return f"{PACKAGE if module.is_exported else module.name}:{self.functions[function].name}"

    def site(self, function: int) -> tuple[str, ...]:
        """Return the modules on the stack of a bug, on which its crash ID may depend."""
        module = self.module_of(function)
        # The statement of a wrapper has the function's name and its keyword.
        called = self.functions[function]
        wrapper = (
            [module.name, called.name, called.keyword] if module.layout is Layout.WRAPPED else []
        )
        return (*wrapper, module.implementation)

    def names(self, *, private: bool = False) -> dict[str, int]:
        """Return the function behind each MODULE:FUNCTION that can be imported."""
        names = {}
        for number, function in self.functions.items():
            module = self.module_of(number)
            if module.is_broken or not self.is_importable:
                continue
            names[self.public_name(number)] = number
            if module.is_public or private:
                names[f"{module.name}:{function.name}"] = number
            if private:
                names[f"{module.implementation}:{function.name}"] = number
        return names


FIRST = Project(
    modules={1: Module("lab.core", is_exported=True), 2: Module("lab.words")},
    functions={3: Function("measure3", 1, keyword="extra"), 4: Function("measure4", 2)},
    next_number=5,
)
