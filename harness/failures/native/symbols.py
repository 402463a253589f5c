"""Reduces the symbols of C, C++ and Rust to names that are the same in every build."""

from __future__ import annotations

import re

_ESCAPES = {"LT": "<", "GT": ">", "LP": "(", "RP": ")", "RF": "&", "BP": "*", "C": ",", "SP": "@"}
_ESCAPE = re.compile(r"\$(?:u(?P<code>[0-9a-f]{2})|(?P<name>[A-Z]{1,2}))\$")
_BUILD_DETAILS = re.compile(
    r"::h[0-9a-f]{16}\b|\[[0-9a-f]{8,16}\]|\[abi:\w+\]| ?\[clone [^\]]*\]| ?\(\.[\w.]+\)"
    r"|\.(?:isra|part|constprop|cold|llvm|lto_priv|localalias|__uniq)\b[\w.]*"
    r"|\(anonymous namespace\)::|\{anonymous\}::|^(?:non-)?virtual thunk to "
)
_OPERATOR = re.compile(r"\boperator(?: ?(?:\(\)|\[\]|[-+*/%^&|~!=<>,]{1,3})|(?: \w+)+(?:\[\])?)")
_CLOSURE = re.compile(r"\$_\d+|'(?:lambda|unnamed)\d*'|")
_IMPLEMENTATION = re.compile(r"<(?:impl (?:.+? for )?)?(?:&|mut |dyn |\*const |\*mut )*([\w:]+)")
_CYTHON = re.compile(r"__pyx_(?:pf|pw|f|gb)_(?P<name>\w+)")
_LENGTH = re.compile(r"L?(\d{1,4})")


def function_name(symbol: str) -> str:
    """Return a symbol without its return type, parameters, generic arguments, hash and closures.

    >>> function_name("int ns::Table<std::pair<int, int> >::at<3>(unsigned long) const")
    'ns::Table::at'
    >>> function_name("<rows::Row as core::fmt::Display>::fmt::{{closure}}::h0123456789abcdef")
    'rows::Row::fmt'
    """
    if cython := _CYTHON.match(symbol):  # its names contain counters
        return re.sub(r"(?:^|(?<=_))\d+", "", cython["name"])
    name = _BUILD_DETAILS.sub("", _unescaped(_demangled(symbol)))
    operators = _OPERATOR.findall(name)
    name = _OPERATOR.sub("operator", name).replace("->", "")
    words = re.sub(r" (?:const|volatile|&+)(?=::)", "", _without_brackets(name)).split()
    words = [word for word in words if word not in ("const", "volatile", "&", "&&", "noexcept")]
    names = words[-1].lstrip("*&").split("::") if words else []
    while names[:1] == [""]:
        del names[0]
    # A closure belongs to the function that contains it, because its number changes with edits.
    end = next((at for at, part in enumerate(names) if _CLOSURE.fullmatch(part)), None)
    if end is not None and "operator" in names[end:]:
        names = names[:end]
    names = [part for part in names if not _CLOSURE.fullmatch(part)]
    if operators and names[-1:] == ["operator"]:
        names[-1] = operators[-1]
    return "::".join(names)


def _demangled(symbol: str) -> str:
    """Return the leading names of a mangled symbol, which identify the function well enough."""
    start = re.match(r"_Z(NK?)?(St)?", symbol)
    if start is None:
        return symbol
    names, at = ["std"] if start[2] else [], start.end()
    while length := _LENGTH.match(symbol, at):
        at = length.end() + int(length[1])
        names.append(symbol[length.end() : at])
        if not start[1]:
            break
    return "::".join(names) or symbol


def _unescaped(symbol: str) -> str:
    """Decode the escapes of Rust's legacy mangling, which a C++ demangler leaves in place."""
    if not _ESCAPE.search(symbol):
        return symbol
    return _ESCAPE.sub(
        lambda it: chr(int(it["code"], 16)) if it["code"] else _ESCAPES.get(it["name"], ""),
        symbol.replace("_$LT$", "$LT$", symbol.startswith("_$"))
        .replace("::_$", "::$")
        .replace("..", "::"),
    )


def _without_brackets(name: str) -> str:
    """Remove everything in brackets, but keep the type of Rust's `<Type as Trait>::method`."""
    kept, depth = list[str](), 0
    for at, character in enumerate(name):
        if not depth and character == "<" and (not at or name.startswith("<impl ", at)):
            inner = len(name) - len(name[at:].lstrip("<")) - 1
            owner = _IMPLEMENTATION.match(name, inner)
            kept.append(owner[1] if owner else "")
        if character in "<({[":
            depth += 1
        elif character in ">)}]":
            depth = max(depth - 1, 0)
        elif not depth:
            kept.append(character)
    return "".join(kept)
