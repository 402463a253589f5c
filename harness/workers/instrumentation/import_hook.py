"""Instruments the modules of a subject when they are imported.

`atheris.instrument_imports` works on whole top-level packages, so it would instrument all of the
farm's `targets` together with a reference subject. These finders select by module prefix or by
file.
"""

from __future__ import annotations

import importlib.machinery
import sys
import types
from collections.abc import Callable, Iterable, Sequence
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import late_imports, native_counters, omissions
from fuzzfarm.harness.workers.instrumentation.patch_cache import CALLS, Hooks
from fuzzfarm.harness.workers.instrumentation.variants import Rewrite, SubjectModule
from fuzzfarm.targets.support.unpatched import unpatched

COMPILED: Final = (
    "compiled extensions have no Python bytecode, so they give no coverage "
    "unless `fuzz instrument` builds them"
)
FOREIGN: Final = "code that is loaded without source or by another import hook gives no coverage"


@unpatched
def plain_code(name: str, path: str) -> types.CodeType:
    """Return the code of a source file as Python would import it."""
    loader = importlib.machinery.SourceFileLoader(name, path)
    return loader.get_code(name) or loader.source_to_code(loader.get_data(path), path)


class Loader(importlib.machinery.SourceFileLoader):
    """Loads a source file with instrumentation."""

    def __init__(self, name: str, path: str, rewrite: Rewrite | None, hooks: Hooks) -> None:
        super().__init__(name, path)
        self._rewrite = rewrite
        self._hooks = hooks

    def get_code(self, fullname: str) -> types.CodeType:
        """Return the instrumented code of the module."""
        path = self.get_filename(fullname)
        source = SubjectModule(self.name, path, plain_code(self.name, path), self._rewrite)
        return source.instrument(self._hooks)

    @property
    def exec_module(self) -> Callable[[types.ModuleType], None]:
        """The method that runs a module. As a property, it adds no frame to ordinary imports."""
        return late_imports.observed(super().exec_module)


class Finder:
    """An import finder that instruments the modules named by `prefixes` and their submodules."""

    def __init__(
        self, prefixes: Sequence[str], rewrite: Rewrite | None = None, hooks: Hooks = CALLS
    ) -> None:
        self.prefixes = tuple(prefixes)
        self.rewrite = rewrite
        self.hooks = hooks
        self._searching: set[str] = set()

    def covers(self, name: str) -> bool:
        """Return whether a module is one of the prefixes or lies below one."""
        return any(name == prefix or name.startswith(prefix + ".") for prefix in self.prefixes)

    def wants(self, name: str, _path: str) -> bool:
        """Return whether the module in this file is to be instrumented."""
        return self.covers(name)

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: types.ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        """Return a spec with an instrumenting loader, or None for other modules and those without
        source.
        """
        if not self.covers(fullname):
            return None
        spec = importlib.machinery.PathFinder.find_spec(fullname, path, target)
        # An editable install may have a finder of its own.
        return self._patching(spec or self._ask_others(fullname, path, target))

    def _ask_others(
        self, fullname: str, path: Sequence[str] | None, target: types.ModuleType | None
    ) -> importlib.machinery.ModuleSpec | None:
        """Return the spec that the finders after this one have for a module."""
        if fullname in self._searching or self not in sys.meta_path:
            return None
        self._searching.add(fullname)  # one of them may ask all finders again
        try:
            finders = sys.meta_path[sys.meta_path.index(self) + 1 :]
            able = (finder for finder in finders if hasattr(finder, "find_spec"))
            specs = (finder.find_spec(fullname, path, target) for finder in able)
            return next((spec for spec in specs if spec is not None), None)
        finally:
            self._searching.discard(fullname)

    def _patching(
        self, spec: importlib.machinery.ModuleSpec | None
    ) -> importlib.machinery.ModuleSpec | None:
        if spec is None or not spec.has_location or not self.wants(spec.name, spec.origin or ""):
            return None
        loader: Any = spec.loader
        if type(loader) is importlib.machinery.SourceFileLoader:
            spec.loader = Loader(loader.name, loader.path, self.rewrite, self.hooks)
        elif type(loader) is not Loader:
            if late_imports.have_begun():  # earlier ones are reported once the subject is loaded
                report_without_source(spec.name, spec.origin or "")
            return None
        return spec


