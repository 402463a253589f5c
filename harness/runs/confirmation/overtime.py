"""The time after the budget in which a run confirms its last crashes."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.events.events import Noticed
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.targets.support import deadlines

RESERVE_S: Final = 1.0
"""The time for waiting replays at the end of the budget, and after an interruption."""
GRACE_S: Final = 0.3
"""The time after the budget for replays that only make a known crash smaller."""
SHORTENING_S: Final = 2.5
"""The longer time for a crash that is stored with all the inputs that ran before it."""
OVERTIME_S = deadlines.scaled(120.0)
"""The time after the budget for the replays that decide the result of the run."""
QUIET_S: Final = 3.0
"""The overtime after which the user learns why the run has not ended."""


class Overtime:
    """The deadlines at the end of a run whose budget ends in `left_s` seconds.

    With `is_bounded`, the budget is a hard limit, as for a gate or for a node with a lease.
    """

    def __init__(self, left_s: float, is_bounded: bool) -> None:
        now_s = time.monotonic()
        self._budget_end_s = now_s + left_s
        self._end_s = now_s + (left_s + GRACE_S if is_bounded else max(left_s, 0) + OVERTIME_S)
        self._notice_s: float | None = now_s + max(left_s, 0) + QUIET_S

    def is_over(self, urgent: int, *, is_shortening: bool, is_interrupted: bool) -> bool:
        """Return whether to give up the remaining replays, of which `urgent` decide the result."""
        now_s = time.monotonic()
        if is_interrupted:
            self._end_s = min(self._end_s, now_s + RESERVE_S)
        grace_s = SHORTENING_S if is_shortening else GRACE_S
        return now_s >= self._end_s or (not urgent and now_s >= self._budget_end_s + grace_s)

    def notices(self, urgent: int) -> Iterator[Noticed]:
        """Yield one explanation, once the run has lasted noticeably longer than its budget."""
        if self._notice_s is not None and time.monotonic() >= self._notice_s:
            self._notice_s = None
            yield Noticed(
                f"fuzzing has ended; replaying {counted(urgent, 'input')} that may fail, for at "
                f"most {OVERTIME_S:.0f} s (Ctrl-C stores them as unconfirmed)"
            )


def unfinished(findings: Findings, suffix: str) -> Iterator[tuple[Job | None, Noticed]]:
    """Yield a notice for the crashes and the regression inputs that the run did not replay."""
    if crashes := [crash for crash, it in findings.found.items() if it.state == "unconfirmed"]:
        text = (
            f"the run ended before it could confirm {counted(len(crashes), 'crash', 'es')}; "
            f"`triage verify {' '.join(crashes[:3])}{suffix}` does that, and so does the next run"
        )
        yield None, Noticed(text)
    jobs = {job.name: job for job, _ in findings.unreplayed}
    for name, job in jobs.items():
        left = [crash for it, crash in findings.unreplayed if it.name == name]
        text = f"{counted(len(left), 'regression input')} could not be replayed, such as {left[0]}"
        yield job, Noticed(text)
