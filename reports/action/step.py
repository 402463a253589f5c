"""Modes `hunt` and `gate`: restore the saved state, run fuzzfarm, and save the new state.

Most stages run a fuzzfarm command that a user could also type. A failure fails the action only at
its end, after the results have been saved and reported.
"""

from __future__ import annotations

import dataclasses
import hashlib
import os
import pathlib
import shutil
import sys
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.archive.pull import Pulled, pull
from fuzzfarm.harness.archive.remote import open_place
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.folder import read
from fuzzfarm.harness.crashes.scrubbing import scrub
from fuzzfarm.harness.exit_status import SHRUNK
from fuzzfarm.harness.home import Home, open_home
from fuzzfarm.harness.runs.events import RunFinished, from_json
from fuzzfarm.harness.runs.suite_counts import together
from fuzzfarm.harness.runs.summary import Heard, summary
from fuzzfarm.reports.action import history
from fuzzfarm.reports.action.asked import Asked
from fuzzfarm.reports.command import follow
from fuzzfarm.reports.journals import journals
from fuzzfarm.targets.release.project import FILES
from fuzzfarm.targets.support import masking
from fuzzfarm.triage.minimize.stored import ORIGINAL, UNFINISHED

MANAGED_BY_ACTION: Final = ("cache", "artifact")
"""Values of the `corpus` input for which `action.yml` itself restores and saves the corpus."""
EARLIER: Final = "FUZZFARM_EARLIER"
"""Environment variable that is non-empty if there was no cache entry but an earlier run exists."""


@dataclasses.dataclass(frozen=True, slots=True)
class Outcome:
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


def work(asked: Asked, environment: Mapping[str, str]) -> Outcome:
    """Restore the state, fuzz or run the gate, save the state, and write the reports."""
    home = open_home(asked.home)
    # Files that suites create are uploaded with the reports.
    os.environ.setdefault(FILES, str(asked.shown / "files"))
    before = _digest(asked.kept)
    corpus = _restore(asked, environment)
    earlier = set(journals(home))
    code, text, finished = _run(asked, home, earlier)
    if finished is not None and finished.fixed_crashes:
        # A single passing replay only suggests a fix. Closing an issue takes several replays.
        follow("triage", "verify", *finished.fixed_crashes, "--home", str(home.root))
    save_code = keep(asked, home) if asked.mode == "hunt" else 0
    _export(asked, home, earlier)
    code = code or save_code
    if code == 0 and corpus in ("lost", "shrunk"):
        code = SHRUNK
    return Outcome(code, corpus, text, finished, _digest(asked.kept) != before)


def _restore(asked: Asked, environment: Mapping[str, str]) -> str:
    """Restore the corpus and the crashes, and return the value for `Outcome.corpus`."""
    if (asked.kept / "crashes").is_dir():
        follow("triage", "import", str(asked.kept), "--home", str(asked.home))
    if asked.corpus == "none":
        return "none"
    expected = asked.kept.is_dir() or bool(environment.get(EARLIER))
    pulled = pull(Home(asked.home), [open_place(_remote(asked))], _print_pulled)
    if pulled.whole:
        return "restored"
    if pulled.found or pulled.problems:
        return "shrunk"
    return "lost" if expected else "new"


def _print_pulled(pulled: Pulled) -> None:
    """Print how many inputs were restored from a corpus remote, and any problems with the
    remote."""
    for line in (f"{pulled.place}: restored {pulled.restored:,} inputs", *pulled.problems):
        sys.stderr.write(f"{line}\n")


def _run(asked: Asked, home: Home, earlier: set[str]) -> tuple[int, str, RunFinished | None]:
    """Run `fuzz run` or `fuzz gate`, and return its exit code, summary and final event.

    `earlier` holds the names of restored runs, whose event logs are ignored.
    """
    junit = ("--junit", str(asked.shown / "junit.xml"), "--home", str(home.root))
    if asked.mode == "gate":
        code, last = follow("fuzz", "gate", *asked.select, *junit)
        home = Home(home.root / "gate")
    else:
        budget = () if asked.minutes is None else ("--minutes", f"{asked.minutes:g}")
        code, last = follow("fuzz", "run", *asked.select, *budget, "--yes", *junit)
    found = {name: path for name, path in journals(home).items() if name not in earlier}
    if not found:
        return code, last, None
    collected, finished = _read_events(found[max(found)])
    return code, "\n".join(summary(collected, finished)) if finished else last, finished


def _read_events(journal: pathlib.Path) -> tuple[Heard, RunFinished | None]:
    """Read an event log, and return the data for the run's summary and its final event."""
    collected, finished = Heard(), None
    for line in journal.read_text(encoding="utf-8").splitlines():
        entry = from_json(line)
        collected.note(entry.job or "", entry.event)
        if isinstance(entry.event, RunFinished):
            finished = entry.event
    collected.tests = together(collected.tests)
    return collected, finished


def keep(asked: Asked, home: Home) -> int:
    """Save the corpus, the crashes and the event logs for the next run.

    Return an exit code, which is not 0 if the corpus could not be pushed.
    """
    code = 0
    if asked.corpus != "none":
        asked.kept.mkdir(parents=True, exist_ok=True)
        code, _ = follow("fuzz", "corpus", "push", _remote(asked), "--home", str(home.root))
    shutil.rmtree(asked.kept / "crashes", ignore_errors=True)
    shutil.copytree(home.crashes, asked.kept / "crashes", ignore=_with_secrets)
    history.keep(asked, home)
    return code


def _with_secrets(folder: str, names: list[str]) -> list[str]:
    """Return the entries of a folder of crashes that hold a secret and must not be uploaded."""

    def has_secret(path: pathlib.Path) -> bool:
        if path.is_dir():
            crash = read(path)
            return isinstance(crash, Crash) and crash.example.has_secret
        # These files hold inputs from before minimization.
        is_input = path.name in (ORIGINAL, UNFINISHED.name)
        return is_input and bool(masking.current().in_input(path.read_bytes()))

    return [name for name in names if has_secret(pathlib.Path(folder, name))]


def _remote(asked: Asked) -> str:
    return str(asked.kept / "corpus") if asked.corpus in MANAGED_BY_ACTION else asked.corpus


def _export(asked: Asked, home: Home, earlier: set[str]) -> None:
    """Write the reports to upload: the HTML pages, the crash exports and this run's event log."""
    if asked.mode == "hunt":
        history.write_pages(asked, home)
    for name, journal in journals(home).items():
        if name in earlier:
            continue
        folder = Home(asked.shown / "home").run(name)
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(journal, folder)
    # These logs hold the output of the apps that a suite started.
    for log in (asked.shown / "files").rglob("log.txt"):
        scrub(log)
    for form, name in (("sarif", "crashes.sarif"), ("markdown", "crashes.md")):
        path = str(asked.shown / name)
        follow("triage", "export", "--format", form, "--output", path, "--home", str(home.root))


def _digest(folder: pathlib.Path) -> str:
    """Return a SHA-256 digest of the names and contents of all files in a folder."""
    digest = hashlib.sha256()
    for path in sorted(folder.rglob("*")):
        if path.is_file():
            digest.update(f"{path.relative_to(folder)}\0".encode())
            digest.update(hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()
