"""Instruments exactly the modules that a subject names, by atheris' bytecode patching.

`atheris.instrument_imports` works on whole top-level packages, which would instrument the farm's
own `targets` together with a reference subject; this finder goes by module prefix.
"""

from __future__ import annotations

import ast
import functools
import importlib.machinery
import sys
import types
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from fuzzfarm.harness.children import monitor, patches
from fuzzfarm.harness.children.patches import CALLS, Hooks
from fuzzfarm.targets.errors import FarmError


def _kept(code: types.CodeType, maker: str, hooks: Hooks) -> types.CodeType:
    """The code of a module, whose branches are told to whoever asks for them."""
    if not monitor.has_atheris():
        return monitor.watched(code)
    return patches.code_of(code.co_filename, lambda: code, [maker], hooks) or code


def _uses_hypothesis(code: types.CodeType) -> bool:
    """Whether a module imports it: thousands of other tests would cost time for nothing."""
    return any(name.partition(".")[0] == "hypothesis" for name in code.co_names)


Rewrite = Callable[[bytes, str], ast.Module]
"""Function from source and path to what is compiled in its place."""


class Loader(importlib.machinery.SourceFileLoader):
    """Loads source (or its cached bytecode) and patches the code object."""

    def __init__(self, name: str, path: str, rewrite: Rewrite | None, hooks: Hooks) -> None:
        super().__init__(name, path)
        self._rewrite = rewrite
        self._hooks = hooks

    def path_stats(self, path: str) -> Mapping[str, Any]:
        """OSError: no bytecode of Python's own is read, which is of the source as it is, and may be
        a second old; `patches` keeps better."""
        raise OSError(path)

    def source_to_code(  # type: ignore[override]  # its own has a private parameter
        self, data: Any, path: Any, **terms: Any
    ) -> types.CodeType:
        """Compile the source as it is to be."""
        if self._rewrite is not None:
            data = self._rewrite(data, path)
        code: types.CodeType = super().source_to_code(data, path, **terms)
        return code

    def get_code(self, fullname: str) -> types.CodeType | None:
        """The code of a module with its hooks; None when it has no source."""
        compile_ = functools.partial(super().get_code, fullname)
        if monitor.has_atheris():
            makers = [] if self._rewrite is None else [self._rewrite.__code__.co_filename]
            path = self.get_filename(fullname)
            return patches.code_of(path, compile_, makers, self._hooks)
        code = compile_()
        return None if code is None else monitor.watched(code)

    def quiet(self) -> Loader:
        """Loader of the same module, with the same branches, whose comparisons are not told."""
        return Loader(self.name, self.path, self._rewrite, self._hooks._replace(compares=False))


class Finder:
    """Finds the modules named by `prefixes` (and all below them) through the usual path finder."""

    def __init__(
        self, prefixes: Sequence[str], rewrite: Rewrite | None = None, hooks: Hooks = CALLS
    ) -> None:
        self._prefixes = tuple(prefixes)
        self._rewrite = rewrite
        self._hooks = hooks

    def covers(self, name: str) -> bool:
        """Whether a module is to be instrumented."""
        return any(name == prefix or name.startswith(prefix + ".") for prefix in self._prefixes)

    def covers_as(self, other: Finder) -> bool:
        """Whether it covers what another one does."""
        return self._prefixes == other._prefixes

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: types.ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        """The spec with a patching loader; None for what is not covered, or has no source."""
        if not self.covers(fullname):
            return None
        spec: Any = importlib.machinery.PathFinder.find_spec(fullname, path, target)
        if spec is None or type(spec.loader) is not importlib.machinery.SourceFileLoader:
            return None
        spec.loader = Loader(spec.loader.name, spec.loader.path, self._rewrite, self._hooks)
        found: importlib.machinery.ModuleSpec = spec
        return found


class ProjectFinder:
    """Finds the modules of a project through whatever finder has them: those below `modules`, and
    those whose file `is_own`."""

    def __init__(
        self,
        modules: Sequence[str],
        is_own: Callable[[str], bool],
        rewrite: Rewrite | None = None,
        hooks: Hooks = CALLS,
    ) -> None:
        self._hooks = hooks
        self._named = Finder(modules)
        self._is_own = is_own
        self._rewrite = rewrite
        self._asked = False

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: types.ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        """The spec with a patching loader; None for what is not the project's, or has no source."""
        if self._asked:
            return None
        self._asked = True  # what is asked below may ask all finders again
        try:
            place = sys.meta_path.index(self)
            finders = sys.meta_path[place + 1 :]
            specs = (finder.find_spec(fullname, path, target) for finder in finders)
            spec: Any = next((spec for spec in specs if spec is not None), None)
        finally:
            self._asked = False
        if spec is None or type(spec.loader) is not importlib.machinery.SourceFileLoader:
            return None
        if not (self._named.covers(fullname) or self._is_own(spec.loader.path)):
            return None
        spec.loader = Loader(spec.loader.name, spec.loader.path, self._rewrite, self._hooks)
        found: importlib.machinery.ModuleSpec = spec
        return found


def install_project(
    modules: Sequence[str],
    is_own: Callable[[str], bool],
    rewrite: Rewrite | None = None,
    hooks: Hooks = CALLS,
) -> None:
    """Instrument a project and its tests when they are imported, behind pytest's own finder, which
    rewrites assertions: what that loads is instrumented where it is executed."""
    from _pytest.assertion import rewrite as rewriting

    def execute(code: types.CodeType, namespace: dict[str, Any]) -> None:
        watched = is_own(code.co_filename) and _uses_hypothesis(code)
        exec(_kept(code, rewriting.__file__, hooks) if watched else code, namespace)

    theirs = [isinstance(finder, rewriting.AssertionRewritingHook) for finder in sys.meta_path]
    finder = ProjectFinder(modules, is_own, rewrite, hooks)
    sys.meta_path.insert(theirs.index(True) + 1 if any(theirs) else 0, finder)
    module: Any = rewriting
    module.exec = execute


def install(prefixes: Sequence[str], rewrite: Rewrite | None = None, hooks: Hooks = CALLS) -> None:
    """Instrument these modules when they are imported; they must not be imported yet, unless they
    were to be instrumented before. `hooks`: what they tell.

    FarmError when one already is: its coverage would silently be missing.
    """
    finder = Finder(prefixes, rewrite, hooks)
    if any(isinstance(other, Finder) and other.covers_as(finder) for other in sys.meta_path):
        return
    early = sorted(name for name in sys.modules if finder.covers(name))
    if early:
        raise FarmError(
            f"cannot instrument {', '.join(early)}: imported before the subject; name only modules "
            "of the subject in `instrument`"
        )
    sys.meta_path.insert(0, finder)
