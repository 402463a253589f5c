"""The line with which a run or a gate that passes reports the crashes that are still open."""

from __future__ import annotations

from collections.abc import Iterator

from fuzzfarm.harness.events.events import RunFinished
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.planning.request import POSSIBLE


def of_run(record: RunRecord, run: RunFinished) -> Iterator[str]:
    """Yield the line for `fuzz run`. Its option keeps the kinds that the user has chosen."""
    kinds = record.fail_on
    if kinds != (POSSIBLE,) and "known" not in kinds:  # by itself, that adds to the usual kinds
        option = f"--fail-on {','.join((*kinds, 'known'))}"
        yield from _line(record, run, option, counts_possible=POSSIBLE in kinds)


def of_gate(record: RunRecord, run: RunFinished) -> Iterator[str]:
    """Yield the line for `fuzz gate`."""
    return _line(record, run, "--fail-on-known", counts_possible=False)


def _line(
    record: RunRecord, run: RunFinished, option: str, *, counts_possible: bool
) -> Iterator[str]:
    crashes = set(run.known_crashes)
    crashes -= {found.crash for found in record.found.values() if found.accepted}
    if not counts_possible:
        crashes -= set(run.possible_crashes)
    if run.exit_code == 0 and crashes:
        verb, pronoun = ("is", "it") if len(crashes) == 1 else ("are", "them")
        count = counted(len(crashes), "known crash", "es")
        yield f"{count} {verb} still open; {option} fails on {pronoun}"
