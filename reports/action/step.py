"""Modes `hunt` and `gate`: restore the saved state, run fuzzfarm, and save the new state.

Most stages run a fuzzfarm command that a user could also type. A failure fails the action only at
its end, after the results have been saved and reported.
"""

from __future__ import annotations

import dataclasses
import hashlib
import os
import pathlib
import sys
from collections.abc import Callable, Mapping
from typing import Final

from fuzzfarm.harness.crashes import store, withheld
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import RunFinished, RunStarted
from fuzzfarm.harness.output.crash_description import redescribed
from fuzzfarm.harness.output.findings import SummaryLayout
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.suite_counts import together
from fuzzfarm.harness.output.summary import summary
from fuzzfarm.harness.planning.options import new_name
from fuzzfarm.harness.planning.request import NEWS, UNFILED
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.exit_status import SHRUNK
from fuzzfarm.harness.support.home import Home, home_option, open_home
from fuzzfarm.harness.workers.protocol.spec import NO_DATABASE
from fuzzfarm.reports.action import (
    artifacts,
    earlier_artifacts,
    github,
    history,
    issue_numbers,
    public_corpus,
    public_events,
)
from fuzzfarm.reports.action.action_inputs import PULL_REQUESTS, ActionInputs
from fuzzfarm.reports.action.privacy import FOLDER, SEEN, Privacy, add_records, seen
from fuzzfarm.reports.action.public_events import WITHHELD
from fuzzfarm.reports.action.public_output import PublicOutput, advice
from fuzzfarm.reports.action.saved_corpus import SavedCorpus
from fuzzfarm.reports.action.triaging import Triage
from fuzzfarm.reports.changes.records import NightChanges, Tonight
from fuzzfarm.reports.command import follow
from fuzzfarm.reports.journals import journals
from fuzzfarm.targets.release.project import FILES
from fuzzfarm.targets.toolkit.binaries import builds

EARLIER: Final = "FUZZFARM_EARLIER"
"""Environment variable that is non-empty if there was no cache entry but an earlier run exists."""


@dataclasses.dataclass(frozen=True, slots=True)
class ActionOutcome:
    """Outcome of one run of the action."""

    code: int
    """Exit code of the action."""
    corpus: str
    """`restored`, `new` (no earlier corpus exists), `lost`, `shrunk`, or `none` (disabled)."""
    text: str
    """The run's summary, or the error message if the run did not finish."""
    finished: RunFinished | None = None
    changed: bool = False
    """Whether the state to save differs from the state that was restored."""
    notes: tuple[str, ...] = ()
    """Lines about private crashes and about problems with the corpus remote."""
    new_crashes: tuple[str, ...] = ()
    """The IDs of the new and the regressed crashes, without merely possible bugs."""
    changes: NightChanges | None = None
    """The differences from the previous night. A gate has none."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Ran:
    """The exit code, last line of output and event log of `fuzz run` or `fuzz gate`."""

    code: int
    last: str
    journal: pathlib.Path | None
    further: tuple[str, ...] = ()
    """The IDs of the new crashes that verifying or minimizing has found."""
    notes: tuple[str, ...] = ()


def work(inputs: ActionInputs, environment: Mapping[str, str]) -> ActionOutcome:
    """Restore the state, fuzz or run the gate, save the state, and write the reports."""
    privacy = Privacy(inputs, environment)
    home = open_home(inputs.home)
    # Files that suites create are uploaded with the reports.
    os.environ.setdefault(FILES, str(inputs.shown / "files"))
    before = _digest(inputs.kept)
    saved = SavedCorpus(inputs)
    corpus = _restore(inputs, environment, privacy, saved)
    if signals.received():  # saving a partly restored state would lose the rest
        return ActionOutcome(
            signals.INTERRUPTED, corpus, "the job was cancelled before the run started"
        )
    earlier = set(journals(home))
    if privacy.is_public:
        ran = _run_in_public(inputs, environment, privacy, earlier)
    else:
        ran = _run(inputs, privacy, earlier, "--junit", str(inputs.shown / "junit.xml"))
    collected, finished = _read_events(ran.journal)
    _show_minimized(collected, Home(inputs.run_home))
    text = (
        "\n".join(summary(collected, finished, SummaryLayout(is_verbose=True)))
        if finished
        else ran.last
    )
    is_hunt = inputs.mode == "hunt"
    save_code = keep(inputs, home, saved, prune=bool(privacy.crashes)) if is_hunt else 0
    if is_hunt and inputs.coverage and ran.journal and not signals.received():
        _measure_coverage(inputs, ran.journal, privacy)
    tonight = Tonight(missing={inputs.name: "the run did not start"})
    if ran.journal:
        tonight = Tonight([ran.journal.parent.name])
    _export(inputs, ran.journal, tonight)
    changes = history.announce(home, tonight) if is_hunt and not signals.received() else None
    code = ran.code or save_code
    # A gate saves nothing, so it would fail until the next nightly run.
    if is_hunt and code == 0 and corpus in ("lost", "shrunk"):
        code = SHRUNK
    further = (f"{crash} is new too: a replay after the run found it." for crash in ran.further)
    notes = (*ran.notes, *further, *saved.notes)
    sys.stderr.write("".join(f"{line}\n" for line in notes))
    new_crashes = (*finished.urgent_crashes, *ran.further) if finished else ()
    for crash in privacy.crashes:
        if code == 0 and crash.id in new_crashes:
            github.warn(f"{crash.id} may be a security bug, so it gets no issue: see the summary")
    changed = is_hunt and _digest(inputs.kept) != before
    text = _portable(inputs, text)
    return ActionOutcome(code, corpus, text, finished, changed, notes, new_crashes, changes)


def _show_minimized(record: RunRecord, home: Home) -> None:
    """Replace the descriptions of the crashes that were minimized after the run."""
    for crash in store.crashes(home) if record.descriptions else ():
        if isinstance(crash, Crash) and crash.example.original_bytes is not None:
            earlier = record.descriptions.get(crash.id)
            if earlier and earlier.findings:
                record.note("", redescribed(earlier, crash))


def _portable(inputs: ActionInputs, text: str) -> str:
    """Remove the runner's state directory from commands, which the reader runs elsewhere."""
    return text.replace(home_option(inputs.run_home), "")


