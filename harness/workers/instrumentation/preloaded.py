"""Instruments modules of the subject that were imported before the import hook was installed.

The code of their functions is replaced in place. Importing them again would create duplicate
classes, and earlier importers would keep using the old ones.
"""

from __future__ import annotations

import sys
import types
from collections.abc import Callable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.harness.workers.instrumentation import (
    code_versions,
    code_words,
    exclusions,
    import_hook,
    omissions,
)
from fuzzfarm.harness.workers.instrumentation.import_hook import Finder, ProjectFinder
from fuzzfarm.harness.workers.instrumentation.patch_cache import Hooks
from fuzzfarm.harness.workers.instrumentation.variants import Rewrite, SubjectModule, sources
from fuzzfarm.targets.support.effort import clock
from fuzzfarm.targets.support.inventory.package_files import is_test
from fuzzfarm.targets.support.processes.handlers import is_nested

CHANGED: Final = (
    "a plugin or an import hook loaded such code before the farm did, and changed it; "
    "disable that, for example with pytest's `-p no:NAME`"
)
MACHINERY: Final = "the farm itself needs such code to instrument and to observe the subject"
_MACHINERY: Final = Finder(
    (
        "__main__",
        "atheris",
        "fuzzfarm.harness",
        "fuzzfarm.targets.support.libraries",
        "importlib",
        "signal",
    )
)
Handler = Callable[[int, types.FrameType | None], None]

_shared: Final[list[tuple[Any, types.CodeType]]] = []
"""The instrumented functions of the standard library, each with its plain code."""
_seen: Final[set[str]] = set()


def instrument_all() -> None:
    """Instrument the subject's modules that the finders missed, and report those that cannot be
    instrumented.
    """
    missed = [(finder, *one) for finder in import_hook.finders() for one in _missed(finder)]
    if not missed:
        return
    functions = _functions_of([namespace for *_, namespace in missed])
    for finder, name, path, namespace in missed:
        own = functions[id(namespace)]
        if (source := _source_of(name, path, finder.rewrite, own)) is not None:
            omissions.report("function", _instrument(source, finder.hooks, own), CHANGED)


def instrument_on_demand(modules: Sequence[tuple[str, dict[str, Any]]], hooks: Hooks) -> None:
    """Instrument modules that an input has executed, each given by its name and namespace."""
    functions = _functions_of([namespace for _, namespace in modules])
    for name, namespace in modules:
        own = functions[id(namespace)]
        if (source := _source_of(name, code_words.file_of(namespace), None, own)) is not None:
            source.is_on_demand = True
            _instrument(source, hooks, own)


def _functions_of(namespaces: Sequence[dict[str, Any]]) -> dict[int, list[Any]]:
    """Return the functions that were defined in each namespace, by the namespace's `id`."""
    functions: dict[int, list[Any]] = {id(namespace): [] for namespace in namespaces}
    for function in code_versions.all_functions():
        if (defined := functions.get(id(function.__globals__))) is not None:
            defined.append(function)
    return functions


def _missed(finder: Finder) -> Iterator[tuple[str, str, dict[str, Any]]]:
    """Yield the name, path and namespace of each module with source that was imported without this
    finder.
    """
    is_project = isinstance(finder, ProjectFinder)
    for name, namespace in code_words.namespaces():
        if name in sources or name in _seen or not (is_project or finder.covers(name)):
            continue
        path = code_words.file_of(namespace)
        if not (finder.wants(name, path) if path else name in sys.builtin_module_names):
            continue
        is_alias = namespace.get("__name__") != name
        is_waiting = type(namespace.get("__loader__")) is import_hook.Loader  # as with LazyLoader
        if is_alias or is_waiting:
            continue
        if is_project and (not path or _MACHINERY.covers(name) or is_test(name, path)):
            continue
        _seen.add(name)
        if _MACHINERY.covers(name):
            omissions.report("module", [name], MACHINERY)
        elif path.endswith(".py"):
            yield name, path, namespace
        else:
            import_hook.report_without_source(name, path)


def _source_of(
    name: str, path: str, rewrite: Rewrite | None, functions: list[Any]
) -> SubjectModule | None:
    """Return the `SubjectModule` of the module with these functions, or report that it has none."""
    try:
        plain = import_hook.plain_code(name, path)
    except (OSError, SyntaxError, ValueError):  # it is in an archive, or not written in Python
        import_hook.report_without_source(name, path)
        return None
    # A frozen module has no file name, and a replay must show the same frames.
    files = {function.__code__.co_filename for function in functions}
    frozen = [file for file in files if file.startswith("<frozen ")]
    return SubjectModule(name, path, _renamed(plain, frozen[0]) if frozen else plain, rewrite)


def _renamed(code: types.CodeType, file: str) -> types.CodeType:
    """Return the code, and all code within it, with another file name."""
    return exclusions.replaced(code, lambda inner: _renamed(inner, file)).replace(co_filename=file)


def _instrument(source: SubjectModule, hooks: Hooks, functions: list[Any]) -> list[str]:
    """Replace the code of a module's functions. Return the names of those that were modified."""
    source.instrument(hooks)
    # Code objects compare by content, so code that was modified has no match and is left alone.
    owners = {code: one for one in source.functions for code in one.plain_codes()}
    locations = {(code.co_qualname, code.co_firstlineno) for code in owners}
    # Swapping code slows a function down, and only a run that must repeat needs it for all.
    is_swapped = clock.is_counted or not source.is_on_demand
    is_standard = source.name.partition(".")[0] in sys.stdlib_module_names
    changed = set()
    for function in functions:
        own = function.__code__
        try:
            owner = owners.get(own)
        except TypeError:  # an import hook has added constants that have no hash
            owner = None
        if owner is not None:
            if is_standard and is_swapped:
                _shared.append((function, own))
            owner.adopt(function)
        elif own.co_filename == source.path and (own.co_qualname, own.co_firstlineno) in locations:
            changed.add(f"{source.name}.{own.co_qualname}")
    return sorted(changed)


def unobserved(handler: Handler) -> Handler:
    """Return a signal handler whose use of the standard library leaves no coverage.

    Handlers run in the middle of an execution, at moments that depend on a clock. A signal is
    dropped while its own handler runs.
    """

    def handle(number: int, frame: types.FrameType | None) -> None:
        if is_nested(HANDLER, number, frame):
            return
        current = [function.__code__ for function, _ in _shared]
        for function, plain in _shared:
            function.__code__ = plain
        try:
            handler(number, frame)
        finally:
            for (function, _), code in zip(_shared, current, strict=True):
                function.__code__ = code

    return handle


HANDLER = unobserved(lambda _number, _frame: None).__code__
"""The code through which every such handler is called."""
