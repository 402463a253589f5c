"""Finds the inverse, the input format and a reference implementation of a parser by their names."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.suggesting.candidates import (
    Candidate,
    parameters,
)
from fuzzfarm.targets.frontends.pyfunction.suggesting.scores import (
    hint_of,
    main_parameter,
    words_of,
)
from fuzzfarm.targets.frontends.pyfunction.suggesting.symbols import Definition, Package, Symbol

_OPPOSITES: Final = {
    "load": ("dump",),
    "decode": ("encode",),
    "unpack": ("pack",),
    "deserialize": ("serialize",),
    "unmarshal": ("marshal",),
    "decompress": ("compress",),
    "unescape": ("escape",),
    "unquote": ("quote",),
    "from": ("to",),
    "parse": ("unparse", "serialize", "dumps", "dump", "stringify", "format"),
    "read": ("write",),
}
_LOSSY: Final = re.compile(r"(?i)human|pretty|\bround(?:ed|s|ing)?\b(?![ -]trip)|approximat")
FORMATS: Final = {
    "json": r"\w*json5?",
    "toml": r"\w*toml\w*",
    "cbor": r"\w*cbor2?",
    "msgpack": r"\w*msgpack|messagepack",
    "sql": r"sql(?:parse|glot)?",
    "cron": r"(?:py)?cron(?:iter|sim|tab)?",
    "resp": r"resp[23]",
    "jsonpath": r"jsonpath",
    "cookie": r"cookies?",
    "wasm": r"(?:py)?wasm",
    "asn1": r"(?:py)?asn1",
}
"""The names of packages, modules and functions that reveal each format."""
_WHOLE_INPUT: Final = re.compile(
    r"(?:safe|parse|loads?|decode|unpackb?|deserialize|from|read|split|format|tokenize|string"
    r"|bytes|text|one|is|valid|validate|expand)*"
)
_REFERENCES: Final = {
    "json": ("json:loads", r"(?:u|or|simple|rapid|my|fast|py)?json"),
    "toml": ("tomllib:loads", r".*"),
}
"""The standard library's parser of a format, and the names of those that should agree with it."""


def inverse_of(candidate: Candidate, package: Package) -> str | None:
    """Return the function of the same module that turns a parser's result back into its input."""
    for qualname, found in _namesakes(candidate, package):
        body = package.body_of(found)
        if body is None:
            if candidate.body is None and candidate.last != "load":  # `dump` needs a file
                return qualname
            continue
        positional, required = parameters(body)
        is_method = "." in qualname and not body.scope.is_static
        fits = not required if is_method else bool(positional) and len(required) <= 1
        other = Candidate(candidate.module, qualname, body)
        reformats = "parse" in candidate.last and hint_of(main_parameter(other)) == "str"
        if fits and not reformats and not _LOSSY.search(other.docstring.partition("\n\n")[0]):
            return qualname
    return None


def _namesakes(candidate: Candidate, package: Package) -> Iterator[tuple[str, Symbol]]:
    """Yield the names and meanings of the callables that are named like the inverse."""
    module, body = candidate.module, candidate.body
    is_lazy = body and any(
        isinstance(it, ast.Yield | ast.YieldFrom) for it in ast.walk(body.scope.node)
    )
    if candidate.needs_instance or candidate.is_class or is_lazy:
        return
    owner = candidate.qualname.rpartition(".")[0]
    result = package.result(body)
    if not owner and isinstance(result, Definition) and package.lookup(module, result.scope.name):
        classes = ["", result.scope.name]
    else:
        classes = [owner]
    for verb, opposites in _OPPOSITES.items():
        for opposite in opposites if verb in candidate.last else ():
            name = candidate.last.replace(verb, opposite, 1)
            if verb == "parse" and "dump" in name and package.lookup(module, "loads"):
                continue  # it belongs to `loads`, and `parse` may return something else
            for around in classes:
                scope = package.lookup(module, around) if around else Definition(module)
                if found := package.attribute(scope, name):
                    yield f"{around}.{name}".lstrip("."), found


def format_of(candidate: Candidate) -> str | None:
    """Return the format that a function reads, if its name or its module's name reveals one."""
    if re.fullmatch(r"\w*dns\w*\.(?:message|packet)\.from_(?:wire|bytes)", _path(candidate)):
        return "dns"
    own = words_of(candidate.last)
    for name, pattern in FORMATS.items():
        rest = [word for word in own if not re.fullmatch(pattern, word)]
        is_named = any(re.fullmatch(pattern, word) for word in words_of(_path(candidate)))
        is_part = "." in candidate.name and not re.search(pattern, _tail(candidate))
        # `parse_key` in a TOML library reads only a part of a document.
        if is_named and not is_part and _WHOLE_INPUT.fullmatch("".join(rest)):
            return name
    return None


def reference_of(candidate: Candidate, format_name: str | None) -> str | None:
    """Return the function of the standard library that should give the same results."""
    if format_name not in _REFERENCES or candidate.qualname != "loads":
        return None
    reference, pattern = _REFERENCES[format_name]
    is_same = any(re.fullmatch(pattern, word) for word in words_of(candidate.module.module_name))
    return reference if is_same and candidate.name != reference else None


def _path(candidate: Candidate) -> str:
    return f"{candidate.module.module_name}.{candidate.qualname}"


def _tail(candidate: Candidate) -> str:
    return _path(candidate).partition(".")[2].lower()
