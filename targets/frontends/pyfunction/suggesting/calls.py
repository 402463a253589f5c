"""Follows the calls of a function through its package, to measure it and to find side effects.

The search sees neither calls through variables, nor that an argument turns an effect off.
"""

from __future__ import annotations

import ast
import dataclasses
import itertools
import re
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.suggesting.candidates import parameters
from fuzzfarm.targets.frontends.pyfunction.suggesting.symbols import Definition, Package, Symbol
from fuzzfarm.targets.support.source.graphs import reachable
from fuzzfarm.targets.support.source.scopes import Function, Scope
from fuzzfarm.targets.support.source.trees import last_name

DEPTH: Final = 4
"""The number of nested calls that are searched for side effects."""
MOST_FUNCTIONS: Final = 1500
"""The number of reachable functions at which counting stops."""
FILE_NAME: Final = "takes its input for a file name"
_EFFECTS: Final = {
    "uses the network": (
        r"socket\.(?:socket|create_\w+|get(?:addr|name)info|gethostby\w+|getfqdn)"
        r"|urllib\d?\.(?:request\.)?(?:urlopen|urlretrieve|build_opener|request|PoolManager)"
        r"|(?:requests|httpx|aiohttp)\.(?:get|post|put|head|delete|request|\w*(?:Session|Client))"
        r"|http\.client\.HTTPS?Connection|(?:ftp|smtp|imap|pop|telnet)lib\.[A-Z]\w+"
        r"|asyncio\.(?:open_connection|start_server)|dns\.(?:async)?(?:resolver|query)\..+"
    ),
    "reads from the terminal": (
        r"input|raw_input|getpass\.getpass|sys\.stdin\..+|click\.(?:prompt|confirm)"
    ),
    "starts a process": (
        r"subprocess\.(?:run|call|check_\w+|Popen|get\w*output)|webbrowser\.open\w*|pty\.spawn"
        r"|os\.(?:system|popen|fork|exec\w+|spawn\w+|posix_spawnp?|startfile)"
        r"|asyncio\.create_subprocess_\w+|multiprocessing\.(?:Process|Pool)"
    ),
    "changes files or processes": (
        r"os\.(?:remove|unlink|rmdir|removedirs|rename|replace|chmod|chown|kill|killpg)"
        r"|shutil\.(?:rmtree|move|copy|copy2|copyfile|copytree)"
    ),
}
_OPENS: Final = re.compile(
    r"open|(?:io|os|codecs|gzip|bz2|lzma|tarfile|shelve|dbm|tokenize)\.open|sqlite3\.connect"
    r"|os\.(?:listdir|scandir|walk|stat|mkdir|makedirs|path\.(?:isfile|isdir|exists))|glob\.i?glob"
)
_PATH_METHODS: Final = frozenset(
    ("open", "read_text", "read_bytes", "write_text", "write_bytes", "unlink", "mkdir", "is_file")
)


@dataclasses.dataclass(frozen=True, slots=True)
class Hazard:
    """A side effect that makes a function unsafe to call with arbitrary input."""

    effect: str
    call: str = ""
    """The name of the call that has the effect."""

    def __str__(self) -> str:
        return f"it {self.effect}" + (f" ({self.call})" if self.call else "")


@dataclasses.dataclass(frozen=True, slots=True)
class _Body:
    """The facts about the code of one function."""

    calls: list[tuple[ast.Call, Symbol]]
    assignments: list[ast.Assign]
    used: list[Definition]
    """The functions and classes that it calls or mentions."""
    statements: int