def _restore(
    inputs: ActionInputs, environment: Mapping[str, str], privacy: Privacy, saved: SavedCorpus
) -> str:
    """Restore the corpus and the crashes, and return the value for `ActionOutcome.corpus`."""
    if privacy.is_public:
        privacy.screen_saved(inputs.kept)
        privacy.screen_saved(inputs.missed)
        add_records(inputs.missed, inputs.kept)
    else:
        # The file would claim that the state has been screened, should the repository go public.
        (inputs.kept / FOLDER / SEEN).unlink(missing_ok=True)
    if states := [
        str(state) for state in (inputs.kept, inputs.missed) if artifacts.has_results(state)
    ]:
        # The state comes from this branch or its base, whose code this job runs anyway.
        code, error = follow("triage", "import", "--trusted", *states, "--home", str(inputs.home))
        if code:
            github.warn(f"a part of the saved crashes and event logs was not restored: {error}")
    issue_numbers.restore(inputs.issues, Home(inputs.home))
    if inputs.missed.is_dir():
        numbers = inputs.missed / inputs.issues.relative_to(inputs.kept)
        issue_numbers.restore(numbers, Home(inputs.home))
    # The issue numbers may come from another job, which shows nothing about this one's corpus.
    has_own_state = any(path != inputs.issues.parent for path in inputs.kept.glob("*"))
    return saved.restore(
        expected=has_own_state or bool(environment.get(EARLIER)),
        is_pull_request=environment.get("GITHUB_EVENT_NAME") in PULL_REQUESTS,
    )


def _run(
    inputs: ActionInputs,
    privacy: Privacy,
    earlier: set[str],
    *options: str,
    show: Callable[[str], object] | None = None,
) -> _Ran:
    """Run `fuzz run` or `fuzz gate`, verify fixes, and minimize the crashes.

    `earlier` holds the names of restored runs, whose event logs are ignored.
    """
    words = (*inputs.select, *options, "--home", str(inputs.home))
    if inputs.mode == "gate":
        code, last = follow("fuzz", "gate", *words, show=show)
    else:
        budget = () if inputs.minutes is None else ("--minutes", f"{inputs.minutes:g}")
        consent = ("--yes",) if inputs.has_consent else ()
        # The user's own --fail-on comes later, and so wins.
        kinds = ("--fail-on", ",".join((*NEWS, UNFILED)))
        code, last = follow("fuzz", "run", *kinds, *words, *budget, *consent, show=show)
    if code < 0:
        code = 128 - code
    open_home(inputs.home)  # again, because the run has listed the local files that it read
    home = Home(inputs.run_home)
    found = {name: path for name, path in journals(home).items() if name not in earlier}
    journal = found[max(found)] if found else None
    end = _read_events(journal)[1]
    if end is None or signals.received():
        return _Ran(code, last, journal)
    triage = Triage(inputs, privacy, show)
    if inputs.mode == "gate":  # further crashes do not count, because the base may have them too
        triage.minimize(end.urgent_crashes)
        return _Ran(code, last, journal)
    triage.verify_fixes(end)
    triage.minimize((*end.new_crashes, *end.known_crashes))
    further = triage.further_crashes()
    if further and code == 0 and "new" in (inputs.arguments()["fail_on"] or "new"):
        code = 1
    return _Ran(code, last, journal, further)


