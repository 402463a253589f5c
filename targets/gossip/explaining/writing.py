"""Writes a story as calls on a `Simulation`."""

from __future__ import annotations

import inspect
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.gossip.checks import rules
from fuzzfarm.targets.gossip.checks.wording import KEY_DIFFERS
from fuzzfarm.targets.gossip.explaining.replaying import options_of, play, simulation_for
from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit import story_scripts
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.toolkit import source_lines
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.outcomes import of_value
from fuzzfarm.targets.toolkit.scripts import Script, Step, indented
from fuzzfarm.targets.toolkit.source_lines import SourceLine

_CHECKING: Final = ("run", "settle", "notices_departure", "forgets")
"""The methods that return whether the nodes have kept the rules."""
_ABOUT_VIEWS: Final = (rules.CONVERGES.name, rules.STAYS_CALM.name, rules.LEAVES.name)


class _Evidence(NamedTuple):
    """The wrong state at the end of a story."""

    expected: str
    step: Step
    line: SourceLine | None = None


def is_about_map(violation: Violation) -> bool:
    """Return whether a violation is about the values of the map."""
    return violation.rule == rules.REPLICATES.name or violation.oracle == KEY_DIFFERS


def written(
    subject: OwnNodes, story: Sequence[Operation], error: BaseException
) -> tuple[str, Script | None]:
    """Return the right outcome in words, and the script of a story that ends with `error`."""
    spelling = Spelling.of(subject.code)
    last = _call(story[-1])
    imports = [*spelling.imports, f"from {Simulation.__module__} import Simulation"]
    steps = [*map(_passed_step, story[1:-1])]
    if isinstance(error, Violation) and story[-1].name in _CHECKING:
        expected, evidence, line = _evidence(subject, story, error)
        ending = [Step(last, "False"), evidence]
        check = [f"assert {last}, cluster.problem"]
    else:
        raising = story_scripts.surviving(last, error, may_reject=False)
        expected = story_scripts.instead_of(error)
        line = story_scripts.raising_line(error, subject.code.modules)
        ending = [*raising.session]
        check = [*raising.test]
        imports += raising.imports
    if len(steps) + len(check) > story_scripts.MOST_LINES:
        return expected, None
    options = (f"{name}={_plain(value)}" for name, value in options_of(subject, story[0]).items())
    creation = f"Simulation({', '.join([spelling.qualname, *options])})"
    return expected, Script(
        imports=imports,
        session=[Step(f"cluster = {creation}"), *steps, *ending],
        test=[f"with {creation} as cluster:", *indented([*(step.code for step in steps), *check])],
        is_recorded=True,
        line=line,
    )


def _passed_step(step: Operation) -> Step:
    """Return a step before the failure, in which the nodes have still kept the rules."""
    return Step(_call(step), "True" if step.name in _CHECKING else "")


def _call(step: Operation) -> str:
    """Return the call for a step. An optional argument is named, unless it has its default."""
    _, *parameters = inspect.signature(getattr(Simulation, step.name)).parameters.values()
    optional = [parameter for parameter in parameters if parameter.default is not parameter.empty]
    count = len(step.arguments) - len(optional)
    words = [*map(_plain, step.arguments[:count])]
    for parameter, value in zip(optional, step.arguments[count:], strict=True):
        if value != parameter.default:
            words.append(f"{parameter.name}={_plain(value)}")
    return f"cluster.{step.name}({', '.join(words)})"


def _plain(value: object) -> str:
    if isinstance(value, float) and value.is_integer():
        return literal(int(value))
    return literal(value)


def _evidence(subject: OwnNodes, story: Sequence[Operation], violation: Violation) -> _Evidence:
    """Return the views or values after the story, with the line that has returned one of them."""
    changes = (arguments for name, arguments in story if name in ("write", "delete"))
    keys = {key for _node, key, *_ in changes}
    is_one_key = len(keys) == 1 and all(name != "write_many" for name, _ in story)
    with simulation_for(subject, story) as simulation:
        play(simulation, story)
        with source_lines.watching(subject.code.modules) as tracer:
            if is_about_map(violation) and is_one_key:
                (key,) = keys
                step = Step(f"cluster.values({literal(key)})", of_value(simulation.values(key)))
                return _Evidence(f"the latest value of {key!r} on all nodes", step, tracer.found)
            if violation.rule in _ABOUT_VIEWS and not is_about_map(violation):
                views = simulation.views()
                step = Step("cluster.views()", of_value(views))
                return _Evidence(_right_views(views), step, tracer.found)
        return _Evidence("no problem", Step("cluster.problem", of_value(simulation.problem)))


def _right_views(views: dict[str, list[str]]) -> str:
    if extra := sorted({name for view in views.values() for name in view} - views.keys()):
        return f"no view with {' or '.join(map(repr, extra))}"
    return f"the view {sorted(views)} on every node"
