"""Turns the findings of a run's workers into the events that report its differences."""

from __future__ import annotations

import collections
import dataclasses
import hashlib
import itertools
import os
import pathlib
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.changes.hunks import Change, Hunk
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.diff import confirmation, groups, intentions
from fuzzfarm.harness.diff.confirmation import Confirmed
from fuzzfarm.harness.diff.examples import example_of
from fuzzfarm.harness.diff.groups import Group, program_of
from fuzzfarm.harness.diff.versions import Base
from fuzzfarm.harness.events.events import (
    CrashFound,
    DifferenceFound,
    DiffFinished,
    Envelope,
    Noticed,
    RunFinished,
)
from fuzzfarm.harness.failures.fingerprint import crash_id
from fuzzfarm.harness.failures.security import security_reason
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.protocol import comparisons
from fuzzfarm.harness.protocol.comparisons import Finding, Side, Tally
from fuzzfarm.targets.frontends.pyfunction.programs import outcomes
from fuzzfarm.targets.support.errors import FarmError, MissingError

EXAMPLES, CANDIDATES = 3, 5
"""The numbers of examples that a group shows, and of those that are repeated for it."""
MOST_GROUPS, MOST_SLOW = 120, 6
"""The numbers of groups that are confirmed, and of those among them that take seconds each."""
CRASHES, DIFFERENCES, NOTHING = FAIL_ON = ("crashes", "differences", "nothing")
_TITLES: Final = {
    outcomes.CRASH: "{} now crashes",
    outcomes.HANG: "{} now hangs",
    outcomes.SLOWER: "{} is much slower",
    outcomes.REJECTS: "{} rejects input that it accepted",
    outcomes.RESULT: "{} returns another result",
    outcomes.STATE: "{} leaves an object in another state",
    outcomes.ACCEPTS: "{} accepts input that it rejected",
    outcomes.EXCEPTION: "{} raises another exception",
    outcomes.FIXED: "{} no longer crashes",
}


class Compared(NamedTuple):
    """A job, with the means to run its two versions."""

    job: Job
    base: Side
    new: Side


