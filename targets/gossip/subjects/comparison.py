"""The comparison of two versions of the user's node. An input is a scenario.

Only settled answers are compared, and only if they are the same with two seeds.
"""

from __future__ import annotations

import dataclasses
import math
import random
from collections.abc import Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.gossip.checks.operation_table import STEPS, Action
from fuzzfarm.targets.gossip.checks.scenario import story_of
from fuzzfarm.targets.gossip.explaining.replaying import make, play, simulation_for, source_of
from fuzzfarm.targets.gossip.inputs import scenarios
from fuzzfarm.targets.gossip.inputs.scenarios import FORMAT, KEY, SETTLE
from fuzzfarm.targets.gossip.interface import EVENTUAL
from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.subjects.code import OwnNodes
from fuzzfarm.targets.kit import histories
from fuzzfarm.targets.kit.comparing import Comparison, Step
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.sampling import MisfitError
from fuzzfarm.targets.toolkit import drawing, features
from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.token_mutations import Words

_LEAVES_WITHIN_TICKS: Final = 10
_PROMPT_TICKS: Final = 4
"""The ticks in which the base has to notice a leave, so that the change gets time to spare."""
_OTHER_SEEDS: Final = 8
_FLOOD: Final = 100
"""The datagrams of a node in a tick or a second that end a scenario, which would take minutes."""


def _undeclared(subject: OwnNodes, operations: Sequence[Operation], ticks: int) -> dict[str, Any]:
    """Return the further features that some steps need. A leave may take this many ticks."""
    needed = [STEPS[name].feature for name, _ in operations if name in STEPS]
    needed += ("moves" for name, _ in operations if name == "move")
    values = {"map": EVENTUAL, "leaves_within": ticks * subject.features.tick}
    wanted = {feature: values.get(feature, True) for feature in needed if feature}
    wanted["max_rate"] = math.ceil(_FLOOD / min(subject.features.tick, 1))
    return {name: value for name, value in wanted.items() if not getattr(subject.features, name)}


def _send(subject: OwnNodes, data: bytes) -> list[Step]:
    operations = FORMAT.decode(data)
    more = _undeclared(subject, operations, _PROMPT_TICKS)
    if "leaves_within" in more and _notices_kill_promptly(subject):
        return []  # a longer timeout would look like a broken leave
    subject = dataclasses.replace(subject, features=dataclasses.replace(subject.features, **more))
    try:
        first, second = ([*_steps(subject, story_of(subject, operations, n))] for n in range(2))
    except MisfitError:  # the node lacks the methods for a feature
        return []
    return first if ascii(first) == ascii(second) else []


def _notices_kill_promptly(subject: OwnNodes) -> bool:
    wait = Action("run", seconds=_PROMPT_TICKS * subject.features.tick)
    story = [*story_of(subject, (), 0), Action("kill", ("a",)), wait]
    with simulation_for(subject, story) as simulation:
        _, error = play(simulation, story)
        return error is None and simulation.views() == {"b": ["b"]}


def _steps(subject: OwnNodes, story: Sequence[Action]) -> Iterator[Step]:
    """Yield the calls of a story up to its first failure, with the answers after each `settle`."""
    steps = [step for step in story if step.method != "run_until_noticed"]
    changes = [at for at, step in enumerate(steps) if step.row.feature == "map"]
    is_ordered = all(steps[at - 1].method == steps[at + 1].method == "settle" for at in changes)
    with simulation_for(subject, story) as simulation:
        for step in story[1:]:
            line = source_of(dataclasses.replace(step, lasting=False))
            try:
                make(simulation, step)
                yield Step(line)
                if step.row.is_checking and step.method != "run":
                    yield from _answers(simulation, has_map=bool(changes), is_ordered=is_ordered)
            except MisfitError:
                raise
            except Exception as error:  # this is the answer
                yield Step(line, Ending.EXCEPTION, error)
                return
            if simulation.violation is not None:
                yield Step("bool(cluster.problem)", Ending.RESULT, True)
                return
    yield Step("bool(cluster.problem)", Ending.RESULT, False)


def _answers(simulation: Simulation, *, has_map: bool, is_ordered: bool) -> Iterator[Step]:
    yield Step("cluster.views()", Ending.RESULT, simulation.views())
    if has_map and is_ordered:
        yield Step(f"cluster.values({KEY!r})", Ending.RESULT, simulation.values(KEY))
    elif has_map:  # any of the concurrent writes may win
        count = len({*simulation.values(KEY).values()})
        yield Step(f"len(set(cluster.values({KEY!r}).values()))", Ending.RESULT, count)


def _mutate(_subject: OwnNodes, data: bytes, _words: Words, rng: random.Random) -> bytes:
    operations = FORMAT.decode(data)
    at = rng.randint(1, len(operations))
    operations[at : at + rng.randint(0, 1)] = scenarios.steps(drawing.from_random(rng))
    return FORMAT.encode(operations)


def _claims(subject: OwnNodes, data: bytes) -> Iterator[Claim]:
    """Yield the scenario up to each `settle`, with all features and with only the declared ones."""
    operations = FORMAT.decode(data)
    ends = (at for at, operation in enumerate(operations) if operation == SETTLE)
    for end in (*ends, len(operations)):
        for needing in ((), operations[:end]):
            more = sorted(_undeclared(subject, needing, _LEAVES_WITHIN_TICKS).items())
            lines = (features.declaration(name.replace("_", "-"), value) for name, value in more)
            yield Claim("scenario", FORMAT.encode(operations[:end]), tuple(lines))


def _smaller(data: bytes) -> Iterator[bytes]:
    start, *steps = FORMAT.decode(data)
    yield from (FORMAT.encode([start, *fewer]) for fewer in histories.shorter(steps))
    count, seed = start.arguments
    if count > 2:
        yield FORMAT.encode([Operation("start", (2, seed)), *steps])


def _smaller_claims(claim: Claim) -> Iterator[Claim]:
    """Yield the claim with fewer steps, and with seeds for which the base has not been asked."""
    start, *steps = FORMAT.decode(claim.data)
    count, seed = start.arguments
    if seed < scenarios.MOST_SEED:
        start = Operation("start", (count, scenarios.MOST_SEED + seed))
        yield claim._replace(data=FORMAT.encode([start, *steps]))
    yield from (claim._replace(data=data) for data in _smaller(claim.data))


def _with_other_seeds(claim: Claim) -> Iterator[Claim]:
    start, *steps = FORMAT.decode(claim.data)
    for seed in range(_OTHER_SEEDS):
        other = Operation("start", (start.arguments[0], seed))
        yield claim._replace(data=FORMAT.encode([other, *steps]))


COMPARISON: Final = Comparison(
    examples=lambda _subject: scenarios.examples(),
    draw=lambda _subject, rng: scenarios.build(drawing.from_random(rng)),
    mutate=_mutate,
    send=_send,
    claims=_claims,
    smaller_claims=_smaller_claims,
    equivalent_claims=_with_other_seeds,
    smaller=_smaller,
    cost=10,
    work_factor=8,
)
