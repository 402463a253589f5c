"""The decisions about unattended issues, and the comments that explain them."""

from __future__ import annotations

import dataclasses
import enum
from collections.abc import Sequence

from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.github import markers
from fuzzfarm.triage.github.lines import Done, Listed
from fuzzfarm.triage.github.markdown import code
from fuzzfarm.triage.github.threads import NOT_PLANNED, Thread

_ADVICE = (
    "Try the input as described under Replay, and close the issue if the bug is fixed or no longer "
    "matters. If a run finds the crash again, fuzzfarm resumes its updates."
)


class Obstacle(enum.StrEnum):
    """The reason why an issue is not verified. `{}` stands for the name of its job."""

    GONE = "{} was deleted or renamed, so nothing tests the crash"
    LOST = "the crash is no longer stored, and {} has not found it again"
    KEPT = "the crash is no longer stored, and its kept input has not passed enough runs yet"
    UNSELECTED = "no job replays the crash, which {} found"
    NO_VERDICT = "the replays of the crash give no verdict, as `triage show` explains"
    ALLOWED = "the input still fails, but the settings now allow that"
    SILENT = "no run has reported the crash for a month, and it is not stored"


@dataclasses.dataclass(frozen=True, slots=True)
class Notice:
    """The decision about one issue. Without a `comment`, the issue is only named in the output."""

    thread: Thread
    crash: str
    why: str
    comment: str = ""
    closes_as: str = ""
    """GitHub's state reason, or "" if the issue stays open."""

    def described(self) -> Done:
        """Return the line of output."""
        what = "comment" if self.comment else "skip"
        thread, crash = self.thread, Listed(self.crash, self.thread.title)
        return Done("close" if self.closes_as else what, crash, thread.number, thread.url, self.why)


def dismissed(thread: Thread, crashes: Sequence[str], until_s: float) -> Notice:
    """Return the closing of an issue whose open crashes were dismissed up to a Unix time."""
    comment = (
        f"Closed as not planned: {', '.join(map(code, crashes))} came from a wrong test, and "
        f"{'were' if crashes[1:] else 'was'} dismissed with `triage dismiss`. "
        f"fuzzfarm reopens this issue if the failure happens again.\n\n{markers.dismissal(until_s)}"
    )
    return Notice(thread, crashes[0], "the crash was dismissed", comment, NOT_PLANNED)


def verified(thread: Thread, crash: str) -> Notice:
    """Return the closing of an issue whose kept inputs have passed."""
    comment = (
        "Fixed: the input that the repository keeps has passed its replays, and those runs have "
        "not found the crash again. Its other inputs are no longer stored, and were not tried."
        f"\n\n{markers.step('closed', crash, '')}"
    )
    return Notice(thread, crash, "its kept input passes", comment, "completed")


def unverified(thread: Thread, crash: str, obstacle: Obstacle, name: str) -> Notice:
    """Return the comment about an issue that cannot be verified."""
    why = published(obstacle.value.format(code(name) if name else "its job"))
    advice = _ADVICE
    if obstacle is Obstacle.KEPT:
        advice = "fuzzfarm closes this issue if the input passes in the next runs too."
    elif obstacle is Obstacle.LOST:
        advice = (
            "The saved state has probably expired. fuzzfarm never runs an input from an issue, "
            f"because others can edit it.\n\n{_ADVICE}"
        )
    comment = f"fuzzfarm cannot verify this issue: {why}.\n\n{advice}\n\n{markers.UNVERIFIED}"
    return Notice(thread, crash, f"cannot be verified: {why}", comment)