@dataclasses.dataclass(frozen=True)
class Review:
    """The last stage of one `fuzz diff`."""

    home: Home
    base: Base
    change: Change
    jobs: Sequence[Compared]
    accepted: list[dict[str, Any]]
    fail_on: str
    began_s: float
    """The Unix time at which the command began."""

    def __call__(self, events: Iterable[Envelope]) -> Iterator[Envelope]:
        """Yield the events of the run, with the differences before the last one."""
        deaths = collections.defaultdict(list)
        for envelope in events:
            event = envelope.event
            if isinstance(event, CrashFound) and event.kind in ("death", "hang"):
                deaths[(envelope.job or "").partition("#")[0]].append(event.crash)
            if isinstance(event, RunFinished):
                yield from (envelope._replace(event=it) for it in self._ending(event, deaths))
            else:
                yield envelope

    def _ending(self, end: RunFinished, deaths: dict[str, list[str]]) -> Iterator[Any]:
        found, total, code = list[tuple[Any, DifferenceFound]](), Tally(), end.exit_code
        for compared in self.jobs:
            findings, tally = comparisons.read(pathlib.Path(compared.job.comparison))
            findings += self._of_deaths(deaths[compared.job.name])
            try:
                found += self._confirmed(compared, findings, tally)
            except FarmError as error:
                code = code or MissingError.exit_code
                yield Noticed(f"the differences cannot be confirmed: {error}")
            for field in dataclasses.fields(total):
                getattr(total, field.name).update(getattr(tally, field.name))
        unique: dict[str, DifferenceFound] = {}
        for _, event in sorted(found, key=lambda pair: pair[0]):
            unique.setdefault(event.difference, event)
        events = [*unique.values()]
        yield from events
        yield self._extent(total)
        failing = [it for it in events if it.status == "new" and self.fail_on != NOTHING]
        if any(it.is_crash or self.fail_on == DIFFERENCES for it in failing):
            code = 1 if code in (0, MissingError.exit_code) else code
        elif self.jobs and not total.counts["compared"]:
            code = code or MissingError.exit_code
        yield end._replace(exit_code=code)

    def _of_deaths(self, crashes: Sequence[str]) -> Iterator[Finding]:
        """Yield the programs that have ended a worker, which could not compare them."""
        for crash in (store.load(self.home, it) for it in dict.fromkeys(crashes)):
            direction = outcomes.HANG if crash.kind == "hang" else outcomes.CRASH
            text = crash.data.decode(errors="surrogatepass")
            finding = Finding(text, direction, crash.example.failure.type, (), crash=crash.id)
            yield from [finding] if program_of(finding).steps else ()

    def _confirmed(
        self, compared: Compared, findings: Sequence[Finding], tally: Tally
    ) -> Iterator[tuple[Any, DifferenceFound]]:
        """Yield each group that has an example which repeats, after a key for its position."""
        is_release = self.base.checkout is None
        found = groups.groups_of(findings, tally.agreeing, self.change, is_release=is_release)
        slow, chosen = 0, []
        for group in found[:MOST_GROUPS]:
            if group.direction not in (outcomes.HANG, outcomes.SLOWER):
                chosen.append((group, (groups.unlike(group.members, CANDIDATES), EXAMPLES)))
            elif (slow := slow + 1) <= MOST_SLOW:  # the smallest may be too fast to count
                chosen.append((group, ([*group.members[:2], *group.members[2:][-1:]], 1)))
        tally.counts["unconfirmed"] += len(found) - len(chosen)
        sides, log = (compared.base, compared.new), pathlib.Path(compared.job.comparison, "log.txt")
        repeated = confirmation.confirmed([it for _, it in chosen], sides, tally.aliases, log)
        for (group, _), shown in zip(chosen, repeated, strict=True):
            tally.counts["unstable"] += not shown
            if shown:
                event = self._event(compared.job, group, shown)
                yield (event.status != "new", not event.is_crash, group.order), event

    def _event(
        self, job: Job, group: Group, shown: Sequence[tuple[Finding, Confirmed]]
    ) -> DifferenceFound:
        first, confirmed = shown[0]
        direction, name = confirmed.difference.direction, program_of(first).steps[-1].name
        cause = group.cause.digest if group.cause else name
        kind = direction, group.message
        status = "accepted" if intentions.is_accepted(self.accepted, kind, cause) else "new"
        crash, is_private = self._stored(job, first.crash)
        return DifferenceFound(
            difference=f"diff-{hashlib.sha256(ascii((kind, cause)).encode()).hexdigest()[:8]}",
            direction=direction,
            message=group.message,
            title=_TITLES[direction].format(name.partition(":")[2]),
            status="intended" if group.is_intended and status == "new" else status,
            location=_location(group.cause) if group.cause else "",
            hunks=tuple(dict.fromkeys((cause, *(it.digest for it in group.shared)))),
            examples=tuple(example_of(program_of(it), found) for it, found in shown),
            doubt=first.doubt,
            is_crash=bool(first.crash) or direction == outcomes.HANG,
            crash=crash,
            is_private=is_private or confirmed.after.errors[:1] == [confirmation.ENDED],
            found_s=round(max(min(it.time_s for it in group.members) - self.began_s, 0.0), 1),
        )

    def _stored(self, job: Job, name: str) -> tuple[str, bool]:
        """Return the ID of a stored crash, given it or a fingerprint, and whether it is private."""
        target = job.selected.found.name
        name = name if name.startswith("crash-") else crash_id(target, job.package, name)
        if not self.home.crash(name).is_dir():
            return "", False
        example = store.load(self.home, name).example
        return name, bool(example.has_secret or security_reason(example.failure, target))

    def _extent(self, total: Tally) -> DiffFinished:
        hunks, counts = self.change.hunks, total.counts
        reached = {self.change.focus.points[it] for it in total.reached}
        own = {point for hunk in hunks for point in hunk.own}
        unreached = []
        for hunk in hunks:
            for is_reached, run in itertools.groupby(hunk.own, reached.__contains__):
                points = [*run]
                part = dataclasses.replace(hunk, first=points[0].line, last=points[-1].end)
                unreached += [] if is_reached else [_location(part)]
            if hunk.is_code and not hunk.own and reached.isdisjoint(hunk.points):
                unreached.append(_location(hunk))
        return DiffFinished(
            self.base.name,
            len(hunks),
            len(own),
            len(own & reached),
            tuple(unreached),
            tuple(sorted(total.callables)),
            tuple(sorted(total.removed)),
            *(counts[it] for it in ("compared", "reworded", "unstable", "invalid", "unconfirmed")),
        )


def _location(hunk: Hunk) -> str:
    """Return the file, the lines and the scope of a hunk."""
    _, mark, installed = str(hunk.file).rpartition("site-packages/")
    lines = f":{hunk.first}" + f"-{hunk.last}" * (hunk.last > hunk.first) if hunk.first else ""
    scope = f" ({hunk.scope})" if hunk.scope else ""
    return f"{installed if mark else os.path.relpath(hunk.file)}{lines}{scope}"
