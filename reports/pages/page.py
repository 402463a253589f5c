"""Renders the HTML report. The output is deterministic and never larger than `MOST_BYTES`.

All HTML comes from templates, which escape text from subjects. The rows and details of the bugs are
embedded in compressed form, and the page's script shows them on demand.
"""

from __future__ import annotations

import base64
import collections
import dataclasses
import hashlib
import json
import math
import pathlib
import zlib
from collections.abc import Sequence
from typing import Any, Final

import jinja2
from markupsafe import Markup

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.crashes.cause_groups.groups import Group, groups_of
from fuzzfarm.harness.crashes.crash import AS, Crash
from fuzzfarm.harness.measurement.blockers.results import Measurement
from fuzzfarm.harness.output import outlook, trends
from fuzzfarm.harness.output.crash_description import preview
from fuzzfarm.harness.output.group_description import described
from fuzzfarm.harness.output.job_names import target_name
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.reports import promises
from fuzzfarm.reports.changes import comparing, layout
from fuzzfarm.reports.changes.records import ChangeKind, NightChanges, Tonight
from fuzzfarm.reports.fold import LoggedRun
from fuzzfarm.reports.pages import by_night, charts, runs
from fuzzfarm.reports.pages.bugs import URGENCY, Bug, Membership, place, seen_s
from fuzzfarm.reports.pages.facts import PageFacts
from fuzzfarm.targets.discovery.own_code import short_form, with_short_names
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.escaping import without_commands
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.targets.toolkit.kinds import CODE
from fuzzfarm.targets.toolkit.program import settings as program_settings
from fuzzfarm.triage.decisions import accepted_of
from fuzzfarm.triage.github import sensitive
from fuzzfarm.triage.text import moment, safe

_PROGRAM: Final = f"@{CODE}://{program_settings.MODULE}:"
"""The text in the name of each job whose subject is a program."""
MOST_BYTES: Final = 1_490_000
RUNS_BYTES: Final = 500_000
"""Maximum size of the sections on targets, coverage, suites and history together."""
FIRST_ROWS: Final = 25
"""Number of rows that are shown initially, and when JavaScript is disabled."""
_FOLDER: Final = pathlib.Path(__file__).with_name("templates")


def cut(text: str, most: int = 300) -> Markup:
    """Return untrusted text as HTML, truncated to about `most` characters.

    Secrets are masked. Invisible characters and those that change the text direction are escaped.
    """
    shown = safe(published(text[: 2 * most])[: most + 1], keep="\n")
    return Markup.escape(
        shown if len(shown) <= most and len(text) <= 2 * most else f"{shown[:most]}…"
    )


def whole(lines: Sequence[str]) -> Markup:
    """Return lines as HTML without cutting them, because their layout has limited their size."""
    return Markup.escape(safe(published("\n".join(lines)), keep="\n"))


_TEMPLATES: Final = jinja2.Environment(
    loader=jinja2.FileSystemLoader(_FOLDER),
    autoescape=True,
    undefined=jinja2.StrictUndefined,
    trim_blocks=True,
    lstrip_blocks=True,
    finalize=lambda value: cut(value) if type(value) is str else value,
)
_TEMPLATES.filters.update(cut=cut, moment=moment, place=place, preview=preview, counted=counted)
_TEMPLATES.filters.update(short_form=short_form, with_short_names=with_short_names, whole=whole)
_TEMPLATES.filters.update(short=charts.short, number="{:,.0f}".format, percent="{:.0%}".format)
_TEMPLATES.filters.update(sparkline=charts.sparkline, coverage_command=layout.coverage_command)
_TEMPLATES.filters.update(duration=outlook.duration, promise_rows=promises.rows)


@dataclasses.dataclass(frozen=True, slots=True)
class PageOptions:
    """The options of a report. `option` is ` --home DIR` or empty, and is appended to commands."""

    option: str = ""
    run: str | None = None
    """Name of the only run to show, or None to show the latest run of each job."""
    public: bool = False
    """Whether to leave out sensitive crashes, which are never filed as public issues."""
    live: bool = False
    tonight: Tonight = dataclasses.field(default_factory=Tonight)


