"""Applies the setting `skip`, and finds the entries of a package's settings that match nothing."""

from __future__ import annotations

import contextlib
import fnmatch
import functools
import pathlib
import re
import sys
import types
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.settings import TABLE, FunctionSettings
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import own_files
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.spelling import did_you_mean
from fuzzfarm.targets.toolkit import remarks

_DEFINITION: Final = re.compile(r"^([ \t]*)(?:async +)?(?:def|class) +(\w+)", re.MULTILINE)
_GLOB: Final = re.compile(r"[*?\[]")


def dotted(entry: str, own: Iterable[str]) -> str:
    """Return an entry as a dotted pattern. A path loses the folders above the modules `own`.

    >>> dotted("./src/shop/admin.py::Store.wipe()", ["shop"]), dotted("shop:wipe", ["shop"])
    ('shop.admin.Store.wipe', 'shop.wipe')
    """
    module, _, name = re.sub(r"\(.*\)$", "", entry.strip()).replace("\\", "/").partition(":")
    if "/" in module or module.endswith(".py"):
        parts = [part for part in module.removesuffix(".py").split("/") if part != "__init__"]
        tops = {prefix.partition(".")[0] for prefix in own}
        if "src" in parts and "src" not in tops:
            parts = parts[parts.index("src") + 1 :]
        first = next((index for index, part in enumerate(parts) if part in tops), 0)
        module = ".".join(parts[first:])
    return ".".join(re.findall(r"[^.:\s]+", f"{module}.{name}"))


