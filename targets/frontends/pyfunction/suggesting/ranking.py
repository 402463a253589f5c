"""Turns the callables of a package into a ranked list of suggestions."""

from __future__ import annotations

import dataclasses
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.discovery.project_functions import Entry
from fuzzfarm.targets.frontends.pyfunction.suggesting import candidates, oracles, packages, scores
from fuzzfarm.targets.frontends.pyfunction.suggesting.calls import FILE_NAME, CallGraph, Hazard
from fuzzfarm.targets.frontends.pyfunction.suggesting.candidates import Candidate
from fuzzfarm.targets.frontends.pyfunction.suggesting.packages import Source, name_for_run
from fuzzfarm.targets.frontends.pyfunction.suggesting.scores import Clue, Mentions
from fuzzfarm.targets.frontends.pyfunction.suggesting.symbols import Package
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.harvest import files
from fuzzfarm.targets.toolkit.harvest.mining import MOST_READ, readme_of

LEAST_POINTS: Final = 4.0
"""The score below which a callable is not suggested."""
SPREAD: Final = 7.0
"""The largest distance of a suggestion's score from the best one."""
FOLLOWED: Final = 120
"""The number of callables whose calls are followed. The others rank too low to matter."""


@dataclasses.dataclass(frozen=True, slots=True)
class Suggestion:
    """A function that is worth fuzzing, or that would be if it were safe to call."""

    entry: Entry
    score: float
    reasons: tuple[str, ...]
    unsafe: str | None = None
    """The reason not to call it with arbitrary input."""
    caution: str | None = None
    """A side effect that only some kinds of input have."""


def rank(sources: Sequence[Source]) -> list[Suggestion]:
    """Return the suggestions for some packages, best first, including the unsafe ones."""
    with packages.without_collections():
        return _rank(sources)


def _rank(sources: Sequence[Source]) -> list[Suggestion]:
    tops = list(dict.fromkeys(it.top for it in sources))
    found = files.of_packages(tops)
    package = packages.symbols_of(tops, found.code)
    for source in sources:
        if not any(f"{name}.".startswith(f"{source.module}.") for name in package.files):
            raise FarmError(
                f"{source.module} has no Python source or stub in {source.top}: check the name, "
                f"or name a function yourself with `fuzz run {source.module}:FUNCTION`"
            )
    readmes = map(readme_of, dict.fromkeys(it.distribution for it in sources))
    documents = Mentions([*readmes, *map(files.text_in, found.documents[:MOST_READ])])
    tests = Mentions(map(files.text_in, found.tests[:MOST_READ]))
    best: dict[object, tuple[Candidate, list[Clue]]] = {}
    signatures: dict[object, list[Clue] | None] = {}
    for candidate in candidates.of_package(package, tuple(it.module for it in sources)):
        # A function that has several names, or that several classes inherit, is listed once.
        key = candidate.body.scope if candidate.body else candidate.name
        if candidate.is_class:  # its own docstring may deprecate an inherited constructor
            signature = scores.of_signature(candidate)
        elif key in signatures:
            signature = signatures[key]
        else:
            signature = signatures[key] = scores.of_signature(candidate)
        if signature is None:
            continue
        clues = scores.of_name(candidate) + signature + scores.of_use(candidate, documents, tests)
        if key not in best or _total(clues) > _total(best[key][1]):
            best[key] = candidate, clues
    likely = sorted(best.values(), key=lambda it: -_total(it[1]))[:FOLLOWED]
    graph = CallGraph(package)
    # Naming a top-level module loads all targets, so each module is named only once.
    names = {it: name_for_run(it.module_name, it.file) for it in {it.module for it, _ in likely}}
    ranked = [_suggestion(it, clues, package, graph, names[it.module]) for it, clues in likely]
    ranked.sort(key=lambda it: (-it.score, it.entry.name))
    top = max((it.score for it in ranked if it.unsafe is None), default=0.0)
    return [it for it in ranked if it.score >= max(LEAST_POINTS, top - SPREAD)]


def best(ranked: Sequence[Suggestion], limit: int) -> tuple[list[Suggestion], list[Suggestion]]:
    """Return the best safe suggestions, and the unsafe ones that would have been among them."""
    safe = [it for it in ranked if it.unsafe is None][:limit]
    least = safe[-1].score if len(safe) == limit else 0.0
    return safe, [it for it in ranked if it.unsafe is not None and it.score >= least][:limit]


def _suggestion(
    candidate: Candidate, clues: list[Clue], package: Package, graph: CallGraph, module: str
) -> Suggestion:
    body = candidate.body
    hazard = graph.hazard(body) if body else None
    is_compiled = body is None or body.scope.file.suffix == ".pyi"
    clues = [*clues, Clue(2.0) if is_compiled or not body else scores.of_reach(graph.reach(body))]
    caution = None
    if hazard and hazard.effect == FILE_NAME and scores.reads_file(candidate):
        hazard = None  # a run passes the path of a scratch file
    elif scores.takes_file_name(candidate):
        hazard = hazard or Hazard(FILE_NAME)
    elif hazard and hazard.effect == FILE_NAME and scores.takes_content(candidate):
        caution, hazard = f"it may take text for a file name ({hazard.call})", None
    inverse, format_name = oracles.inverse_of(candidate, package), oracles.format_of(candidate)
    if inverse:
        clues.append(Clue(1.0, "has an inverse"))
    entry = Entry(
        f"{module}:{candidate.qualname}",
        inverse=f"{module}:{inverse}" if inverse else "",
        same_as=oracles.reference_of(candidate, format_name) or "",
        format=format_name or "",
    )
    reasons = tuple(it.reason for it in clues if it.reason)
    unsafe = str(hazard) if hazard else None
    return Suggestion(entry, round(_total(clues), 2), reasons, unsafe, caution)


def _total(clues: list[Clue]) -> float:
    return sum(it.points for it in clues)
