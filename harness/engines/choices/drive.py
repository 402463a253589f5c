"""The entry point of the engine's workers, which chooses between guided and unguided fuzzing."""

from __future__ import annotations

import pathlib
import sys
from collections.abc import Callable

from fuzzfarm.harness.engines.choices import compatibility, guidance
from fuzzfarm.harness.engines.choices.feedback import Feedback
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.instrumentation import omissions, string_hooks
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support import hypothesis_setup


class _Guided:
    """A guided worker that is replaced by an unguided one if a private name fails it."""

    def __init__(self, context: WorkerContext) -> None:
        spec = context.spec
        loaded = context.loaded
        self._engine: lifecycle.FuzzingLoop
        if loaded.suite is None:
            from fuzzfarm.harness.engines.choices.worker import ChoicesWorker

            self._engine = ChoicesWorker(context)
        else:
            from fuzzfarm.harness.engines.choices.suites.suite_worker import SuiteEngine

            self._engine = SuiteEngine(context)
        guidance.worker_folder = pathlib.Path(spec.folder)

    def fuzz(self) -> None:
        """Fuzz until the worker is stopped."""
        try:
            self._engine.fuzz()
        except Exception as error:  # only a changed Hypothesis is handled; the rest is raised
            if guidance.involves_hypothesis(error):
                guidance.give_up(error)
            raise


def _make(context: WorkerContext) -> lifecycle.FuzzingLoop:
    spec = context.spec
    loaded = context.loaded
    hypothesis_setup.share_unicode_tables()
    reason = compatibility.problem(of_suite=loaded.suite is not None)
    reason = reason or guidance.earlier_problem(pathlib.Path(spec.folder))
    if not reason:
        return _Guided(context)
    from fuzzfarm.harness.engines.choices.unguided import suite_worker, worker

    omissions.report("guidance", [f"Hypothesis {guidance.version()}"], reason)
    if loaded.suite is None:
        return worker.CheckWorker(context)
    return suite_worker.SuiteWorker(context, loaded.suite)


def run_with_hooks(_spec: Spec, execute: Callable[[], object]) -> None:
    """Call `execute` with the comparison hooks of this engine installed."""
    Feedback().install()
    execute()


DRIVE = lifecycle.Drive(_make, string_hooks.rewritten, run_with_hooks)


def main(arguments: list[str]) -> int:
    """Run the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