class ProjectFinder(Finder):
    """A finder that instruments modules below `prefixes` or accepted by `is_own`, whichever other
    finder locates them.
    """

    def __init__(
        self,
        prefixes: Sequence[str],
        is_own: Callable[[str], bool],
        rewrite: Rewrite | None = None,
        hooks: Hooks = CALLS,
    ) -> None:
        super().__init__(prefixes, rewrite, hooks)
        self._is_own = is_own

    @unpatched
    def wants(self, name: str, path: str) -> bool:
        """Return whether the module in this file belongs to the project or to its workspace."""
        from fuzzfarm.targets.frontends.pytest.distribution import is_local_source

        if name.partition(".")[0] == "fuzzfarm":
            return False
        return self.covers(name) or self._is_own(path) or is_local_source(path)

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: types.ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        """Return a spec with an instrumenting loader, or None for other modules and those without
        source.
        """
        return self._patching(self._ask_others(fullname, path, target))


def report_without_source(name: str, path: str) -> None:
    """Report a module of the subject that cannot be instrumented because its source is not
    available.
    """
    if native_counters.covers(path):
        return
    is_compiled = not path or path.endswith(tuple(importlib.machinery.EXTENSION_SUFFIXES))
    omissions.report("module", [name], COMPILED if is_compiled else FOREIGN)


def finders() -> Iterable[Finder]:
    """Return the finders that are installed in this process."""
    return [finder for finder in sys.meta_path if isinstance(finder, Finder)]


def install_project(
    modules: Sequence[str],
    is_own: Callable[[str], bool],
    rewrite: Rewrite | None = None,
    hooks: Hooks = CALLS,
) -> None:
    """Instrument a project, the other packages of its workspace and its tests at their import.

    pytest's own finder comes first. It rewrites the assertions of tests and of packages that have a
    plugin, so these are instrumented where pytest executes them.
    """
    from fuzzfarm.targets.frontends.pytest.distribution import local_modules
    from fuzzfarm.targets.support.inventory.package_files import is_test
    from fuzzfarm.targets.support.libraries import pytest_internals

    finder = ProjectFinder((*modules, *local_modules()), is_own, rewrite, hooks)

    def execute(code: types.CodeType, namespace: dict[str, Any]) -> None:
        name, path = namespace["__name__"], code.co_filename
        # Instrumenting thousands of tests that do not use Hypothesis would waste time.
        if finder.wants(name, path) and (_uses_hypothesis(code) or not is_test(name, path)):
            source = SubjectModule(name, path, code)
            late_imports.observed(lambda: exec(source.instrument(hooks), namespace))()
        else:
            exec(code, namespace)

    theirs = [pytest_internals.is_rewriting_finder(other) for other in sys.meta_path]
    sys.meta_path.insert(theirs.index(True) + 1 if any(theirs) else 0, finder)
    pytest_internals.execute_modules_with(execute)


def _uses_hypothesis(code: types.CodeType) -> bool:
    return any(name.partition(".")[0] == "hypothesis" for name in code.co_names)


def install(prefixes: Sequence[str], rewrite: Rewrite | None = None, hooks: Hooks = CALLS) -> None:
    """Instrument these modules when they are imported. `preloaded` handles those already imported.

    `hooks` selects how the instrumented code reports branches and comparisons.
    """
    if not any(type(other) is Finder and other.prefixes == tuple(prefixes) for other in finders()):
        sys.meta_path.insert(0, Finder(prefixes, rewrite, hooks))
