"""Finds the signs of a domain, such as cron syntax, in a definition and in the code it uses."""

from __future__ import annotations

import ast
import enum
import itertools
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.suggesting.symbols import Package
from fuzzfarm.targets.support.source.graphs import reachable
from fuzzfarm.targets.support.source.scopes import Scope
from fuzzfarm.targets.support.source.symbols import Value
from fuzzfarm.targets.support.source.trees import last_name

MOST_USED: Final = 25
"""The number of definitions, nearest first, whose signs count for the one that uses them."""
Part = Scope | Value[Scope]


class Sign(enum.Enum):
    """A hint in the names or the constants of some code."""

    STAR = enum.auto()
    DOLLAR = enum.auto()
    LINES = enum.auto()
    PLACEHOLDER = enum.auto()
    LITERALS = enum.auto()
    SQL_VERB = enum.auto()
    ROUTING = enum.auto()
    LITTLE_ENDIAN = enum.auto()
    PACKETS = enum.auto()
    WASM_MAGIC = enum.auto()
    JOINS_PATHS = enum.auto()
    NORMALIZES_PATHS = enum.auto()
    CONFINES_PATHS = enum.auto()
    TAKES_URL = enum.auto()
    CHANGES_FILES = enum.auto()
    CALENDAR = enum.auto()
    CRON = enum.auto()
    SPLITS = enum.auto()
    EXPIRY = enum.auto()
    CLIENT = enum.auto()
    PEERS = enum.auto()


_IN_NAMES: Final = {
    Sign.LINES: r"readline|readuntil|crlf",
    Sign.LITERALS: r"literal|sqlparse|sqlglot",
    Sign.ROUTING: r"replica|primary|read_?only|\bwrites?\b",
    Sign.PACKETS: r"packet|\bseq|mysql",
    Sign.JOINS_PATHS: r"\b(?:path\.join|joinpath|safe_join|pathlib|sep|(?:real|norm|abs)path)\b",
    Sign.NORMALIZES_PATHS: r"\b(?:realpath|normpath|abspath|resolve)\b",
    Sign.CONFINES_PATHS: r"relative_to|commonp|\bparents\b|pardir|safe_(?:\w+_)?(?:join|path)",
    Sign.TAKES_URL: r"unquote|urlsplit|path_info",
    Sign.CHANGES_FILES: r"\b(?:makedirs|mkdir|unlink|rmtree|rename|symlink|write\w*|copy\w+)\b",
    Sign.CALENDAR: r"weekday|timetuple|\bminutes?\b|tm_min|day_of_week",
    Sign.CRON: r"(?<![a-z])cron",
    Sign.SPLITS: r"\b(?:split|partition)\b",
    Sign.EXPIRY: r"\bttl|expir|evict|monotonic|deadline|\blru",
    Sign.CLIENT: (r"client|socket|\b_?(?:host|port|urls?|servers?|dsn)\b"),
    Sign.PEERS: r"gossip|\bswim|peers|seeds|heartbeat|incarnation|suspect",
}
_IN_TEXTS: Final = {
    Sign.STAR: r"(?m)^\\?\*(?:\\?/.*)?$|^[-+:$*_,#%~>|=!(]{4,}$",
    Sign.DOLLAR: r"(?m)^\$$|^(?=.*\$)[-+:$*_,#%~>|=!(]{4,}$",
    Sign.LINES: r"\r",
    Sign.PLACEHOLDER: r"(?m)^ ?'?(?:\?|%s|\$\d?|\*{3,}|<\w+>)'? ?$",
    Sign.LITERALS: r"(?m)^['\"`]{1,3}$|\[\^\\*'|'\.\*|\\d\+|\[0-9\]\+",
    Sign.SQL_VERB: r"(?im)(?:^|[(|*^:])(?:select|insert)(?: ?$|[|)\\])",
    Sign.ROUTING: r"(?im)^(?:replica|primary|master|read|write)\w*$",
    Sign.LITTLE_ENDIAN: r"(?m)^(?:little|<[xB]?[IHL]\w{0,4})$",
    Sign.WASM_MAGIC: r"\x00asm|0061736d",
    Sign.CONFINES_PATHS: r"(?m)^/?\.\./?$",
}
_NUMBERS: Final = {
    ord("*"): Sign.STAR,
    ord("$"): Sign.DOLLAR,
    0x6D736100: Sign.WASM_MAGIC,
    0x0061736D: Sign.WASM_MAGIC,
    0xFFFFFF: Sign.LITTLE_ENDIAN,
}
_NAME_PATTERNS: Final = {sign: re.compile(pattern) for sign, pattern in _IN_NAMES.items()}
_TEXT_PATTERNS: Final = {sign: re.compile(pattern) for sign, pattern in _IN_TEXTS.items()}
_LONGEST_TEXT: Final = 300


