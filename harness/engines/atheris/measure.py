"""The engine that only measures: it runs a whole corpus, as the atheris engine would beside its
search, and ends.

First come the inputs that the ledger calls needed, then the others, each group from its smallest
on. So what is said of the others tells whether the first ones reach all that there is to reach.
Garbage is collected between them: else what its finalizers reach would make any input seem needed.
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
from fuzzfarm.harness.engines.atheris.worker import Engine
from fuzzfarm.harness.protocol.channel import Channel
from fuzzfarm.harness.protocol.corpus_index import REACHED
from fuzzfarm.harness.protocol.messages import Broke
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers import lifecycle
from fuzzfarm.harness.workers.corpus_backlog import Backlog, Item
from fuzzfarm.harness.workers.lifecycle import BROKE
from fuzzfarm.targets.toolkit import resource

COLLECT: Final = 50
"""Inputs between two collections of garbage."""


class Everything(Backlog):
    """All inputs of the store in one portion."""

    at_others = False
    """Whether those that are called needed are done: they come first."""

    def portion(self) -> Iterator[Item]:
        """The inputs; their verdicts are reported in batches."""
        others: list[str] = []
        while (name := self._unmeasured.take()) is not None:
            others.append(name)
        for names in (self._needed, others):
            self.at_others = names is others
            ordered = sorted(names, key=self._size)
            # Or each collection would go through all names, which takes quadratic time in all.
            gc.collect()
            gc.freeze()
            for number, name in enumerate(ordered):
                if number % COLLECT == 0:
                    gc.collect()
                    self.say()  # one message for a whole corpus might be too long for the pipe
                # As if it were not needed: else it would only be handed to libFuzzer.
                item = self._take(name, needed=False)
                if item is not None:
                    yield item
        self.say()

    def _size(self, name: str) -> tuple[int, str]:
        try:
            # Asked for every input of a corpus, and pathlib takes longer.
            return os.stat(f"{self._folder}/{name}").st_size, name  # noqa: PTH116 - see above
        except OSError:  # it is gone, or a link to nothing
            return 0, name


class Measure(Intake):
    """Judges each input as always, but hands none to libFuzzer."""

    def __init__(self, spec: Spec, channel: Channel, max_size_bytes: int) -> None:
        super().__init__(spec, channel, max_size_bytes)
        self.everything = self.backlog = Everything(spec, channel, max_size_bytes)
        self.reached = [0, 0]
        """Features of the needed inputs, and of all."""

    def judge(self, item: Item, counters: bytes, *, fails: bool) -> bool:
        """Note what an input reached, and whether it was one of the needed."""
        judged = super().judge(item, counters, fails=fails)
        self.reached[1] = (self._reached | self._reached_failing).bit_count()
        if not self.everything.at_others:
            self.reached[0] = self.reached[1]
        return judged

    def give(self, item: Item, cost_s: float | None = None) -> None:
        """Nothing: there will be no search."""


class Measuring(Engine):
    """A worker that ends before libFuzzer mutates anything."""

    takes = Measure

    def _go_on_beginning(self) -> None:
        intake = cast(Measure, self._intake)
        gc.disable()
        resource.every = resource.NEVER  # what a check does with one input of many is of no input
        try:
            self._take_portion(intake)
            text = json.dumps(intake.reached)
            (pathlib.Path(self._spec.folder) / REACHED).write_text(text, encoding="ascii")
        except BaseException:  # our own bug, or a full disk: the subject's failures were kept
            self._channel.say(Broke(traceback.format_exc()))
            os._exit(BROKE)
        os._exit(0)


DRIVE = lifecycle.Drive(Measuring)


def main(arguments: list[str]) -> int:
    """Measure for the job in the spec file named by the only argument."""
    return lifecycle.main(arguments, DRIVE)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
