"""Runs a state machine as a list of steps, in a plain loop."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from hypothesis.errors import InvalidDefinition

from fuzzfarm.harness.engines.choices.direct.drawers import Drawer
from fuzzfarm.harness.engines.choices.direct.draws import NO_HINTS, Draws
from fuzzfarm.harness.engines.choices.direct.nodes import Maker, Node
from fuzzfarm.targets.support.libraries.hypothesis_internals import machines
from fuzzfarm.targets.toolkit import costs

_ATTEMPTS: Final = 4
"""The number of rules that are tried by the swarm's weights, before any enabled one is taken."""
_NEW_PHASE: Final = 0.03
"""The probability that a swarm gets new weights at a step, as from filling to draining."""


class StepDrawer(Drawer):
    """The drawer that a step's node names. Its choice is the rule, and its parts are all draws."""


class MachineDrawer(Drawer):
    """A runner of one state machine. A test case has a node for its start and one for its steps."""

    is_sequence = True

    def __init__(self) -> None:
        self._start = Drawer()
        self._step = StepDrawer()
        self._class: type | None = None
        self._rules: list[machines.MachineRule] = []
        self._arguments: list[list[tuple[str, Maker]]] = []
        self._initializers: dict[tuple[int, ...], Any] = {}

    def run(self, definition: machines.Definition, draws: Draws) -> None:
        """Run a test case."""
        start_hint = next(draws.hints, None)
        steps_hint = next(draws.hints, None)
        start: list[Node] = []
        steps: list[Node] = []
        draws.drawn += [Node(self._start, None, start), Node(self, None, steps)]
        draws.hints = iter(start_hint.parts) if start_hint else NO_HINTS
        draws.drawn = start
        machine = machines.start(definition, draws.data)
        try:
            if type(machine) is not self._class:
                self._compile(machine, draws)
            done = self._initialize(definition, machine, draws)
            self._run_steps(definition, machine, draws, steps_hint, steps, done)
            draws.tape += machines.STOP
            draws.commit()
        finally:
            draws.hints = NO_HINTS
            draws.drawn = []
            ran = {step.choice for step in steps}
            draws.rules = {self._rules[index].function.__name__ for index in ran}
            machine.teardown()

    def _compile(self, machine: Any, draws: Draws) -> None:
        rules = machines.rules_in_order(machine)
        if self._class is not None and rules != self._rules:
            self._step = StepDrawer()  # the ready steps have the arguments of other rules
        self._class = type(machine)
        self._rules = rules
        self._initializers.clear()
        self._arguments = [
            [(name, draws.catalog.drawer(strategy)) for name, strategy in rule.strategies.items()]
            for rule in rules
        ]

    def _initialize(self, definition: machines.Definition, machine: Any, draws: Draws) -> int:
        """Run the `initialize` rules, and return their number."""
        done = 0
        while True:
            for invariant in machines.invariants_of(machine, definition.settings):
                invariant(machine)
            if not machines.is_initializing(machine) or done >= definition.most_steps:
                return done
            # Hypothesis would stop here, and a machine that is not initialized tests nothing.
            if len(draws.tape) > machines.MAX_BYTES:
                draws.reject()
            if draws.script and draws.scripted(bool):
                draws.reject()
            draws.tape += machines.GO_ON
            machines.initialize(machine, draws.data, self._initializers)
            done += 1

    def _run_steps(
        self,
        definition: machines.Definition,
        machine: Any,
        draws: Draws,
        planned: Node | None,
        steps: list[Node],
        done: int,
    ) -> None:
        invariants = machines.invariants_of(machine, definition.settings)
        least = definition.least_steps - done
        most = definition.most_steps - done
        tape = draws.tape
        rules = self._rules
        # Hypothesis decides at the first step which rules its own swarm disables. Ours has chosen
        # already, so the tape enables them all.
        opening = machines.GO_ON + machines.ENABLE_ALL
        for hint in _hints(draws, planned, steps, least, most):
            mark = len(tape)
            if draws.script is not None:  # a stored test case may have disabled rules
                tape += machines.GO_ON
                draws.drawn = []
                index = machines.read_rule(machine, draws.data)
            elif hint is None:
                tape += opening
                index = self._random_rule(machine, draws)
            else:
                tape += opening
                index = hint.choice % len(rules)
                if not _select(rules[index], machine, draws):
                    del tape[mark:]  # a mutation has disabled this step, but later ones may fit
                    continue
            opening = machines.GO_ON
            rule = rules[index]
            arguments = self._draw_arguments(index, machine, draws, hint, steps)
            # A rule with `st.data()` draws while it runs, and those draws belong to its step.
            later: list[Node] = []
            draws.drawn = later
            draws.commit()
            try:
                result = rule.function(machine, **arguments)
                if rule.targets:
                    machines.store(machine, rule.targets, result)
                for invariant in invariants:
                    invariant(machine)
            finally:
                if later:
                    steps[-1] = steps[-1].with_parts([*steps[-1].parts, *later])

    def _random_rule(self, machine: Any, draws: Draws) -> int:
        rules = self._rules
        draws.fuel = 1  # the last step's arguments may have used it up, which disables the swarm
        if draws.random() < _NEW_PHASE:
            draws.local.pop(self, None)
        for _ in range(_ATTEMPTS):
            index = draws.index(self, len(rules), None)
            if _select(rules[index], machine, draws):
                return index
        for index in draws.rng.sample(range(len(rules)), len(rules)):
            if _select(rules[index], machine, draws):
                return index
        raise InvalidDefinition("no rule is enabled")

    def _draw_arguments(
        self, index: int, machine: Any, draws: Draws, hint: Node | None, steps: list[Node]
    ) -> Any:
        if hint is not None and hint.code is not None and hint.drawer is self._step:
            draws.tape += hint.code
            draws.hints = NO_HINTS
            steps.append(hint)
            return hint.value
        hints = iter(hint.parts) if hint else NO_HINTS
        draws.hints = hints  # the hints that the arguments leave are for the rule's own draws
        start = len(draws.tape)
        arguments = {}
        is_ready = True
        parts: list[Node] = []
        draws.fuel = draws.style.fuel
        for name, drawer in self._arguments[index]:
            value = drawer.draw(draws, next(hints, None), parts)
            arguments[name] = value
            # Hypothesis copies an empty list, which it takes for a list of references.
            if parts[-1].code is None or type(value) is list:
                is_ready = False
        if is_ready:
            steps.append(Node(self._step, index, parts, bytes(draws.tape[start:]), arguments))
            return arguments
        steps.append(Node(self._step, index, parts))
        return machines.resolved(machine, arguments)