class _Facts(NamedTuple):
    """The signs in one definition or assigned value, and the others that it mentions."""

    signs: frozenset[Sign]
    used: list[Part]


class Signs:
    """The signs in the code of a package. Each definition is read when it is first needed."""

    def __init__(self, package: Package) -> None:
        self._package = package
        self._facts: dict[Part, _Facts] = {}

    def own(self, part: Part) -> frozenset[Sign]:
        """Return the signs in a definition itself, and in the tables that it reads."""
        facts = self._of(part)
        tables = (self._of(used).signs for used in facts.used if isinstance(used, Value))
        return facts.signs.union(*tables)

    def used_by(self, starts: list[Scope]) -> list[Part]:
        """Return some definitions, followed by the nearest ones that they use.

        Only their own calls lead into other modules, or every definition would have every sign.
        """

        def used(part: Part) -> list[Part]:
            home = _module_of(part)
            return [it for it in self._of(part).used if part in starts or _module_of(it) is home]

        return list(itertools.islice(reachable(list[Part](starts), used), MOST_USED))

    def among(self, parts: list[Part]) -> set[Sign]:
        """Return the signs in any of these definitions."""
        return {sign for part in parts for sign in self._of(part).signs}

    def _of(self, part: Part) -> _Facts:
        if part not in self._facts:
            if isinstance(part, Scope) and part.is_class:
                self._facts[part] = self._of_class(part)
            else:
                self._facts[part] = self._read(part)
        return self._facts[part]

    def _of_class(self, owner: Scope) -> _Facts:
        members = [self._of(member) for member in owner.children.values()]
        values = (bound for _, bound in owner.bindings if isinstance(bound, ast.expr))
        members += (self._of(Value(value, owner)) for value in values)
        used = (part for member in members for part in member.used)
        outside = [part for part in used if not isinstance(part, Scope) or part.parent is not owner]
        signs = frozenset(sign for member in members for sign in member.signs)
        return _Facts(signs, [*self._package.lineage(owner)[1:], *outside])

    def _read(self, part: Part) -> _Facts:
        scope = part.scope if isinstance(part, Value) else part
        nodes = [*ast.walk(part.node)]
        names = " ".join(filter(None, map(_name_in, nodes))).lower()
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        constants = (it for it in nodes if isinstance(it, ast.Constant) and it not in docstrings)
        values = [constant.value for constant in constants]
        texts = "\n".join(_texts_in(values))
        signs = {sign for sign, pattern in _NAME_PATTERNS.items() if pattern.search(names)}
        signs |= {sign for sign, pattern in _TEXT_PATTERNS.items() if pattern.search(texts)}
        signs |= {_NUMBERS[value] for value in values if type(value) is int and value in _NUMBERS}
        signs |= set(filter(None, map(_sign_of_operator, nodes)))
        if Sign.NORMALIZES_PATHS in signs and "startswith" in names:
            signs.add(Sign.CONFINES_PATHS)
        if "/" in values and re.search(r"\.l?strip\b|removeprefix", names):
            signs.add(Sign.TAKES_URL)
        used = (found for node in nodes for found in self._mentioned(node, scope))
        return _Facts(frozenset(signs), list(dict.fromkeys(used)))

    def _mentioned(self, node: ast.AST, scope: Scope) -> Iterator[Part]:
        """Yield the functions, classes and tables that a name in some code stands for."""
        module = scope.module
        meanings: list[Scope | Value[Scope] | str] = []
        if isinstance(node, ast.Name) and node.id in module.names:
            meanings = self._package.member(module, node.id)
        elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
            if node.value.id in ("self", "cls") and scope.owner:
                meanings = self._package.member(scope.owner, node.attr)
            elif node.value.id in module.names:
                meanings = self._package.resolve(node, module)
        for meaning in meanings:
            if isinstance(meaning, Value) or (isinstance(meaning, Scope) and meaning.parent):
                yield meaning


def _module_of(part: Part) -> Scope:
    return (part.scope if isinstance(part, Value) else part).module


def _name_in(node: ast.AST) -> str:
    if isinstance(node, ast.Attribute):
        return f"{last_name(node.value)}.{node.attr}"
    return node.id if isinstance(node, ast.Name) else ""


def _texts_in(values: Sequence[object]) -> Iterator[str]:
    for value in values:
        if isinstance(value, str | bytes) and len(value) <= _LONGEST_TEXT:
            yield value.decode("latin-1") if isinstance(value, bytes) else value


def _sign_of_operator(node: ast.AST) -> Sign | None:
    """Return the sign in `header[2] << 16` or in `root / name`."""
    match node:
        case ast.BinOp(op=ast.LShift(), right=ast.Constant(value=16)):
            return Sign.LITTLE_ENDIAN
        case ast.BinOp(op=ast.Div(), right=right) if not isinstance(right, ast.Constant):
            return Sign.JOINS_PATHS
    return None