def _run_in_public(
    inputs: ActionInputs, environment: Mapping[str, str], privacy: Privacy, earlier: set[str]
) -> _Ran:
    """Run like `_run`, and leave no trace of private crashes in the log or the state directory."""
    home, output = Home(inputs.home), PublicOutput(inputs)
    restored = public_corpus.inputs(home)
    seen_before = seen(inputs.kept)
    if inputs.mode == "gate":  # a crash of the base must not fail an unrelated pull request
        withheld.write(home, seen_before)
    os.environ[NO_DATABASE] = "1"
    ran = _run(inputs, privacy, earlier, "--json", show=output.receive)
    log = privacy.screen_run(Home(inputs.run_home), ran.journal, "".join(output.held))
    public_corpus.remove_new(home, log.affected, restored)
    public_corpus.remove_failing(home, privacy.crashes)
    if privacy.crashes:  # minimizing prints titles, also of a crash that the event log lacks
        output.held.clear()
    output.finish(log)
    last = f"its last message is {WITHHELD}" if log.affected else ran.last
    notes = tuple(advice(inputs, log, environment, seen_before))
    return dataclasses.replace(ran, last=last, notes=notes)


def _measure_coverage(inputs: ActionInputs, journal: pathlib.Path, privacy: Privacy) -> None:
    """Run `fuzz coverage` for the selections of a run. Its failure does not fail the job."""
    if privacy.is_public and (privacy.crashes or seen(inputs.kept)):
        # The inputs of private crashes are withheld, so their paths would stand out as blocked.
        sys.stderr.write("coverage was not measured, because it could disclose a private crash\n")
        return
    events = (entry.event for entry in public_events.read(journal))
    if started := next((it for it in events if isinstance(it, RunStarted)), None):
        options = "--home", str(inputs.home), "--lcov", str(inputs.shown / "lcov.info")
        follow("fuzz", "coverage", *started.selections, *options)


def _read_events(journal: pathlib.Path | None) -> tuple[RunRecord, RunFinished | None]:
    """Read an event log, and return the data for the run's summary and its final event."""
    collected, finished = RunRecord(), None
    for entry in public_events.read(journal) if journal else ():
        collected.note(entry.job or "", entry.event)
        if isinstance(entry.event, RunFinished):
            finished = entry.event
    collected.tests = together(collected.tests)
    return collected, finished


def keep(
    inputs: ActionInputs, home: Home, saved: SavedCorpus | None = None, *, prune: bool = False
) -> int:
    """Save the corpus, the crashes and the event logs for the next run.

    Return an exit code, which is not 0 if the corpus could not be pushed.
    """
    artifacts.copy_crashes(home, Home(inputs.kept))
    earlier_artifacts.save_gap(inputs)
    history.keep(inputs, home)
    return (saved or SavedCorpus(inputs)).save(prune=prune)


def _export(inputs: ActionInputs, journal: pathlib.Path | None, tonight: Tonight) -> None:
    """Write the reports to upload: the HTML pages, the crash exports and this run's event log.

    A cancelled job has time only for the event log.
    """
    home, uploaded = open_home(inputs.run_home), Home(inputs.folder / artifacts.RUN_HOME)
    if journal is not None:
        name = journal.parent.name
        if inputs.mode == "gate":  # all gates have one name, but a user may import several
            name = f"{new_name()}-{name}"
        uploaded.run(name).mkdir(parents=True, exist_ok=True)
        artifacts.write_events(uploaded.run(name) / journal.name, journal.read_bytes())
    if inputs.mode == "gate":  # these stay out of `kept`, which later runs restore and file
        artifacts.copy_crashes(home, uploaded)
    if (junit := inputs.shown / "junit.xml").is_file():
        junit.write_text(_portable(inputs, junit.read_text(encoding="utf-8")), encoding="utf-8")
    for log in (home.root / builds.FOLDER).glob("*.log"):
        (inputs.shown / builds.FOLDER).mkdir(parents=True, exist_ok=True)
        artifacts.copy_log(log, inputs.shown / builds.FOLDER / log.name)
    # These logs hold the output of the apps that a suite started.
    for log in (inputs.shown / "files").rglob("log.txt"):
        if log.is_file():
            artifacts.copy_log(log, log)
    if signals.received():
        return
    write_reports(inputs, home, tonight)


def write_reports(inputs: ActionInputs, home: Home, tonight: Tonight) -> None:
    """Write the HTML pages, and the crashes as SARIF and Markdown."""
    history.write_pages(inputs, home, tonight)
    # With `--home`, the replay commands in the files would name a folder of the runner.
    variables = {"FUZZ_HOME": str(home.root)}
    for form, name in (("sarif", "crashes.sarif"), ("markdown", "crashes.md")):
        path = str(inputs.shown / name)
        follow("triage", "export", "--format", form, "--output", path, variables=variables)


def _digest(folder: pathlib.Path) -> str:
    """Return a SHA-256 digest of the names and contents of all files in a folder."""
    digest = hashlib.sha256()
    for path in sorted(folder.rglob("*")):
        if path.is_file():
            digest.update(f"{path.relative_to(folder)}\0".encode())
            digest.update(hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()