class Page:
    """The HTML report of a state directory. Its parts can be rendered again after a change."""

    def __init__(self, facts: PageFacts, registry: Registry, wanted: PageOptions) -> None:
        self._facts = facts
        self._registry = registry
        self._wanted = wanted
        self._macros: Any = _TEMPLATES.get_template("bug.html").module
        self._bugs: list[Bug] = []
        self._all_runs: list[LoggedRun] = []
        self._runs: list[LoggedRun] = []
        self._jobs: list[runs.Latest] = []
        self._nights: list[NightChanges] = []
        self._overview: list[tuple[str, Markup]] = []
        self._drawn: dict[tuple[Bug, Membership], tuple[dict[str, object], str]] = {}
        """The rendered row and details of each bug, starting with the first of each group."""
        self._group_count = 0
        self._withheld = 0
        self._rulings: list[str] = []
        """Errors from reading the triage decisions."""

    def whole(self) -> str:
        """Return the complete HTML document."""
        self.read_runs()
        self.read_bugs()
        script = (_FOLDER / "page.js").read_text(encoding="utf-8")
        rows = [row["html"] for row, _ in self._drawn.values()][: self._group_count]
        parts = {
            "runs": self.runs(),
            "summary": self.summary(),
            "first": rows[:FIRST_ROWS],
            "style": Markup((_FOLDER / "page.css").read_text(encoding="utf-8")),
            "script": Markup(script),
            "digest": base64.b64encode(hashlib.sha256(script.encode()).digest()).decode(),
            "wanted": self._wanted,
            "states": URGENCY,
            "step": FIRST_ROWS,
        }
        free_bytes = MOST_BYTES - len(_rendered("page.html", **parts, packed={}).encode())
        return _rendered("page.html", **parts, packed=self.packed(free_bytes))

    def read_runs(self) -> None:
        """Reload the event logs."""
        self._all_runs = self._facts.runs()
        self._runs = [run for run in self._all_runs if self._wanted.run in (None, run.name)]
        self._jobs = runs.latest(self._runs)

    def read_bugs(self) -> None:
        """Reload the crashes and group them. A withheld crash has no influence on any group."""
        wanted = self._wanted
        crashes = self._facts.crashes()
        if wanted.run is not None:
            crashes = [*filter(self._is_of_run, crashes)]
        shown = [
            it for it in crashes if not (wanted.public and sensitive.reason(it, self._registry))
        ]
        self._withheld = len(crashes) - len(shown)
        known = {(id(bug.crash), bug.accepted): bug for bug in self._bugs}
        reasons = self._reasons(shown)
        each = ((crash, reasons.get(crash.id)) for crash in shown)
        self._bugs = [known.get((id(crash), why)) or self._bug(crash, why) for crash, why in each]
        groups = groups_of(self._facts.home, [bug.crash for bug in self._bugs])
        tonight = Tonight([wanted.run]) if wanted.run else wanted.tonight
        nights = comparing.by_night(
            self._all_runs, groups, reasons, tonight, is_public=wanted.public
        )
        self._nights = nights[-1:] if wanted.run else nights[-by_night.MOST_NIGHTS :]
        firsts, others = self._grouped(groups)
        self._group_count = len(firsts)
        self._drawn = {it: self._drawn.get(it) or self._draw(*it) for it in (*firsts, *others)}

    def _is_of_run(self, crash: Crash) -> bool:
        """Return whether the only run to show has met a crash, or found it to be fixed."""
        is_fixed = any(
            run.finished and crash.id in run.finished.fixed_crashes for run in self._runs
        )
        return is_fixed or self._wanted.run in {name.partition(AS)[0] for name in crash.runs}

    def _grouped(
        self, groups: Sequence[Group]
    ) -> tuple[list[tuple[Bug, Membership]], list[tuple[Bug, Membership]]]:
        """Return the first bug of each group, the most urgent group first, and the other bugs.

        The first bug is the simplest in the most urgent state, so that no other crash hides a
        regressed one.
        """
        bugs = {bug.crash.id: bug for bug in self._bugs}
        firsts = []
        others = []
        changed = self._nights[-1].bugs if self._nights else []
        news: dict[str, str] = {
            crash: ChangeKind.NEW
            if change.kind in (ChangeKind.POSSIBLE, ChangeKind.FLAKY)
            else change.kind
            for change in changed
            for crash in change.crashes
        }
        harm = {}
        for group in groups:
            first, *rest = sorted((bugs[it.id] for it in group.members), key=lambda bug: bug.rank)
            texts = described(group)
            titles = tuple((bug.crash.id, bug.crash.title) for bug in rest)
            kind = next(filter(None, map(news.get, texts.crashes)), "")
            name = first.crash.id
            harm[name] = group.rank
            firsts.append((first, Membership(name, texts, titles, seen_s(group.members), kind)))
            for bug in rest:
                kind = news.get(bug.crash.id, "")
                others.append((bug, Membership(name, texts, (), seen_s([bug.crash]), kind)))

        def urgency(item: tuple[Bug, Membership]) -> tuple[float, ...]:
            bug, membership = item
            group = membership.group
            state = URGENCY.index(bug.state)
            return bug.rank, *harm[bug.crash.id], -len(group.crashes), state, -bug.crash.first_s

        return sorted(firsts, key=urgency), others

    def packed(self, max_bytes: int = MOST_BYTES) -> dict[str, object]:
        """Return the compressed rows and details of as many bugs as fit, and the total bug
        count."""
        rows = _packed([row for row, _ in self._drawn.values()], max_bytes * 2 // 3)
        folds = _packed([fold for _, fold in self._drawn.values()], max_bytes - len(rows))
        return {"rows": rows, "folds": folds, "count": len(self._bugs)}

    def runs(self) -> Markup:
        """Render the sections that follow the bugs, and draw the charts of the summary."""
        jobs = self._jobs
        most = 32
        ends = [job.finished for run in self._runs for job in run.jobs.values()]
        names = [name for run in self._runs for name in run.jobs]
        crashes = [bug.crash for bug in self._bugs]
        tests = runs.suites(jobs, self._registry, crashes)
        nights = [changes for changes in self._nights if changes.night.runs]
        until_s = nights[-1].night.end_s if self._wanted.run and nights else math.inf
        histories = history_files.read_all(self._facts.home)
        series = by_night.series([changes.night for changes in nights], histories, until_s)
        self._overview = [*by_night.overview(nights, series)]
        parts = {
            "targets": runs.targets(jobs),
            "figures": lambda own: runs.figures(own, self._facts, series),
            "series": series,
            "saturated": [one for one in jobs if one.saturation],
            "saturation_advice": trends.SATURATION_ADVICE,
            "suites": sorted(tests, key=lambda it: not (it[1].failures or it[1].open_crashes)),
            "crashes": {bug.crash.fingerprint: bug.crash for bug in self._bugs},
            "nights": nights,
            "counted_kinds": by_night.COUNTED,
            "history": [*by_night.history(nights)],
            "runs": self._runs,
            "stop_reasons": layout.STOP_REASONS,
            "subjects": {name: it for run in self._runs for name, it in run.promises.items()},
            "about_promises": promises.EXPLANATION,
            "has_only_clusters": {end.unit for end in ends if end} == {"schedule"},
            "has_only_programs": bool(names) and all(_PROGRAM in name for name in names),
            "measurements": [(it, self._discloses(it)) for it in self._facts.measurements()],
            "wanted": self._wanted,
        }
        while len((html := _rendered("runs.html", **parts, most=most)).encode()) > RUNS_BYTES:
            most //= 2
        return html

    def summary(self) -> Markup:
        """Render the top of the page: the changes, the totals and the unreadable files."""
        changes = self._nights[-1] if self._nights else None
        open_groups = [group.first for bug, group in self._drawn if bug.is_open]
        totals = [job.totals for run in self._runs for job in run.jobs.values() if job.totals]
        return _rendered(
            "summary.html",
            scope=layout.scope(changes.night) if changes and changes.night.runs else "",
            headline=changes and layout.headline(changes),
            lines=[*layout.lines(changes, self._wanted.option)] if changes else [],
            overview=self._overview,
            saturated=sum(bool(one.saturation) for one in self._jobs),
            states=collections.Counter(bug.state for bug in self._bugs),
            open_groups=open_groups,
            executions=sum(it.executions for it in totals),
            runs=self._runs,
            refused=sum(bool(one.job.refused or one.job.not_tested) for one in self._jobs),
            withheld=self._withheld,
            wanted=self._wanted,
            problems=[it for own in (self._rulings, *self._facts.problems.values()) for it in own],
        )

    def _bug(self, crash: Crash, accepted: str | None) -> Bug:
        if crash.example.has_secret:
            example = dataclasses.replace(crash.example, data=crash.example.shown)
            crash = dataclasses.replace(crash, example=example)
        found = self._registry.found.get(crash.target)
        name = crash.example.selection.partition("@")[0].partition(":")[2]
        check = found.target.checks.get(name) if found else None
        return Bug(crash, accepted, self._wanted.option, check)

    def _discloses(self, result: Measurement) -> bool:
        """Return whether a public page must omit lists that depend on a crash that it omits."""
        if not self._wanted.public or not result.crashes:
            return False
        crashes = (it for it in self._facts.crashes() if not sensitive.reason(it, self._registry))
        return not {name for it in crashes for name in (it.id, *it.aliases)} >= set(result.crashes)

    def _reasons(self, crashes: Sequence[Crash]) -> dict[str, str]:
        try:
            self._rulings = []
            return {name: it.reason for name, it in accepted_of(crashes).items()}
        except FarmError as error:
            self._rulings = [str(error)]
            return {}

    def _draw(self, bug: Bug, membership: Membership) -> tuple[dict[str, object], str]:
        crash = bug.crash
        row = {
            "ids": [crash.id, *(it[:18] for it in crash.aliases[:8])],
            "target": safe(target_name(crash.example.selection)[:40]),
            "group": membership.first,
            "state": bug.state,
            "rank": bug.rank,
            "title": crash.title[:40].lower(),
            "size": len(crash.data),
            "since": int(membership.seen_s[0]),
            "last": int(membership.seen_s[1]),
            "seen": crash.count,
            "html": self._macros.row(bug, membership),
        }
        return row, self._macros.fold(bug, membership)


def _rendered(name: str, **parts: object) -> Markup:
    return Markup(without_commands(_TEMPLATES.get_template(name).render(parts), "&#{};"))


def _packed(items: Sequence[object], max_bytes: int) -> str:
    """Return as many leading items as fit in the size limit, as compressed JSON in base64."""
    while True:
        text = base64.b64encode(zlib.compress(json.dumps(items).encode())).decode()
        if len(text) <= max_bytes or not items:
            return text
        items = items[: max(int(0.97 * len(items) * max_bytes / len(text)), 0)]
