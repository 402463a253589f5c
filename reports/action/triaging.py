"""Verifies fixes and minimizes inputs after a run, within time limits, before anything is filed."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from typing import Final

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import RunFinished
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.action import github
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.privacy import Privacy
from fuzzfarm.reports.command import follow
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.triage.crash_entry import entries

MINIMIZE_S: Final = 180.0
"""The time for minimizing all crashes of a job. It is part of `limits.MARGIN_MINUTES`."""
LEAST_S: Final = 10.0
MOST_S: Final = 60.0
"""The bounds on the share of one crash."""
GRACE_S: Final = 60.0
"""The time that minimizing may take beyond its share, to start and to confirm its result."""
HANGS_S: Final = 180.0
"""The time for replaying the known hangs."""


class Triage:
    """The `triage` commands after one run. `show` receives their output in place of the log."""

    def __init__(
        self, inputs: ActionInputs, privacy: Privacy, show: Callable[[str], object] | None = None
    ) -> None:
        self._inputs, self._privacy, self._show = inputs, privacy, show
        self._home = Home(inputs.run_home)
        self._known = {name for crash in self._stored() for name in (crash.id, *crash.aliases)}

    def verify_fixes(self, run: RunFinished) -> None:
        """Replay the crashes that may be fixed, because closing an issue takes several replays.

        Also replay new crashes for which the run had no time. They fail it, but would get no issue.
        """
        unconfirmed = {crash.id for crash in self._stored() if not crash.trials}
        if waiting := unconfirmed.intersection(run.urgent_crashes):
            self._run("verify", *sorted(waiting), "--times", "1", limit_s=GRACE_S)
        if run.fixed_crashes:
            self._run("verify", *run.fixed_crashes)
        # A short run replays few hangs, so their issues would stay open after the fix.
        seen = {*run.new_crashes, *run.known_crashes, *run.flaky_crashes}
        hangs = [crash for crash in self._open() if crash.kind == "hang" and crash.id not in seen]
        if hangs:
            hangs.sort(key=lambda crash: max(trial.time_s for trial in crash.trials.values()))
            self._run("verify", *(crash.id for crash in hangs), "--times", "3", limit_s=HANGS_S)

    def minimize(self, ids: Collection[str]) -> None:
        """Minimize these crashes, and then the further ones that have appeared."""
        end_s = time.monotonic() + MINIMIZE_S
        self._minimize(ids, end_s)
        self._minimize(self.further_crashes(), end_s)

    def further_crashes(self) -> tuple[str, ...]:
        """Return the IDs of the bugs that verifying and minimizing have found."""
        return tuple(
            crash.id for crash in self._open() if self._known.isdisjoint((crash.id, *crash.aliases))
        )

    def _minimize(self, ids: Collection[str], end_s: float) -> None:
        wanted = set(ids)
        if self._privacy.is_public:  # a variant of a private input could become a public crash
            wanted -= {crash.id for crash in self._privacy.private_among(self._stored())}
        crashes = [crash for crash in self._open() if crash.id in wanted]
        groups = groups_of(self._home, crashes)
        groups.sort(key=lambda group: len(group.simplest.runs) > 1)  # new bugs come first
        # An issue shows the input of its group's simplest crash.
        ordered = [group.simplest for group in groups]
        ordered += [crash for group in groups for crash in group.members[1:]]
        waiting = [crash for crash in ordered if crash.example.original_bytes is None]
        if self._inputs.mode == "gate":  # a smaller input may show only the bug that the base has
            waiting = [crash for crash in waiting if crash.widening is None]
        for done, crash in enumerate(waiting):
            left_s = end_s - time.monotonic()
            if left_s < LEAST_S:
                break
            share_s = min(max(left_s / (len(waiting) - done), LEAST_S), MOST_S)
            self._run("minimize", crash.id, f"--seconds={share_s:.0f}", limit_s=share_s + GRACE_S)
            self._keep_confirmed(crash)

    def _keep_confirmed(self, before: Crash) -> None:
        """Undo a minimization whose replays passed, as they can with a race.

        The crash would get no issue.
        """
        after = store.load(self._home, before.id)
        if after.id == before.id and after.state in ("flaky", "fixed"):
            store.change(self._home, before.id, lambda _: before)
            github.warn(f"{before.id} did not fail in every replay, so it was not minimized")

    def _stored(self) -> list[Crash]:
        return [crash for crash in store.crashes(self._home) if isinstance(crash, Crash)]

    def _open(self) -> list[Crash]:
        """Return the crashes that have or will get an issue."""
        likely = [
            crash
            for crash in self._stored()
            if crash.trials and crash.is_open and crash.state != "flaky" and not crash.is_optional
        ]
        return [entry.crash for entry in entries(likely, discover()) if not entry.accepted]

    def _run(self, *arguments: str, limit_s: float | None = None) -> None:
        if signals.received():
            return
        options = ["--home", str(self._home.root)]
        if "--no-sandbox" in self._inputs.select:
            options.append("--no-sandbox")
        follow("triage", *arguments, *options, show=self._show, limit_s=limit_s)