class Skipped:
    """The callables that programs never call, under any of their names."""

    def __init__(self, settings: FunctionSettings, api: Api, resolve: Callable[[str], Any]) -> None:
        self._settings, self._api, self._resolve = settings, api, resolve
        self._tops = {prefix.partition(".")[0] for prefix in settings.own}
        self._patterns: list[str] = []
        self._unmatched: dict[str, str] = {}
        """The entries that match nothing, each with its dotted form."""
        self.covers = functools.cache(self._covers)
        """Return whether the callable `MODULE:QUALNAME` is skipped."""
        for entry in settings.skip:
            self._add(entry)

    def check_settings(self) -> None:
        """Raise FarmError if an entry of `skip` matches nothing, and name other unused entries.

        Only a search calls this, because a replay may run on code from before the entry.
        """
        for entry, pattern in self._unmatched.items():
            if not self._settings.is_release:
                hint = did_you_mean(pattern, self._known, 0.75) or self._by_last_name(pattern)
                raise FarmError(
                    f"`skip` in [{TABLE}]: {entry!r} matches nothing, so nothing was fuzzed: "
                    + (hint or "write MODULE:NAME, or remove the entry")
                )
            remarks.remark(f"entry of `skip` that matches nothing in this release ({entry})")
        for label in self._settings.false_properties:
            kind, *callables = label.split(" ")
            is_known = properties.is_kind(kind) and callables and all(map(self._exists, callables))
            if self._settings.is_package and not is_known:
                remarks.remark(f"entry of `false-properties` that matches nothing ({label})")

    def _add(self, entry: str) -> None:
        pattern = dotted(entry, self._settings.own)
        self._patterns.append(pattern)
        if (others := self._other_names(pattern)) is not None:
            self._patterns += others
        elif _matches_any(self._known, pattern) or self._is_of_other_package(pattern):
            return
        elif _matches_any(self._known, f"*.{pattern}"):  # its package is left out
            self._patterns.append(f"*.{pattern}")
        elif not self._may_be_elsewhere(pattern, entry):
            self._unmatched[entry] = pattern

    def _other_names(self, pattern: str) -> list[str] | None:
        """Return the names of the object with this exact name, or None if there is none."""
        parts = pattern.split(".")
        if parts[0] not in self._tops:
            return None
        for length in range(len(parts), 0, -1):
            module, rest = ".".join(parts[:length]), parts[length:]
            if module in sys.modules and not rest:
                # A package may replace its submodule with the function of the same name.
                return [*self._names_of(":".join(module.rsplit(".", 1)))]
            if module in sys.modules:
                name = f"{module}:{'.'.join(rest)}"
                if self._object(name) is None:
                    return None
                return [*self._names_of(name)]
            if found := locating.find(module, sys.path):
                return _defined_in(found, rest)
        return None

    def _is_of_other_package(self, pattern: str) -> bool:
        """Return whether an entry is the full name of something else in the project."""
        top, dot, _ = pattern.partition(".")
        # A bare name may be that of a script as well as of a function.
        return bool(dot) and top not in self._tops and _matches_any(self._unloaded, pattern)

    def _may_be_elsewhere(self, pattern: str, entry: str) -> bool:
        """Return whether an entry is meant for code that this job has not imported."""
        top, dot, _ = pattern.partition(".")
        tops = {name.partition(".")[0] for name in self._unloaded} - self._tops
        if top not in self._tops:
            is_other = dotted(entry, tops).partition(".")[0] in tops
            is_installed = top.isidentifier() and locating.find(top, sys.path)
            if is_installed or (dot and is_other):
                return True  # the job of that package checks it
        return _matches_any(self._unloaded, pattern) or _matches_any(self._unloaded, f"*.{pattern}")

    def _exists(self, qualname: str) -> bool:
        pattern = f"*.{qualname}"
        return _matches_any(self._known, pattern) or _matches_any(self._unloaded, pattern)

    def _by_last_name(self, pattern: str) -> str:
        last = pattern.rpartition(".")[2]
        near = (name for name in self._known if did_you_mean(last, name.split(".")[-1:], 0.8))
        return did_you_mean(pattern, near, 0.0)

    def _covers(self, name: str) -> bool:
        if not self._patterns:
            return False
        spellings = [*self._names_of(name)]
        if any(_matches_any(spellings, pattern) for pattern in self._patterns):
            return True
        # A release may lack a name, so a typo is no error there, but must not cause a call either.
        if any(did_you_mean(typo, spellings, 0.9) for typo in self._unmatched.values()):
            return True
        inherited = [*self._inherited_names(name)]
        return any(fnmatch.filter(inherited, pattern) for pattern in self._patterns)

    def _object(self, name: str) -> Any:
        try:
            return self._resolve(name)
        except Exception:  # a lazy module may raise anything
            return None

    def _names_of(self, name: str) -> Iterator[str]:
        """Yield a callable's given name, its public name and the name of its definition."""
        yield name.replace(":", ".")
        module, _, qualname = name.partition(":")
        first, dot, rest = qualname.partition(".")
        yield from (known + dot + rest for known in self._of(self._object(f"{module}:{first}")))

    def _inherited_names(self, name: str) -> Iterator[str]:
        """Yield the names that a method has in the class which defines it."""
        path, _, attribute = name.rpartition(".")
        if ":" not in path:
            return
        owner = self._object(path)
        for base in getattr(owner, "__mro__", ()):
            if attribute in vars(base):
                same = [key for key, value in vars(base).items() if value is vars(base)[attribute]]
                yield from (f"{known}.{key}" for known in self._of(base) for key in same)
                return

    def _of(self, thing: Any) -> Iterator[str]:
        if id(thing) in self._api.names:
            yield self._api.names[id(thing)].replace(":", ".")
        qualname = getattr(thing, "__qualname__", "<")
        if "<" not in qualname:  # the wrappers of a decorator all have one name
            yield f"{getattr(thing, '__module__', '')}.{qualname}"

    @functools.cached_property
    def _known(self) -> set[str]:
        """The dotted names of the public and private callables in the imported modules."""
        found = {member.name for member in self._api.members.values()}
        found.update(self._api.method_names())
        for home, module in list(sys.modules.items()):
            if not self._api.is_own_module(home):
                continue
            for name, thing in list(getattr(module, "__dict__", {}).items()):
                is_class = issubclass(type(thing), type)
                if (is_class or type(thing) is types.FunctionType) and thing.__module__ == home:
                    found.add(f"{home}:{name}")
                    found.update(f"{home}:{name}.{key}" for key in vars(thing))
        return {spelling for name in found for spelling in self._names_of(name)}

    @functools.cached_property
    def _unloaded(self) -> set[str]:
        """The dotted names that the other modules of the project and of the package define."""
        packages = (sys.modules.get(prefix) for prefix in self._settings.own)
        folders = [folder for package in packages for folder in getattr(package, "__path__", ())]
        found: set[str] = set()
        for file in _python_files([self._settings.settings_folder, *folders]):
            with contextlib.suppress(OSError, FarmError):
                module = locating.module_of_file(file)[0]
                if not (module in sys.modules and self._api.is_own_module(module)):
                    found.update(_definitions(module, file.read_text("utf-8", "replace")))
        return found


def _matches_any(known: Iterable[str], pattern: str) -> bool:
    globs = (pattern, f"{pattern}.*")
    return any(fnmatch.fnmatchcase(name, glob) for name in known for glob in globs)


def _defined_in(module: locating.Module, parts: list[str]) -> list[str] | None:
    """Return the other names of an object in a module that was not imported, or None."""
    if not parts or _GLOB.search(parts[0]):
        return []
    sources = Sources(sys.path)
    found = sources.lookup(module, parts[0])
    if found is not None:
        return [".".join((found.module.name, getattr(found.node, "name", parts[0]), *parts[1:]))]
    known = sources.names(module)
    if known is None or parts[0] in known:
        return []
    return None


def _python_files(folders: Iterable[str]) -> Iterator[pathlib.Path]:
    for folder in folders:
        yield from own_files(pathlib.Path(folder), ".py")


def _definitions(module: str, text: str) -> Iterator[str]:
    """Yield the names of a module, of its functions and classes, and of their members."""
    yield module
    outer = module
    for indent, name in _DEFINITION.findall(text):
        if indent:
            yield f"{outer}.{name}"
        else:
            outer = f"{module}.{name}"
            yield outer
