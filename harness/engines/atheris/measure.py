"""A worker that only measures: it runs a whole corpus with the atheris instrumentation and exits.

It first runs the inputs that the corpus index marks as needed, and then the others, smallest first
in each group. The verdicts on the second group therefore show whether the first group reaches all
the coverage. Garbage is collected only between inputs, because coverage from finalizers would make
arbitrary inputs look needed.
"""

from __future__ import annotations

import gc
import json
import os
import pathlib
import sys
from collections.abc import Iterator
from typing import Final, NoReturn, cast

from fuzzfarm.harness.engines.atheris.corpus_intake import CorpusIntake
from fuzzfarm.harness.engines.atheris.worker import AtherisWorker
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.corpus.corpus_backlog import Backlog, SharedInput
from fuzzfarm.harness.workers.instrumentation.coverage import branches_of
from fuzzfarm.harness.workers.protocol.corpus_index import REACHED
from fuzzfarm.harness.workers.protocol.messages import INITIAL, Coverage
from fuzzfarm.targets.toolkit import resource

COLLECT: Final = 50
"""The number of inputs between two garbage collections."""


class Everything(Backlog):
    """A backlog that yields the whole corpus as one portion."""

    at_others = False
    """Whether the inputs marked as needed, which run first, are finished."""

    def portion(self) -> Iterator[SharedInput]:
        """Yield all inputs, and report their verdicts in batches."""
        others: list[str] = []
        while (name := self._unmeasured.take()) is not None:
            others.append(name)
        for names in (self._needed, others):
            self.at_others = names is others
            ordered = sorted(names, key=self._size)
            # Without the freeze, every collection would scan all names, which takes quadratic time.
            gc.collect()
            gc.freeze()
            for number, name in enumerate(ordered):
                if number % COLLECT == 0:
                    gc.collect()
                    self.send()  # one message for a whole corpus might be too long for the pipe
                # Treat the input as unmeasured.
                item = self._take(name, needed=False)
                if item is not None:
                    yield item
        self.send()

    def _size(self, name: str) -> tuple[int, str]:
        try:
            # This runs for every input of a corpus, and pathlib is slower.
            return os.stat(f"{self._folder}/{name}").st_size, name  # noqa: PTH116 - see above
        except OSError:  # the file was deleted, or is a dangling link
            return 0, name


class Measuring(AtherisWorker):
    """A worker that gives each stored input a verdict, and exits before it mutates anything."""

    def _backlog(self) -> Backlog:
        return Everything(self._spec, self._channel, self._loaded.check.max_size_bytes)

    def _begin(self) -> NoReturn:
        intake = cast(CorpusIntake, self._intake)
        everything = cast(Everything, intake.backlog)
        self._start()
        gc.disable()
        # Sampled resource measurements would credit their coverage to arbitrary inputs.
        resource.every = resource.NEVER
        of_needed = of_all = branches = 0
        for item in everything.portion():
            outcome, counters = self._search.measure(item.data, is_stored=True)
            intake.judge(item, outcome, counters)
            if outcome is None:  # a search counts only the branches of passing inputs, too
                branches |= branches_of(counters)
            of_all = (intake.reached | intake.reached_failing).bit_count()
            of_needed = of_needed if everything.at_others else of_all
        self._channel.send(Coverage(branches.bit_count(), of_all, INITIAL))
        text = json.dumps([of_needed, of_all])
        (pathlib.Path(self._spec.folder) / REACHED).write_text(text, encoding="ascii")
        os._exit(0)


DRIVE = lifecycle.Drive(Measuring, compares=False)


def main(arguments: list[str]) -> int:
    """Measure the corpus of the job whose specification file is the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
