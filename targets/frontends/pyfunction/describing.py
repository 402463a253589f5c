"""Describes a named function to the supervisor, which does not import it."""

from __future__ import annotations

import dataclasses
import functools
import pathlib
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction import (
    METHODS,
    TARGET,
    names,
    preparation,
)
from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.naming import FOLDER, PACKAGE
from fuzzfarm.targets.frontends.pyfunction.settings import (
    FunctionSettings,
    allowed_in_functions,
    of_project,
)
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.toolkit import formats, injection
from fuzzfarm.targets.toolkit.kinds import Described, Inputs, Subject
from fuzzfarm.targets.toolkit.references import is_dotted

_HERE: Final = "fuzzfarm.targets.frontends.pyfunction"
_SINGLE: Final = ("format", "inverse", "same-as", PACKAGE, METHODS)
_REPEATED: Final = ("allow", "only-allow", "root", "no-detect", FOLDER)


def describe(argument: str) -> Subject:
    """Return the subject for `MODULE:FUNCTION?OPTIONS`. Raise FarmError if that is malformed."""
    return _describe(argument, pathlib.Path.cwd())


def collect(subject: Subject) -> Iterator[bytes]:
    """Yield the seeds of the function's format."""
    settings = FunctionSettings.of_subject(subject)
    if name := settings.format:
        yield from formats.FORMATS[name].seed_inputs()


@functools.cache
def _describe(argument: str, _working_directory: pathlib.Path) -> Subject:
    text, options = user_code.split_options(argument)
    name = Name(text, "") if is_dotted(text) else names.required(text)
    single = _single_values(text, options)
    search = locating.search_folders(options.get(FOLDER, ()))
    module = None if single[PACKAGE] else locating.find(name.module, search)
    own = _own_modules(name, module, search)
    package = single[PACKAGE] or _distribution(name, module)
    partners = [names.counterpart(single[key]) for key in ("inverse", "same-as") if single[key]]
    local = [module, *(_local_partner(it, name, search) for it in partners)]
    wrapped = _wrapped(module, partners, search)
    own = tuple(dict.fromkeys((*own, *(it.name for it in wrapped))))
    format_name = single["format"] and formats.named(single["format"])
    settings: dict[str, Any] = {
        "module": name.module,
        "qualname": name.qualname,
        "own": list(own),
        "file": str(module.file) if module and module.folder and module.file else "",
        "format": format_name,
        "inverse": single["inverse"],
        "same-as": single["same-as"],
        **{key: options.get(key, []) for key in ("allow", "only-allow", "root")},
        **({METHODS: True} if single[METHODS] else {}),
        **preparation.needs(),
        **of_project(),
        "is_release": bool(single[PACKAGE]),
    }
    if not name.qualname:
        settings |= _of_package(own, module)
    described = Described(
        project=names.canonical(name.module.partition(".")[0]),
        settings=settings,
        limits=injection.limits_of(options if name.qualname else {"no-detect": [injection.ALL]}),
        folders=tuple(dict.fromkeys(it.folder for it in (*local, *wrapped) if it and it.folder)),
        files=tuple(str(it.file) for it in local[1:] if it and it.folder and it.file),
        identity=name.unpinned,
        source=str(module.file) if module and module.file else "",
        definition=name.qualname.rpartition(".")[2],
        other_release=next((it.pin for it in partners if it.pin), ""),
    )
    is_released = module is None or "site-packages" in str(module.file)
    return dataclasses.replace(
        TARGET.subjects["name"],
        summary=f"the {'function' if name.qualname else 'package'} {name.unpinned}",
        package=package,
        instrument=own,
        requires=(package,) if package and is_released else (),
        inputs=_inputs(name, format_name),
        describe=None,
        described=described,
    )


def _of_package(own: Sequence[str], module: locating.Module | None) -> dict[str, Any]:
    """Return the further settings of a whole package."""
    settings: dict[str, Any] = {}
    if allowed := allowed_in_functions():
        settings["allowed_in"] = allowed
    if module is not None and "site-packages" not in str(module.file):
        internals = Inventory(user_code.project_root()).internals_of(module.name)
        if siblings := [package.name for package in internals if package.name not in own]:
            settings |= {"own": [*own, *siblings], "siblings": siblings}
    return settings


