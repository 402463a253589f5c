"""Parses the name of a function, `MODULE:FUNCTION[@PACKAGE==VERSION]`, and imports the function."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterable
from typing import Any, Final

from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.spelling import did_you_mean
from fuzzfarm.targets.toolkit.references import import_module

FORM: Final = "MODULE:FUNCTION, FILE.py:FUNCTION or MODULE:FUNCTION@PACKAGE==VERSION"
_DOTTED: Final = r"[^\W\d]\w*(?:\.[^\W\d]\w*)*"
_NAME: Final = re.compile(
    rf"(?P<module>[^:]+\.py|[\w.-]+):(?P<qualname>{_DOTTED})"
    r"(?:@(?P<package>[A-Za-z0-9][\w.-]*)==(?P<version>[\w.!+-]+))?"
)


@dataclasses.dataclass(frozen=True, slots=True)
class Name:
    """The name of a function. `package` and `version` are empty unless a release is pinned."""

    module: str
    qualname: str
    package: str = ""
    version: str = ""
    revision: str = ""
    """The Git revision from which `--same-as` takes the function."""

    def __str__(self) -> str:
        return f"{self.unpinned}@{self.pin}" if self.pin else self.unpinned

    @property
    def pin(self) -> str:
        """The release as `PACKAGE==VERSION`, or the revision, or "" for the current code."""
        return f"{self.package}=={self.version}" if self.version else self.revision

    @property
    def unpinned(self) -> str:
        """The name without a release."""
        return f"{self.module}:{self.qualname}" if self.qualname else self.module


def parse(text: str) -> Name | None:
    """Return the name in the text, or None if the text has another form."""
    found = _NAME.fullmatch(text)
    if found is None or ("" in found["module"].split(".") and not found["module"].endswith(".py")):
        return None
    package = canonical(found["package"] or "")
    return Name(found["module"], found["qualname"], package, found["version"] or "")


def required(text: str, where: str = "") -> Name:
    """Return the name in the text. Raise FarmError, which begins with `where`, if it is none."""
    name = parse(text)
    if name is None:
        raise FarmError(f"{where}{text!r} is not the name of a function: write {FORM}")
    return name


def counterpart(text: str, where: str = "") -> Name:
    """Return the name as `required` does, but also accept `MODULE:FUNCTION@REVISION`."""
    function, _, revision = text.partition("@")
    if parse(text) is None and re.fullmatch(r"[^\s=-][^\s=]*", revision):
        return dataclasses.replace(required(function, where), revision=revision)
    return required(text, where)


def canonical(package: str) -> str:
    """Return the normalized name of a distribution (PEP 503)."""
    return re.sub(r"[-_.]+", "-", package).lower()


def resolve(name: Name) -> tuple[Any, Any]:
    """Import a function, and return the module or class that holds it, and the function.

    Raise FarmError if the name does not exist or cannot be called.
    """
    owner, thing = None, import_module(name.module, name.unpinned)
    parts = name.qualname.split(".")
    for index, part in enumerate(parts):
        if not hasattr(thing, part):
            holder = f"{name.module}:{'.'.join(parts[:index])}".rstrip(":")
            raise unknown_function(name, holder, part, dir(thing))
        owner, thing = thing, getattr(thing, part)
    if not callable(thing):
        raise FarmError(
            f"{name.unpinned} is a {type(thing).__name__}, which cannot be called: name a "
            "function, a method or a class"
        )
    return owner, thing


def unknown_function(name: Name, holder: str, missing: str, known: Iterable[str]) -> FarmError:
    """Return the error for an attribute that a module or class lacks."""
    public = [it for it in known if not it.startswith("_") or missing.startswith("_")]
    package = name.module.partition(".")[0]
    hint = did_you_mean(missing, public) or f"`fuzz suggest {package}` lists functions to fuzz"
    return FarmError(f"{holder} has no {missing!r}: {hint}")
