"""Runs single test cases directly, from a tree of hints or from stored choices."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.choices.cases import Case
from fuzzfarm.harness.engines.choices.direct.catalog import Catalog
from fuzzfarm.harness.engines.choices.direct.drawers import Drawer
from fuzzfarm.harness.engines.choices.direct.draws import Draws, Style
from fuzzfarm.harness.engines.choices.direct.nodes import Node
from fuzzfarm.harness.engines.choices.direct.steps import MachineDrawer
from fuzzfarm.targets.support.libraries.hypothesis_internals import calls, machines
from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import Status

_ROOT: Final = Drawer()


class CaseResult(NamedTuple):
    """A test case that has run, with its serialized choices."""

    root: Node
    code: bytes
    status: Status
    error: BaseException | None


class DirectRunner:
    """A runner of one test. Call `run` within `calls.batch`."""

    def __init__(self, catalog: Catalog) -> None:
        self.catalog = catalog
        self._steps = MachineDrawer()
        self._blank = calls.Blank(catalog.rng)
        self._case: Case | None = None
        self._machine: machines.Definition | None = None

    def draws(self, style: Style) -> Draws:
        """Return the source of a new test case."""
        return Draws(self.catalog, self.catalog.rng, style)

    def scripted(self, choices: Sequence[Any]) -> Draws:
        """Return the source of the test case with these choices."""
        draws = self.draws(Style(reuse=0))
        draws.script = iter(choices)
        return draws

    def run(self, case: Case, draws: Draws, hint: Node | None = None) -> CaseResult:
        """Run a test case. Its failure is returned instead of being raised."""
        if case is not self._case:
            self._case = case
            self._machine = machines.definition_of(case.state)

        def body(state: Any) -> object:
            if self._machine is None:
                return calls.call(state, draws.data)
            self._steps.run(self._machine, draws)
            return None

        root = Node(_ROOT, None, draws.drawn)
        draws.data = calls.DirectData(draws, body, self._blank)
        if hint is not None:
            draws.hints = iter(hint.parts)
        try:
            status = case.execute(draws.data)
        except BaseException as error:  # Hypothesis's replay decides whether it is a finding
            return CaseResult(root, bytes(draws.tape), Status.INTERESTING, error)
        return CaseResult(root, bytes(draws.tape), status, None)
