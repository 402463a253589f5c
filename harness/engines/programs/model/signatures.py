"""Reads the parameters of a callable from its signature, its hints and its docstring."""

from __future__ import annotations

import builtins
import inspect
import re
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.harness.engines.programs.model import extension_points
from fuzzfarm.harness.engines.programs.model.sites import EMPTY, ValueSite
from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.arguments import is_hazardous
from fuzzfarm.targets.frontends.pyfunction.callee import Parameter, namespace_of
from fuzzfarm.targets.support import signatures

_TYPES: Final = re.compile(r"\b(str|int|float|bool|bytes|list|dict|tuple|set)(?:ing|eger|ean)?\b")
_QUOTED: Final = re.compile(r"""(?<!\w)(["'])([\w.+-]{1,24})\1""")


class Signature:
    """The sites of one function. Classes that inherit a method share them."""

    def __init__(self, function: Any, skip: int) -> None:
        """Read the parameters without the first `skip`."""
        self.positional: list[ValueSite] = []
        self.named: dict[str, ValueSite] = {}
        """The parameters that may be given by keyword, and the keywords that tests have used."""
        self.rest: ValueSite | None = None
        """The site of `*args`."""
        self.required: list[ValueSite] = []
        self.is_tested = False
        self.is_hidden = False
        """Whether the function does not show its parameters."""
        try:
            declared = [*signatures.signature(function).parameters.values()]
        except (TypeError, ValueError):  # a function in C may have no signature
            declared = []
            self.is_hidden = True
        if skip and declared and declared[0].kind is not declared[0].VAR_POSITIONAL:
            del declared[0]
        if not declared:
            return
        namespace = namespace_of(function)
        text = _documentation(function)
        for index, parameter in enumerate(declared):
            if parameter.kind is not parameter.VAR_KEYWORD:
                self._add(parameter, _site(parameter, namespace, text, is_main=index == 0))

    def _add(self, declared: inspect.Parameter, site: ValueSite) -> None:
        if declared.kind is declared.VAR_POSITIONAL:
            self.rest = site
            return
        if declared.kind is not declared.KEYWORD_ONLY:
            self.positional.append(site)
        if declared.kind is not declared.POSITIONAL_ONLY:
            self.named[site.name] = site
        if site.default is EMPTY:
            self.required.append(site)

    def site(self, slot: int | str) -> ValueSite:
        """Return the site of a keyword, or of a position that does not count the receiver."""
        if isinstance(slot, str):
            if slot not in self.named:
                self.named[slot] = ValueSite(slot, default=None)
            return self.named[slot]
        if self.rest is not None and slot >= len(self.positional):
            return self.rest
        while len(self.positional) <= slot:
            index = len(self.positional)
            self.positional.append(ValueSite(f"argument {index + 1}", is_main=index == 0))
        return self.positional[slot]

    def options(self, given: int) -> list[ValueSite]:
        """Return the optional parameters that may be added to `given` positional arguments."""
        taken = self.positional[:given]
        free = (
            site for site in self.named.values() if site.default is not EMPTY and site not in taken
        )
        return [site for site in free if not is_hazardous(Parameter(site.name))]


def without_parameters() -> None:
    """Declare the parameters of a step that takes no arguments."""


_Small = int | float | bool | str | list[int] | None


def like_a_callback(
    *arguments: _Small | Callable[..., Any],
    a: _Small = 0,
    b: _Small = 0,
    value: _Small = 0,
    flag: _Small = 0,
) -> None:
    """Declare the parameters for a returned function that may pass its arguments to a callback."""


def signature_of(function: Any, skip: int) -> Signature:
    """Return the signature of a function, with its callbacks marked."""
    signature = Signature(function, skip)
    parameters = {*signature.positional, *signature.named.values()}
    if signature.rest is not None:
        parameters.add(signature.rest)
    extension_points.mark_callbacks(function, parameters)
    return signature


def _documentation(function: Any) -> str:
    """Return the docstring of a function, or those of a class and of its `__init__`."""
    documented = [function]
    if isinstance(function, type):
        documented.append(getattr(function, "__init__", None))
    return "\n".join(inspect.getdoc(thing) or "" for thing in documented if thing)


def _site(
    declared: inspect.Parameter, namespace: dict[str, Any], text: str, *, is_main: bool
) -> ValueSite:
    name = re.escape(declared.name)
    # Sphinx, Google and NumPy all begin a parameter's paragraph with its name.
    start = rf"(?m)^( *)(?:[:@](?:param|type|arg) ([\w\[\], ]+ )?{name}:|{name}( *\(.*?\))? *[:-] )"
    paragraphs = [*re.finditer(rf"{start}(.*)((?:\n\1 +.*)*)", text)]
    hint = declared.annotation
    if hint is not EMPTY:
        hint = hints.evaluated(hint, namespace)
    if hint is EMPTY and declared.kind is not declared.VAR_POSITIONAL:
        hint = _documented_type(paragraphs)
    site = ValueSite(declared.name, hint, declared.default, is_main)
    site.knows(site.is_option)  # an odd default or hint must fail now, and not during the search
    if declared.default is not EMPTY and not is_main:
        quoted = (word for paragraph in paragraphs for _, word in _QUOTED.findall(paragraph[0]))
        site.words = [*dict.fromkeys(quoted)]
    return site


def _documented_type(paragraphs: list[re.Match[str]]) -> Any:
    """Return the first built-in type that a parameter's paragraphs declare, or `EMPTY`."""
    for paragraph in paragraphs:
        before_name, in_parentheses, after_name = paragraph.group(2, 3, 4)
        declaration = before_name or in_parentheses or ""
        if not declaration and re.search("type | : ", paragraph[0]):
            declaration = after_name  # as in `:type size: int` and `size : int`
        if found := _TYPES.search(declaration):
            return getattr(builtins, found[1])
    return EMPTY
