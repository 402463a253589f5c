"""Describes a function or class under test to the supervisor, which does not import it."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import pathlib
import sys
import typing
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.discovery import default_subjects
from fuzzfarm.targets.frontends.pyfunction import describing, django_settings, names, naming
from fuzzfarm.targets.frontends.pyfunction.names import Name
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.kit import parts
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.project_files import Inventory
from fuzzfarm.targets.support.inventory.roles import suggests_tests
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.toolkit import contracts, features, injection
from fuzzfarm.targets.toolkit.contracts import Contract
from fuzzfarm.targets.toolkit.kinds import Described, Subject
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.program import settings as program_settings
from fuzzfarm.targets.toolkit.references import load

_NOT_UNDER_TEST: Final = frozenset(("fuzzfarm", "pytest", "hypothesis", "typing_extensions"))
MEMORY_MIB: Final = 1024
_LIMITS: Final = {**injection.limits_of({"no-detect": [injection.ALL]}), "memory_mib": MEMORY_MIB}
_BRIDGES: Final = frozenset(("subprocess", "ctypes", "cffi"))
"""The modules through which an adapter reaches code in another language."""
_ERRORS: Final = ("allow", "only_allow")
_TRAITS: Final = ("provides", "lacks")
"""The lists that every entry may have, in addition to the features of its target."""
_METHODS: Final = "methods"
"""The table that an entry may have if the interface of its target lists `OPERATIONS`."""


def describe(subject: Subject, argument: str) -> Subject:
    """Complete a target's `code` subject. Raise FarmError for a wrong name or declaration."""
    return _without_unfit_checks(_described(subject, argument))


def describe_shipped(subject: Subject) -> Subject:
    """Complete a built-in subject that is tested like the user's code."""
    text, options = user_code.split_options(subject.shipped)
    name = names.required(text)
    declared, entry = _declarations(subject, name, options)
    facts = Described(
        project=subject.package or "reference",
        settings={
            **entry,
            "module": name.module,
            "qualname": name.qualname,
            # Compiled code has no frames, so its exceptions appear in those of the adapter.
            "own": list(dict.fromkeys((name.module, *subject.instrument))),
            "declarations": features.declarations(declared),
        },
        limits=_LIMITS,
        reserves_memory=subject.reserves_memory,
    )
    by_name = _by_name(subject, declared, entry)
    return _without_unfit_checks(dataclasses.replace(subject, described=facts, by_name=by_name))


def _without_unfit_checks(subject: Subject) -> Subject:
    if subject.unfit_checks is None:
        return subject
    unfit = load(subject.unfit_checks)(subject.described)
    return dataclasses.replace(subject, without_checks={**subject.without_checks, **unfit})


def _described(subject: Subject, argument: str) -> Subject:
    text, options = user_code.split_options(argument)
    if entry_of_program := default_subjects.program_named(subject.of_target, text):
        return _of_program(subject, entry_of_program, options)
    folders = options.pop(naming.FOLDER, [])
    name = naming.located(names.required(text), folders, may_be_target=False)
    declared, entry = _declarations(subject, name, options)
    function = describing.describe(user_code.with_options(str(name), {naming.FOLDER: folders}))
    assert function.described is not None, "a function is always described"
    adapted = _adapted_modules(name, folders)
    own = tuple(dict.fromkeys((*function.instrument, *(module.name for module in adapted))))
    more_folders = [module.folder for module in adapted if module.folder]
    import_folders = tuple(dict.fromkeys((*function.described.folders, *more_folders)))
    facts = Described(
        project=function.described.project,
        settings={
            **function.described.settings,
            **entry,
            "own": list(own),
            "session_set_up": _set_up(
                import_folders, FunctionSettings.of(function.described.settings)
            ),
            "declarations": features.declarations(declared),
        },
        limits=_LIMITS,
        folders=import_folders,
        source=function.described.source,
        definition=function.described.definition,
        reserves_memory=subject.reserves_memory or _calls_other_languages(name, folders),
    )
    return dataclasses.replace(
        subject,
        summary=f"the target {subject.of_target} on {name}",
        package=function.package,
        instrument=own,
        requires=function.requires,
        describe=None,
        described=facts,
        by_name=_by_name(subject, declared, entry),
    )


