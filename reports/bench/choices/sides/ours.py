"""Runs a case with the choices engine, using the same worker code as `fuzz run`."""

from __future__ import annotations

import os
import pathlib
import sys

from fuzzfarm.harness.engines.choices.cases import of_test
from fuzzfarm.harness.engines.choices.worker import ChoicesWorker
from fuzzfarm.harness.workers import lifecycle, limits
from fuzzfarm.harness.workers.context import WorkerContext
from fuzzfarm.harness.workers.instrumentation import code_words, import_hook, string_hooks
from fuzzfarm.harness.workers.loading import Loaded
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.reports.bench.choices import referee
from fuzzfarm.targets.toolkit import vocabulary
from fuzzfarm.targets.toolkit.kinds import Inputs, Machine, Subject


def main(arguments: list[str]) -> int:
    """Fuzz the case until the referee exits the process."""
    from hypothesis import HealthCheck

    limits.die_with_parent()
    run_spec = referee.read(arguments[0])
    watcher = referee.Referee(run_spec)
    import_hook.install(watcher.case.instrument, string_hooks.rewritten, lifecycle.hooks())
    test = watcher.test(database=None, suppress_health_check=list(HealthCheck))
    watcher.start()
    vocabulary.set_words(code_words.words_of(watcher.case.instrument))
    corpus = pathlib.Path(run_spec.folder) / "corpus"
    corpus.mkdir()
    nowhere = os.open(os.devnull, os.O_WRONLY)
    spec = Spec(
        job=run_spec.case,
        package="",
        check="",
        subject="",
        folder=run_spec.folder,
        corpus=str(corpus),
        seed=run_spec.seed,
        event_fd=nowhere,
        stats_fd=nowhere,
    )
    case = of_test(test)
    subject = Subject(adapter="", summary="", instrument=watcher.case.instrument)
    check = Machine(machine="", summary="")
    loaded = Loaded(check, subject, Inputs(""), case.run, None, None, case)
    ChoicesWorker(WorkerContext(spec, Channel(nowhere), loaded)).fuzz()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