def _select(rule: machines.MachineRule, machine: Any, draws: Draws) -> bool:
    """Add the choices of a rule to the tape if it is enabled, and return whether it is."""
    for name in rule.bundles:
        if not machines.bundle_of(draws.data, name):
            return False
    draws.tape += rule.selection
    for holds in rule.preconditions:
        draws.commit()  # a precondition can fail too
        if not holds(machine):
            del draws.tape[-len(rule.selection) :]
            return False
    return True


def _hints(
    draws: Draws, planned: Node | None, steps: Sequence[Node], least: int, most: int
) -> Iterator[Node | None]:
    """Yield a hint for each step, as long as Hypothesis would let the machine go on."""
    if draws.script is not None:
        while not draws.scripted(bool):
            yield None
        return
    length = min(most, 1 + draws.count(most * draws.growth / 2))
    hints: Sequence[Node | None] = planned.parts if planned else [None] * length
    draws.growth = min(draws.growth, 2.0)  # many steps with long arguments would multiply
    # The chance of a budget above x falls as 1/x, so each doubling of the cost gets about the same
    # effort.
    budget = costs.spent() + costs.TYPICAL * (1 / (1 - draws.random()) - 1)
    for hint in hints:
        if len(steps) >= most or len(draws.tape) > machines.MAX_BYTES or costs.spent() > budget:
            break
        yield hint
    while len(steps) < min(least, most):
        yield None