def _set_up(folders: Sequence[str], settings: FunctionSettings) -> list[str]:
    """Return the statements after which Python can import the code in the project's root."""
    paths = [*map(pathlib.Path, folders)]
    statements = []
    if settings.django and not django_settings.is_script(settings.django):
        paths.append(django_settings.import_folder(user_code.project_root(), settings.django))
        variable = f'os.environ["DJANGO_SETTINGS_MODULE"] = {literal(settings.django)}'
        statements.append(f"import django, os; {variable}; django.setup()")
    names = [name for name in dict.fromkeys(map(user_code.portable, paths)) if name != "."]
    if names:
        statements.insert(0, f"import sys; sys.path[:0] = {literal(names)}")
    return statements


def _of_program(
    subject: Subject, entry: default_subjects.Entry, options: Mapping[str, Sequence[str]]
) -> Subject:
    program = entry.program
    target = subject.of_target
    assert program is not None, "the caller has checked that"
    assert subject.interfaces is not None, "each target that takes code takes a program"
    name = names.required(program.subject)
    declared, settings = _declarations(subject, name, options, is_program=True)
    if program.operation:
        offered = [interface.name for interface in load(subject.interfaces)]
        if program.operation not in offered:
            raise FarmError(
                f"{entry.where}: there is no operation {program.operation!r}: "
                f"choose from {', '.join(offered)}"
            )
    for key in features.only_for_python(declared):
        if getattr(declared, key.replace("-", "_")):
            raise FarmError(f"{entry.where}: only Python code can be tested for {key}: remove it")
    facts = Described(
        project=program.name,
        settings={
            **settings,
            "module": name.module,
            "qualname": name.qualname,
            "declarations": features.declarations(declared),
            program_settings.SETTING: program.to_record(),
            program_settings.INTERFACES: subject.interfaces,
        },
        limits=_LIMITS,
    )
    return dataclasses.replace(
        subject,
        summary=f"the target {target} on the program {program.name}",
        describe=None,
        described=facts,
        by_name=_by_name(subject, declared, settings),
        without_checks={
            key: f"only Python code can be tested for {key}"
            for key in features.only_for_python(declared)
        },
    )


