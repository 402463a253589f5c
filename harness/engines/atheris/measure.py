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
import traceback
from collections.abc import Iterator
from typing import Final, cast

from fuzzfarm.harness.engines.atheris.corpus_intake import Intake
from fuzzfarm.harness.engines.atheris.worker import AtherisWorker
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.corpus_index import REACHED
from fuzzfarm.harness.protocol.messages import InternalError
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.corpus.corpus_backlog import Backlog, Item
from fuzzfarm.harness.workers.lifecycle import INTERNAL_ERROR
from fuzzfarm.targets.toolkit import resource

COLLECT: Final = 50
"""The number of inputs between two garbage collections."""


class Everything(Backlog):
    """A backlog that yields the whole corpus as one portion."""

    at_others = False
    """Whether the inputs marked as needed, which run first, are finished."""

    def portion(self) -> Iterator[Item]:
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
                # Treat the input as unmeasured. A needed input would only be passed to libFuzzer.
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


class Measure(Intake):
    """A corpus intake that gives each input a verdict as usual, but passes none to libFuzzer."""

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        super().__init__(spec, channel, max_size_bytes)
        self.everything = self.backlog = Everything(spec, channel, max_size_bytes)
        self.reached = [0, 0]
        """The number of features that the needed inputs reach, and the number that all inputs
        reach.
        """

    def judge(self, item: Item, counters: bytes, *, fails: bool) -> bool:
        """Record the coverage of an input, update `reached`, and return whether the input is
        needed.
        """
        judged = super().judge(item, counters, fails=fails)
        self.reached[1] = (self._reached | self._reached_failing).bit_count()
        if not self.everything.at_others:
            self.reached[0] = self.reached[1]
        return judged

    def give(self, item: Item, cost_s: float | None = None) -> None:
        """Do nothing, because this worker never fuzzes."""


class Measuring(AtherisWorker):
    """A worker that exits before libFuzzer mutates anything."""

    takes = Measure

    def _go_on_beginning(self) -> None:
        intake = cast(Measure, self._intake)
        gc.disable()
        # Sampled resource measurements would credit their coverage to arbitrary inputs.
        resource.every = resource.NEVER
        try:
            self._take_portion(intake)
            text = json.dumps(intake.reached)
            (pathlib.Path(self._spec.folder) / REACHED).write_text(text, encoding="ascii")
        except BaseException:  # our own bug or a full disk; subject failures are caught earlier
            self._channel.send(InternalError(traceback.format_exc()))
            os._exit(INTERNAL_ERROR)
        os._exit(0)


DRIVE = lifecycle.Drive(Measuring)


def main(arguments: list[str]) -> int:
    """Measure the corpus of the job whose specification file is the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
