"""The worker that runs each scenario of a `Suite` check once and reports its result."""

from __future__ import annotations

import sys
import time

from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.executions import NO_VERDICT, Executions
from fuzzfarm.harness.workers.protocol.evidence import LEFT_OUT, Owed
from fuzzfarm.harness.workers.protocol.messages import Evidence, Test
from fuzzfarm.targets.toolkit import machine_load, remarks, scenario
from fuzzfarm.targets.toolkit.kinds import Suite
from fuzzfarm.targets.toolkit.references import load


class ScenarioWorker:
    """The state of a worker that runs a list of scenarios."""

    def __init__(self, context: WorkerContext) -> None:
        spec = context.spec
        channel = context.channel
        loaded = context.loaded
        if not isinstance(loaded.check, Suite):
            raise ValueError(f"{spec.job} is not a check that this engine can run")
        self._scale = spec.scale
        self._channel = channel
        declared = loaded.check.scenarios
        found = load(declared, spec.job)(loaded.adapter) if isinstance(declared, str) else declared
        self._scenarios: tuple[str, ...] = found
        self._executions = Executions(context)

    def fuzz(self) -> None:
        """Run all scenarios and exit the process."""
        # Do this before reporting readiness, so that the first progress line names the scenario.
        self._announce(0)
        # The worker may be killed at any time, so each report states what would be true then.
        self._account(tuple(self._scenarios), "the run ended before the scenario began")
        self._executions.begin()
        for index, name in enumerate(self._scenarios):
            self._announce(index)
            self._run(name)
        self._executions.end()

    def _announce(self, index: int) -> None:
        """Report which scenario runs next, if there is one with this index."""
        if index < len(self._scenarios):
            position = f"{index + 1} of {len(self._scenarios)}"
            self._executions.scenario = f"{self._scenarios[index]} ({position})"
            self._executions.report()

    def _account(self, names: tuple[str, ...], detail: str, *, is_tested: bool = False) -> None:
        self._channel.send(Evidence(Owed.SCENARIO, names, is_tested, detail))

    def _run(self, name: str) -> None:
        """Run one scenario and report its result."""
        self._account((name,), "the scenario was cut off before its end")
        began_s = time.monotonic()
        try:
            result, failures = self._judge(f"{name} {self._scale:g}".encode())
            idle = str(result).startswith(NO_VERDICT)
        except machine_load.MachineBusyError as error:
            remarks.untested(machine_load.REASON)
            result = error
            failures = ()
            idle = True
        active_s = round(time.monotonic() - began_s, 3)
        is_tested = not (idle or str(result).startswith(LEFT_OUT))
        self._account(
            (name,), "it ran to its end" if is_tested else str(result), is_tested=is_tested
        )
        self._channel.send(
            Test(name, int(not idle), active_s, 0, failures, str(result or ""), idle)
        )
        self._executions.report()

    def _judge(self, data: bytes) -> tuple[object, tuple[str, ...]]:
        """Return the result of a scenario, and the fingerprints of all its failures."""
        with scenario.collecting(data) as separate:
            result, last = self._executions.run(data)
        if str(result).startswith(NO_VERDICT):  # whatever disturbed it may have caused them
            return result, ()
        failures = [self._executions.keep(error, own)[1] for own, error in separate.items()]
        failures = [*filter(None, dict.fromkeys((*failures, last)))]
        return (None if failures else result), tuple(failures)


DRIVE = lifecycle.Drive(ScenarioWorker)


def main(arguments: list[str]) -> int:
    """Run the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
