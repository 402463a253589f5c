"""Finds out what an exported test needs in order to call the test that is being replayed."""

from __future__ import annotations

import dataclasses
import inspect
import sys
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.engines.choices.meaning.running_case import body_of
from fuzzfarm.harness.engines.choices.meaning.sources import is_name, source_of, source_of_call
from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.workers.protocol.case_log import GivenSite
from fuzzfarm.targets.support.libraries import pytest_internals
from fuzzfarm.targets.support.libraries.hypothesis_internals import inspection
from fuzzfarm.targets.support.unpatched import unpatched

_SET_UPS: Final = (
    "setup_module",
    "teardown_module",
    "setup_function",
    "teardown_function",
    "setUpModule",
    "tearDownModule",
)
_UNCOPIED_MARKS: Final = ("parametrize", "hypothesis", "skip", "skipif", "xfail")


@unpatched
def site_of(item: Any, function: Any, test: Any) -> dict[str, Any]:
    """Return the record of the `GivenSite` of a `@given` function, whose body is `test`."""
    strategies = inspection.strategies_of(function)
    body = body_of(test)
    site = GivenSite(
        is_machine=test.__name__ == inspection.MACHINE_LOOP,
        is_async=inspect.iscoroutinefunction(body),
        data=[name for name, strategy in strategies.items() if repr(strategy) == "data()"],
        file=body.__code__.co_filename,
        line=body.__code__.co_firstlineno,
        own_module=body.__module__,
        own_name=body.__qualname__,
    )
    if item is not None:
        site = _in_suite(site, item, body)
    return dataclasses.asdict(site)


def _in_suite(site: GivenSite, item: Any, body: Any) -> GivenSite:
    import pytest

    root, module = str(item.config.rootpath), item.module.__name__
    folders = [path for path in sys.path if f"{path}/".startswith(f"{root}/")]
    if is_name(module):
        folders.insert(0, str(item.path.parents[module.count(".")]))
    else:
        module, folders = item.path.stem, [str(item.path.parent), *folders]
    classes = [node.name for node in item.listchain() if isinstance(node, pytest.Class)]
    owner, modules, machine = ".".join([module, *classes]), {module}, ""
    if site.is_machine:
        factory = inspection.machine_factory_of(body)
        machine, needed, *_ = source_of(factory, {})
        modules |= needed
    name = item.originalname
    marks = [*_parameters(item, f"{owner}.{name}", modules), *_marks(item, modules)]
    return dataclasses.replace(
        site,
        root=root,
        folders=[path for path in folders if not ownership.INSTALLED_FILE.search(f"{path}/")],
        modules=sorted(modules),
        module=module,
        owner=owner,
        name=name,
        machine=machine,
        is_inner=not hasattr(item.function, "hypothesis"),
        takes_self=inspect.ismethod(item.obj),
        parameters=pytest_internals.parameters_of(item),
        marks=marks,
        fixtures=[*_fixtures(item)],
    )


def _marks(item: Any, modules: set[str]) -> Iterator[str]:
    for mark in item.iter_markers():
        source = source_of_call(dict, mark.args, mark.kwargs, {})
        if mark.name not in _UNCOPIED_MARKS and source.text:
            modules |= source.modules
            call = source.text.removeprefix("dict")
            yield f"pytest.mark.{mark.name}{'' if call == '()' else call}"


def _parameters(item: Any, test: str, modules: set[str]) -> Iterator[str]:
    """Yield marks that select the item's parameters."""
    values = dict(item.callspec.params) if hasattr(item, "callspec") else {}
    sources = {name: source_of(value, {}) for name, value in values.items()}
    exact = {name for name, source in sources.items() if source.text and not source.is_guess}
    for node, mark in item.iter_markers_with_node("parametrize"):
        names, rows = [
            *mark.args,
            *map(mark.kwargs.get, ("argnames", "argvalues")[len(mark.args) :]),
        ][:2]
        names = names.replace(",", " ").split() if isinstance(names, str) else names
        if node is item and not exact.issuperset(names) and len(mark.args) > 1:
            # A value without an expression is taken from the original mark.
            row = next(
                (at for at, row in enumerate(rows) if _has(row, [*map(values.get, names)])), 0
            )
            original = f"{test}.pytestmark[{item.function.pytestmark.index(mark)}]"
            yield (
                f"pytest.mark.parametrize({mark.args[0]!r}, [list({original}.args[1])[{row}]], "
                f"indirect={mark.kwargs.get('indirect', False)!r})"
            )
            exact.difference_update(names)
        elif node is item.parent and item.cls is not None:  # the exported class inherits the mark
            exact.difference_update(names)
    for name in sorted(exact):
        modules |= sources[name].modules
        indirect = "" if pytest_internals.is_direct_parameter(item, name) else ", indirect=True"
        yield f"pytest.mark.parametrize({name!r}, [{sources[name].text}]{indirect})"


def _has(row: Any, wanted: list[object]) -> bool:
    import pytest

    if type(row) is type(pytest.param()):
        row = row.values
    if len(wanted) == 1 and row is wanted[0]:
        return True
    return isinstance(row, tuple | list) and [*map(id, row)] == [*map(id, wanted)]


def _fixtures(item: Any) -> Iterator[tuple[str, str]]:
    """Yield the `conftest.py`, or "" for the test's module, and the name of each needed fixture."""
    functions = {id(inspect.unwrap(fixture)) for fixture in pytest_internals.fixtures_of(item)}
    plugins = dict(item.config.pluginmanager.list_name_plugin())
    files = [str(folder / "conftest.py") for folder in reversed(item.path.parents)]
    modules = {file: plugins[file] for file in files if file in plugins} | {"": item.module}
    for file, module in modules.items():
        for name, value in vars(module).items():
            is_wrapper = "__wrapped__" in getattr(value, "__dict__", ())
            if (name in _SET_UPS and not file) or (
                is_wrapper and id(inspect.unwrap(value)) in functions
            ):
                yield file, name
