"""Finds the functions, methods and classes that a built-in target might take as its subject.

The source is only read, and the search is wide. A candidate counts once its samples have run.
"""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.suggesting import packages
from fuzzfarm.targets.frontends.pyfunction.suggesting.clues import Clues, is_stub
from fuzzfarm.targets.frontends.pyfunction.suggesting.packages import Source
from fuzzfarm.targets.frontends.pyfunction.suggesting.recognizers import RULES, Evidence
from fuzzfarm.targets.frontends.pyfunction.suggesting.signs import Signs
from fuzzfarm.targets.frontends.pyfunction.suggesting.symbols import Package
from fuzzfarm.targets.support import user_code
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.source.scopes import Scope
from fuzzfarm.targets.toolkit.harvest import files

MOST_BYTES: Final = 4_000_000
"""The amount of source code that is searched. The likeliest modules come first."""
MOST_CANDIDATES: Final = 12
"""The number of candidates for one target."""
_LIKELY_MODULE: Final = re.compile(
    r"\\r\\n|\\(?:0|x00)asm|[Pp]acket|[Cc]ron|weekday|(?:real|norm|abs)path|relative_to|[Gg]ossip"
    r"|(?i:normali[sz]|digest|fingerprint|obfuscat|redact)\w*\(\w*(?:sql|query)"
    r"|class \w*(?:Cache|Stor|Schedul)|def (?:tick|run_pending)\b"
)
_FOREIGN: Final = re.compile(r"\._?(?:vendor(?:ed)?|extern|__main__|setup|conftest)(?:\.|$)")


@dataclasses.dataclass(frozen=True, slots=True)
class Candidate:
    """A callable that may be the subject of a target."""

    target: str
    code: str
    is_likely: bool = True
    """Whether the source alone is strong evidence, so that a misfit deserves an adapter."""
    methods: Mapping[str, str] = dataclasses.field(default_factory=dict, hash=False)
    """The guessed value of the setting `methods`."""
    shape: str = ""
    """A pattern for the shapes that agree with the source, as samples can fit others by chance."""
    aliases: tuple[str, ...] = ()
    """The names under which the packages around its module export it."""
    uses: frozenset[str] = frozenset()
    """The `code` of the definitions that it calls."""

    @property
    def task(self) -> tuple[str, str]:
        """The work that it seems to do. One target may check several kinds of work."""
        return self.target, self.shape

    @property
    def outermost(self) -> str:
        """The `code` of its class if it is a method, and else its own."""
        module, _, name = self.code.rpartition(":")
        return f"{module}:{name.partition('.')[0]}"

    @property
    def selection(self) -> str:
        """The argument of `fuzz run`."""
        if not self.methods:
            return f"{self.target}@{self.code}"
        options = {f"methods.{operation}": [name] for operation, name in self.methods.items()}
        return f"{self.target}@{user_code.with_options(self.code, options)}"


TARGETS: Final = tuple(dict.fromkeys(target for target, _ in RULES))


def candidates(sources: Sequence[Source]) -> list[Candidate]:
    """Return the candidates in some packages by target, and the best first for each target."""
    tops = list(dict.fromkeys(source.top for source in sources))
    package = packages.symbols_of(tops, files.of_packages(tops).code)
    signs = Signs(package)
    found: dict[str, list[tuple[Evidence, Clues]]] = {target: [] for target in TARGETS}
    with packages.without_collections():
        for scope in _definitions(package, sources):
            clues = Clues(scope, package, signs)
            for target, rule in RULES:
                evidence = rule(clues)
                # Without strong evidence, only a candidate that can fit is worth a trial.
                if evidence and (evidence.is_likely or clues.made_with <= evidence.made_with):
                    found[target].append((evidence, clues))
    return [
        _candidate(target, evidence, clues, package)
        for target, group in found.items()
        for evidence, clues in sorted(group, key=lambda pair: _rank(*pair))[:MOST_CANDIDATES]
    ]


def _rank(evidence: Evidence, clues: Clues) -> tuple[bool, int, bool, bool]:
    is_private = "._" in f".{clues.scope.name}"
    return not evidence.is_likely, -evidence.points, is_private, clues.owner is not None


def _candidate(target: str, evidence: Evidence, clues: Clues, package: Package) -> Candidate:
    scope = clues.scope
    return Candidate(
        target,
        _code(scope),
        evidence.is_likely,
        evidence.methods,
        evidence.shape,
        tuple(_aliases(scope, package)),
        frozenset(map(_code, clues.used)),
    )


def _code(scope: Scope) -> str:
    return f"{_importable(scope.module_name, scope.file, pathlib.Path.cwd())}:{scope.name}"


@functools.cache
def _importable(module: str, file: pathlib.Path, folder: pathlib.Path) -> str:
    """Return the name of a module, or its file if a run would not find that name."""
    is_found = locating.find(module, locating.search_folders()) is not None
    return module if is_found else os.path.relpath(file, folder)


def _aliases(scope: Scope, package: Package) -> Iterator[str]:
    outermost = scope.owner or scope
    name = scope.module_name
    while name := name.rpartition(".")[0]:
        module = package.module(name)
        if module is not None and outermost in package.member(module, outermost.name):
            yield f"{name}:{scope.name}"


def _definitions(package: Package, sources: Sequence[Source]) -> Iterator[Scope]:
    """Yield the functions, the classes and their methods, apart from those without a body."""
    prefixes = tuple(f"{source.module}." for source in sources)
    texts = {
        name: files.text_in(file)
        for name, file in sorted(package.files.items())
        if f"{name}.".startswith(prefixes) and file.suffix == ".py" and not _FOREIGN.search(name)
    }
    left = MOST_BYTES
    for name in sorted(texts, key=lambda name: not _LIKELY_MODULE.search(texts[name])):
        module = package.module(name) if left > 0 else None
        left -= len(texts[name])
        for scope in _last_definitions(module) if module else ():
            members = _last_definitions(scope) if scope.is_class else ()
            methods = (member for member in members if member.is_function)
            yield from filter(_is_callable, (scope, *methods))


def _last_definitions(scope: Scope) -> list[Scope]:
    return list({inner.name: inner for inner in scope.children.values()}.values())


def _is_callable(scope: Scope) -> bool:
    if scope.is_class:
        return True
    name = scope.name.rpartition(".")[2]
    is_special = name.startswith("__") and name != "__call__"
    is_property = not scope.decorators.isdisjoint(("property", "cached_property", "setter"))
    return not (is_special or is_property or is_stub(scope))