class CallGraph:
    """The calls between the functions of a package, as far as their names reveal them."""

    def __init__(self, package: Package) -> None:
        self._package = package
        self._bodies: dict[Definition, _Body] = {}

    def reach(self, start: Definition) -> int:
        """Return the number of statements that a function may execute in its package."""
        found = {start.scope: start}
        if start.owner and start.is_instance:
            found[start.owner] = Definition(start.owner)

        def used(scope: Scope) -> list[Scope]:
            methods = self._package.methods
            others = methods(scope).values() if scope.is_class else self._of(found[scope]).used
            # A method that several classes inherit counts once, for the first of them.
            return [found.setdefault(it.scope, it).scope for it in others]

        reached = itertools.islice(reachable(found, used), MOST_FUNCTIONS)
        return sum(self._of(found[it]).statements for it in reached if it.is_function)

    def hazard(self, start: Definition) -> Hazard | None:
        """Return the nearest side effect of calling a function, if one is evident."""
        positional, required = parameters(start)
        pending = [(start, frozenset(it.arg for it in (*positional[:1], *required)), 0)]
        seen = set()
        for current, given, depth in pending:
            body = self._of(current)
            inputs = _spread(given, body.assignments)
            for call, symbol in body.calls:
                if hazard := _effect(call, symbol, inputs):
                    return hazard
                callee = self._package.body_of(symbol)
                if callee is not None and depth < DEPTH:
                    passed = _passed(call, callee, inputs)
                    if (callee.scope, passed) not in seen:
                        seen.add((callee.scope, passed))
                        pending.append((callee, passed, depth + 1))
        return None

    def _of(self, function: Definition) -> _Body:
        if (body := self._bodies.get(function)) is None:
            body = self._bodies[function] = self._read(function)
        return body

    def _read(self, function: Definition) -> _Body:
        scope, owner, infer = function.scope, function.owner, self._package.infer
        nodes = scope.code.items()
        defaults = scope.node.args.defaults if isinstance(scope.node, Function) else []
        mentioned = (
            infer(node, inner, owner)
            for node, inner in itertools.chain(nodes, ((it, scope.module) for it in defaults))
            if isinstance(node, (ast.Name, ast.Attribute))
            and last_name(node) not in ("self", "cls")
        )
        return _Body(
            [(it, infer(it.func, inner, owner)) for it, inner in nodes if isinstance(it, ast.Call)],
            [it for it, _ in nodes if isinstance(it, ast.Assign)],
            [
                it
                for it in dict.fromkeys(mentioned)
                if isinstance(it, Definition) and _is_separate(it.scope)
            ],
            sum(isinstance(it, ast.stmt) for it, _ in nodes),
        )


def _is_separate(scope: Scope) -> bool:
    """Return whether a scope is a class or a function whose code is no part of another function."""
    return scope.parent is not None and (scope.parent.parent is None or scope.parent.is_class)


def _effect(call: ast.Call, symbol: Symbol, inputs: frozenset[str]) -> Hazard | None:
    if isinstance(symbol, Definition):
        return None
    for effect, pattern in _EFFECTS.items():
        if symbol and re.fullmatch(pattern, symbol):
            return Hazard(effect, symbol)
    if symbol and _OPENS.fullmatch(symbol) and any(_uses(it, inputs) for it in call.args[:1]):
        return Hazard(FILE_NAME, symbol)
    method = call.func
    if isinstance(method, ast.Attribute) and method.attr in _PATH_METHODS:
        return Hazard(FILE_NAME, method.attr) if _uses(method.value, inputs) else None
    return None


def _uses(node: ast.AST, names: frozenset[str]) -> bool:
    """Return whether an expression reads one of these variables or attributes of `self`."""
    return bool(names) and any(_variable(it) in names for it in ast.walk(node))


def _variable(node: ast.AST) -> str:
    if isinstance(node, ast.Attribute) and last_name(node.value) == "self":
        return f"self.{node.attr}"
    return node.id if isinstance(node, ast.Name) else ""


def _spread(inputs: frozenset[str], assignments: list[ast.Assign]) -> frozenset[str]:
    """Add the variables whose values are computed from the inputs."""
    for node in assignments:
        if _uses(node.value, inputs):
            inputs |= set(filter(None, map(_variable, node.targets)))
    return inputs


def _passed(call: ast.Call, callee: Definition, inputs: frozenset[str]) -> frozenset[str]:
    """Return the parameters of the callee that receive an input, and the attributes with one."""
    names = (it.arg for it in parameters(callee)[0])
    given = [*zip(names, call.args, strict=False), *((it.arg, it.value) for it in call.keywords)]
    passed = {name for name, value in given if name and _uses(value, inputs)}
    is_own = _variable(call.func).startswith("self.")
    return frozenset(passed | {it for it in inputs if is_own and it.startswith("self.")})
