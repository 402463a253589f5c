"""The kind of check that a libFuzzer binary performs."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.toolkit.kinds import Check, Inputs, Subject


@dataclasses.dataclass(frozen=True, slots=True)
class Binary(Check):
    """A check whose inputs are bytes, which a libFuzzer binary generates and runs by itself."""

    engine = "libfuzzer"
    needs_linux = True
    takes_files = True

    summary: str

    def inputs(self, subject: Subject) -> Inputs:
        """Return the seeds and the dictionary that were found next to the binary."""
        return subject.inputs or Inputs("", dictionary=None)
