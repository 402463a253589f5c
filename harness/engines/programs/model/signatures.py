"""Reads the parameters of a callable from its signature, its hints and its docstring."""

from __future__ import annotations

import builtins
import inspect
import re
import typing
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model.sites import EMPTY, Site
from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.arguments import is_hazardous
from fuzzfarm.targets.frontends.pyfunction.callee import Parameter, namespace_of

_TYPES: Final = re.compile(r"\b(str|int|float|bool|bytes|list|dict|tuple|set)(?:ing|eger|ean)?\b")
_QUOTED: Final = re.compile(r"""(?<!\w)(["'])([\w.+-]{1,24})\1""")


class Signature:
    """The sites of one function. Classes that inherit a method share them."""

    def __init__(self, function: Any, skip: int) -> None:
        """Read the parameters without the first `skip`."""
        self.positional: list[Site] = []
        self.named: dict[str, Site] = {}
        """The parameters that may be given by keyword, and the keywords that tests have used."""
        self.rest: Site | None = None
        """The site of `*args`."""
        self.required: list[Site] = []
        self.is_tested = False
        self.is_hidden = False
        """Whether the function does not show its parameters."""
        try:
            declared = [*inspect.signature(function).parameters.values()]
        except (TypeError, ValueError):  # a function in C may have no signature
            declared, self.is_hidden = [], True
        if skip and declared and declared[0].kind is not declared[0].VAR_POSITIONAL:
            del declared[0]
        namespace = namespace_of(function) if declared else {}
        things = (
            function,
            getattr(function, "__init__", None) if isinstance(function, type) else "",
        )
        text = "\n".join(inspect.getdoc(it) or "" for it in things if it)
        for index, it in enumerate(declared):
            if it.kind is not it.VAR_KEYWORD:
                self._add(it, _site(it, namespace, text, is_main=index == 0))

    def _add(self, declared: inspect.Parameter, site: Site) -> None:
        if declared.kind is declared.VAR_POSITIONAL:
            self.rest = site
            return
        if declared.kind is not declared.KEYWORD_ONLY:
            self.positional.append(site)
        if declared.kind is not declared.POSITIONAL_ONLY:
            self.named[site.name] = site
        if site.default is EMPTY:
            self.required.append(site)

    def site(self, slot: int | str) -> Site:
        """Return the site of a keyword, or of a position that does not count the receiver."""
        if isinstance(slot, str):
            if slot not in self.named:
                self.named[slot] = Site(slot, default=None)
            return self.named[slot]
        while self.rest is None and len(self.positional) <= slot:
            index = len(self.positional)
            self.positional.append(Site(f"argument {index + 1}", is_main=index == 0))
        return (
            self.positional[slot] if self.rest is None or slot < len(self.positional) else self.rest
        )

    def options(self, given: int) -> list[Site]:
        """Return the optional parameters that may be added to `given` positional arguments."""
        taken = self.positional[:given]
        free = (it for it in self.named.values() if it.default is not EMPTY and it not in taken)
        return [it for it in free if not is_hazardous(Parameter(it.name))]


def _site(
    declared: inspect.Parameter, namespace: dict[str, Any], text: str, *, is_main: bool
) -> Site:
    name = re.escape(declared.name)
    # Sphinx, Google and NumPy all begin a parameter's paragraph with its name.
    start = rf"(?m)^( *)(?:[:@](?:param|type|arg) ([\w\[\], ]+ )?{name}:|{name}( *\(.*?\))? *[:-] )"
    found = [*re.finditer(rf"{start}(.*)((?:\n\1 +.*)*)", text)]
    hint = (
        EMPTY if declared.annotation is EMPTY else hints.evaluated(declared.annotation, namespace)
    )
    if hint is EMPTY and declared.kind is not declared.VAR_POSITIONAL:
        typed = (it[2] or it[3] or (it[4] if re.search("type | : ", it[0]) else "") for it in found)
        kinds = tuple(getattr(builtins, it) for it in _TYPES.findall(" ".join(typed))[:1])
        hint = typing.Union[kinds] if kinds else EMPTY  # noqa: UP007 - it takes a tuple
    site = Site(declared.name, hint, declared.default, is_main)
    if declared.default is not EMPTY and not is_main:
        site.words = [*dict.fromkeys(word for it in found for _, word in _QUOTED.findall(it[0]))]
    return site