def _by_name(subject: Subject, declared: object, settings: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the checks that neither a feature nor a threshold has switched on."""
    thresholds = parts.terms_of(subject).thresholds
    wanted = {check for key, check in thresholds.items() if key in settings}
    wanted |= {check for check in subject.by_name if getattr(declared, check, False)}
    return tuple(check for check in subject.by_name if check not in wanted)


def _declarations(
    subject: Subject, name: Name, options: Mapping[str, Sequence[str]], *, is_program: bool = False
) -> tuple[Any, dict[str, Any]]:
    """Return the features, and the settings for the contract and the allowed errors.

    The selection's options replace the project's settings.
    """
    kind, traits, operations, thresholds = parts.terms_of(subject)
    common: list[tuple[str, Any, Any]] = [("shape", str, features.feature(""))]
    common += ((key, tuple[str, ...], features.feature(())) for key in _ERRORS)
    common += ((key, tuple[str, ...], features.feature((), traits)) for key in _TRAITS)
    common += ((key, int, features.feature(0)) for key in thresholds)
    if operations and not is_program:
        common.append((_METHODS, dict[str, Any], dataclasses.field(default_factory=dict)))
    entry_class = dataclasses.make_dataclass("Entry", common, bases=(kind,), frozen=True)
    table, where = _merged_table(subject.of_target, name, options)
    hints = typing.get_type_hints(entry_class)
    for key, value in table.items():
        if isinstance(value, str) and hints.get(key.replace("-", "_")) == tuple[str, ...]:
            table[key] = value.split(",")
    parsed: Any = read(entry_class, table, where, dashes=True)
    features.require_valid(parsed, where)
    values = {key.replace("_", "-"): value for key, value in dataclasses.asdict(parsed).items()}
    settings: dict[str, Any] = {}
    for key in _ERRORS:
        spelled = key.replace("_", "-")
        settings[spelled] = naming.exception_names(key, values.pop(spelled))
    for key in thresholds:
        if number := values.pop(key.replace("_", "-")):
            settings[key] = number
    if methods := values.pop(_METHODS, None):
        settings[contracts.METHOD_NAMES] = _methods(methods, operations, where)
    provides, lacks = (frozenset(values.pop(key)) for key in _TRAITS)
    shape = values.pop("shape")
    written = {key: table[key] for key in values if key in table}
    settings[contracts.SETTING] = Contract(shape, provides - lacks, lacks, written).to_record()
    return features.declared(kind, written), settings


def _merged_table(
    target: str, name: Name, options: Mapping[str, Sequence[str]]
) -> tuple[dict[str, Any], str]:
    """Return a subject's entry with the selection's options, and the place that errors name."""
    table: dict[str, Any] = {}
    where = f"{target}@{name}"
    for entry in default_subjects.entries().get(target, ()):
        if user_code.split_options(entry.subject)[0] == str(name):
            table = {key.replace("_", "-"): value for key, value in entry.declarations.items()}
            if not options:
                where = entry.where
    for key, texts in options.items():
        outer, _, operation = key.partition(".")
        if outer == _METHODS and operation and isinstance(table.get(_METHODS, {}), dict):
            table[_METHODS] = {**table.get(_METHODS, {}), operation: ",".join(texts)}
        else:
            table[key.replace("_", "-")] = _value(texts)
    return table, where


def _methods(table: Mapping[str, object], operations: Sequence[str], where: str) -> dict[str, str]:
    """Return the setting `methods`. Raise FarmError for an unknown operation or a wrong value."""
    found = {}
    for key, name in table.items():
        operation = key.replace("-", "_")
        if operation not in operations:
            raise FarmError(
                f"{where}: methods has the unknown operation {key!r}: use {', '.join(operations)}"
            )
        if not isinstance(name, str) or not (name.isidentifier() or not name):
            raise FarmError(
                f'{where}: methods.{key} = {name!r} is no method name: give one, or "" for none'
            )
        found[operation] = name
    return found


def _value(texts: Sequence[str]) -> object:
    """Return the value of an option in a selection as the settings would have it."""
    text = ",".join(texts) or "true"
    with contextlib.suppress(ValueError):
        return json.loads(text)
    return text


def _calls_other_languages(name: Name, folders: Sequence[str]) -> bool:
    module = locating.find(name.module, locating.search_folders(folders))
    return module is not None and not _BRIDGES.isdisjoint(locating.imports_of(module))


def _adapted_modules(name: Name, folders: Sequence[str]) -> list[locating.Module]:
    """Return the packages that an adapter imports, which are the real code under test.

    A module of one of the project's libraries is no adapter, so its dependencies stay foreign.
    """
    search = locating.search_folders(folders)
    module = locating.find(name.module, search)
    if module is None or module.file is None or "site-packages" in module.file.parts:
        return []
    if module.name.partition(".")[0] in sys.stdlib_module_names or _is_in_library(module):
        return []
    imported = set(locating.imports_of(module)) - _NOT_UNDER_TEST - sys.stdlib_module_names
    found = (locating.find(package, search) for package in sorted(imported))
    return [package for package in found if package is not None]


def _is_in_library(module: locating.Module) -> bool:
    file = pathlib.Path(module.file or "")
    root = user_code.project_root()
    if locating.is_loose(module):
        return False
    if not file.is_relative_to(root):
        return True
    packages = Inventory(root).public_packages
    is_public = any(file.is_relative_to(package.location) for package in packages)
    return is_public and not suggests_tests(file.relative_to(root))