def _single_values(text: str, options: Mapping[str, Sequence[str]]) -> dict[str, str]:
    for key, values in options.items():
        if key not in (*_SINGLE, *_REPEATED):
            known = ", ".join(sorted((*_SINGLE, *_REPEATED)))
            raise FarmError(f"{text}: there is no option {key!r}: choose from {known}")
        if key in _SINGLE and len(values) > 1:
            raise FarmError(f"{text}: the option {key} has {len(values)} values: give one")
    return {key: "".join(options.get(key, ())) for key in _SINGLE}


def _own_modules(
    name: Name, module: locating.Module | None, search: Sequence[str]
) -> tuple[str, ...]:
    """Return the prefixes of the modules that are the code under test."""
    if module is not None and locating.is_loose(module):
        return locating.with_neighbours(module)
    own = [locating.package_of(name.module, search, is_narrow=not name.qualname)]
    # A package may only export what another one defines, as `attrs` does.
    sources, first = Sources(search), name.qualname.partition(".")[0]
    if module is None:
        return tuple(own)
    if first:
        found = sources.lookup(module, first)
        return tuple(
            dict.fromkeys(
                (*own, *([locating.package_of(found.module.name, search)] if found else []))
            )
        )
    distribution = user_code.distribution_of(name.module.partition(".")[0])
    if not distribution or _imports_no_sibling(module, distribution):
        return tuple(own)  # following each export would parse most of a large package
    exported = filter(
        None, (sources.lookup(module, it) for it in sorted(sources.names(module) or ()))
    )
    homes = {locating.package_of(it.module.name, search) for it in exported}
    own += sorted(it for it in homes if user_code.distribution_of(it) == distribution)
    return tuple(dict.fromkeys(own))


def _imports_no_sibling(module: locating.Module, distribution: str) -> bool:
    """Return whether a top-level package evidently imports nothing else of its distribution."""
    if "." in module.name or module.file is None or module.file.stem != "__init__":
        return False
    siblings = frozenset(user_code.top_level_names(distribution) - {module.name})
    package = Package(module.name, module.file.parent)
    sources = map(package.signs, package.modules.values())
    return not any(signs.may_import(siblings) and signs.uses(siblings) for signs in sources)


def _wrapped(
    module: locating.Module | None, partners: Sequence[Name], search: Sequence[str]
) -> list[locating.Module]:
    """Return the libraries behind a wrapper that is compared with itself in another version."""
    other = next((it for it in partners if it.pin), None)
    if module is None or other is None or not locating.is_loose(module):
        return []
    if other.version and not locating.is_loose(locating.find(other.module, search) or module):
        return []
    imported = (it for it in locating.imports_of(module) if it not in sys.stdlib_module_names)
    root = user_code.project_root()

    def is_compared(library: locating.Module) -> bool:
        file = library.file or pathlib.Path()
        distribution = user_code.distribution_of(library.name) or library.name
        is_local = file.is_relative_to(root) and "site-packages" not in file.parts
        return is_local or names.canonical(distribution) == other.package

    return [it for name in imported if (it := locating.find(name, search)) and is_compared(it)]


def _distribution(name: Name, module: locating.Module | None) -> str | None:
    top = name.module.partition(".")[0]
    if (module is not None and module.folder) or top in sys.stdlib_module_names:
        return None
    found = user_code.distribution_of(top)
    return found and names.canonical(found)


def _local_partner(partner: Name, name: Name, search: Sequence[str]) -> locating.Module | None:
    """Return the module of `--inverse` or `--same-as`, unless it comes with something else."""
    is_same_package = partner.module.partition(".")[0] == name.module.partition(".")[0]
    found = None if is_same_package else locating.find(partner.module, search)
    return found if found and (not partner.pin or locating.is_loose(found)) else None


def _inputs(name: Name, format_name: str) -> Inputs:
    dictionary = formats.FORMATS[format_name].dictionary_path() if format_name else None
    return Inputs(
        user_code.corpus_name(name.unpinned, name.unpinned),
        mutate=f"{_HERE}.calling:Prepared.mutate" if format_name else None,
        tokens=f"{_HERE}.layout:tokens",
        dictionary=dictionary,
        collect=f"{_HERE}.describing:collect",
    )
