"""One run of the action: what earlier ones left is brought back, the farm works, and all is kept.

Each part is a command of the farm that a person could type. What fails, fails the action at its
end, after everything has been kept and told.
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

BY_US: Final = ("cache", "artifact")
"""Places of a corpus that `action.yml` itself brings and takes away."""
EARLIER: Final = "FUZZFARM_EARLIER"
"""Variable that says whether there was an earlier run, when nothing of one was restored."""


@dataclasses.dataclass(frozen=True, slots=True)
class Outcome:
    """Outcome of one run of the action."""

    code: int
    """Exit code of the action."""
    corpus: str
    """`restored`, `new` (there was none before), `lost`, `shrunk`, or `none` (not asked for)."""
    told: str
    """Lines of the farm about what it did, or the reason why it did nothing."""
    finished: RunFinished | None = None
    changed: bool = False
    """Whether there is something else to keep than before."""


def work(asked: Asked, environment: Mapping[str, str]) -> Outcome:
    """Restore, hunt or gate, keep, and write the reports."""
    home = open_home(asked.home)
    os.environ.setdefault(FILES, str(asked.shown / "files"))  # what suites make is uploaded, too
    before = _digest(asked.kept)
    corpus = _restore(asked, environment)
    earlier = set(journals(home))
    code, told, finished = _run(asked, home, earlier)
    if finished is not None and finished.fixed_crashes:
        # One replay says that a bug seems to be gone; an issue is closed after several.
        follow("triage", "verify", *finished.fixed_crashes, "--home", str(home.root))
    unkept = keep(asked, home) if asked.mode == "hunt" else 0
    _export(asked, home, earlier)
    code = code or unkept
    if code == 0 and corpus in ("lost", "shrunk"):
        code = SHRUNK
    return Outcome(code, corpus, told, finished, _digest(asked.kept) != before)


def _restore(asked: Asked, environment: Mapping[str, str]) -> str:
    """Bring back corpus and crashes; returns what became of the corpus, in a word."""
    if (asked.kept / "crashes").is_dir():
        follow("triage", "import", str(asked.kept), "--home", str(asked.home))
    if asked.corpus == "none":
        return "none"
    expected = asked.kept.is_dir() or bool(environment.get(EARLIER))
    came = pull(Home(asked.home), [open_place(_place(asked))], _tell)
    if came.whole:
        return "restored"
    if came.found or came.problems:
        return "shrunk"
    return "lost" if expected else "new"


def _tell(came: Pulled) -> None:
    """Say how many inputs came from a place, and what is wrong with it."""
    for line in (f"{came.place}: {came.restored:,} inputs came", *came.problems):
        sys.stderr.write(f"{line}\n")


def _run(asked: Asked, home: Home, earlier: set[str]) -> tuple[int, str, RunFinished | None]:
    """Exit code of the hunt or gate, its summary, and its last word. `earlier` are the runs of
    other nights."""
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
    heard, finished = _heard(found[max(found)])
    return code, "\n".join(summary(heard, finished)) if finished else last, finished


def _heard(journal: pathlib.Path) -> tuple[Heard, RunFinished | None]:
    """Events of a run for its summary, and its last word."""
    heard, finished = Heard(), None
    for line in journal.read_text(encoding="utf-8").splitlines():
        said = from_json(line)
        heard.note(said.job or "", said.event)
        if isinstance(said.event, RunFinished):
            finished = said.event
    heard.tests = together(heard.tests)
    return heard, finished


def keep(asked: Asked, home: Home) -> int:
    """Put aside what the next run begins with: the corpus, and what is known of crashes. Returns
    the exit code: not 0 when the corpus could not be brought to its place."""
    code = 0
    if asked.corpus != "none":
        asked.kept.mkdir(parents=True, exist_ok=True)
        code, _ = follow("fuzz", "corpus", "push", _place(asked), "--home", str(home.root))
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
        is_input = path.name in (ORIGINAL, UNFINISHED.name)  # from before it was minimized
        return is_input and bool(masking.current().in_input(path.read_bytes()))

    return [name for name in names if has_secret(pathlib.Path(folder, name))]


def _place(asked: Asked) -> str:
    return str(asked.kept / "corpus") if asked.corpus in BY_US else asked.corpus


def _export(asked: Asked, home: Home, earlier: set[str]) -> None:
    """Write what people and programs read: crashes, and the journal of the run."""
    if asked.mode == "hunt":
        history.write_pages(asked, home)
    for name, journal in journals(home).items():
        if name in earlier:
            continue
        folder = Home(asked.shown / "home").run(name)
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(journal, folder)
    for log in (asked.shown / "files").rglob("log.txt"):  # the output of apps that a suite started
        scrub(log)
    for form, name in (("sarif", "crashes.sarif"), ("markdown", "crashes.md")):
        path = str(asked.shown / name)
        follow("triage", "export", "--format", form, "--output", path, "--home", str(home.root))


def _digest(folder: pathlib.Path) -> str:
    """Digest of all that a folder holds."""
    told = hashlib.sha256()
    for path in sorted(folder.rglob("*")):
        if path.is_file():
            told.update(f"{path.relative_to(folder)}\0".encode())
            told.update(hashlib.sha256(path.read_bytes()).digest())
    return told.hexdigest()
