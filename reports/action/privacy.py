"""Keeps private crashes out of everything that the action of a public repository publishes.

A crash is private if `triage file` would not file it in public. Such crashes are moved out of the
state directory before anything is saved or exported, so the later stages need no checks of their
own. Only their IDs, and copies encrypted to the owner's key, go to `kept/private`.
"""

from __future__ import annotations

import contextlib
import pathlib
import re
import shutil
import time
from collections.abc import Collection, Mapping
from typing import Final

from fuzzfarm.harness.crashes import folder as crash_folder
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.reports.action import public_corpus, public_events
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.encryption import PublicKeys
from fuzzfarm.reports.action.public_events import PublicLog
from fuzzfarm.reports.journals import journals
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.secrets.publishing import published
from fuzzfarm.triage.github import sensitive

FOLDER: Final = "private"
"""The subfolder of `kept` and of `reports` for encrypted files."""
SEEN: Final = "seen.txt"
"""The file with the ID of each private crash and the Unix time at which a run last found it.

It exists, even if empty, in every saved state that has been screened.
"""
ARCHIVE: Final = ".tar.age"
REMEMBER_S: Final = 30 * 24 * 3600
"""The time after its last occurrence at which a private crash is forgotten."""
_SEEN_LINE: Final = re.compile(r"^(crash-[0-9a-f]{12}) (\d{1,12})$", re.MULTILINE)


class Privacy:
    """The private crashes of one job. The constructor raises FarmError for a malformed key."""

    def __init__(self, inputs: ActionInputs, environment: Mapping[str, str]) -> None:
        self.is_public = environment.get("FUZZFARM_REPOSITORY_PRIVATE", "").lower() != "true"
        """Whether the repository is public or its visibility is unknown."""
        self.keys = PublicKeys(environment.get("FUZZFARM_PUBLIC_KEY", ""))
        self.crashes: list[Crash] = []
        """The crashes that have been withheld so far."""
        self.local = inputs.folder / "withheld"
        """The folder for withheld files, which is never uploaded."""
        self._inputs = inputs
        self._published: set[str] = set()
        """The IDs of the crashes that an earlier run classified as public."""

    def screen_saved(self, kept: pathlib.Path) -> None:
        """Remove private crashes from saved state, which an older version may have written."""
        if not kept.is_dir():
            return
        saved = Home(kept)
        earlier = self._published
        if (kept / FOLDER / SEEN).exists():
            self._published = earlier | {path.name for path in saved.crashes.glob("crash-*")}
        public, private = self._withhold(saved, kept, remember=True)
        self._published = earlier | public
        for journal in journals(saved).values():
            write_atomic(journal, public_events.screen(public_events.read(journal), public).text())
        if private and (kept / "corpus").is_dir():
            public_corpus.repack(kept / "corpus", private)

    def screen_run(self, home: Home, journal: pathlib.Path | None, output: str) -> PublicLog:
        """Remove the private crashes of a run from its state directory and its event log.

        `output` is the text that the run printed in addition to its events.
        """
        inputs = self._inputs
        # A gate must find its own crashes again when it is rerun.
        public, _ = self._withhold(home, inputs.kept, remember=inputs.mode == "hunt")
        if journal is None:
            return PublicLog((), {}, frozenset())
        log = public_events.screen(public_events.read(journal), public)
        if log.affected:
            complete = journal.read_bytes() + published(output).encode("utf-8", "backslashreplace")
            if self.keys:
                self.keys.write(inputs.shown / FOLDER / "run.log.age", complete)
            # Workers' logs and the files of suites may hold the stack or the input.
            for folder in (journal.parent, inputs.shown / "files"):
                self._move_away(folder)
            journal.parent.mkdir()
            write_atomic(journal, log.text())
        return log

    def _withhold(
        self, home: Home, kept: pathlib.Path, *, remember: bool
    ) -> tuple[set[str], list[Crash]]:
        """Move all but the public crashes out of `home`, and update the records in `kept`.

        Return the IDs and aliases of the public crashes, and the private crashes.
        """
        crashes = [crash for crash in store.crashes(home) if isinstance(crash, Crash)]
        private = self.private_among(crashes)
        ids = {crash.id for crash in private}
        public = {name for it in crashes if it.id not in ids for name in (it.id, *it.aliases)} - ids
        times_s = seen(kept)
        for path in sorted(home.crashes.glob("*")):
            crash = crash_folder.read(path) if path.name.startswith("crash-") else None
            if isinstance(crash, Crash) and crash.id in public:
                continue
            # A secret must not leave the machine, not even for the owner of the key.
            if isinstance(crash, Crash) and self.keys and not crash.example.has_secret:
                crash_folder.rewrite(path, crash)
                self.keys.write_folder(kept / FOLDER / f"{crash.id}{ARCHIVE}", path)
            if path.is_dir():  # this includes damaged and pending crashes, which may be private
                self._move_away(path)
        if remember:
            times_s |= {crash.id: int(crash.last_s) for crash in private if crash.state != "fixed"}
        if remember or kept.is_dir():
            _write_seen(kept, times_s, fresh={crash.id for crash in (*self.crashes, *private)})
        self.crashes += private
        return public, private

    def private_among(self, crashes: list[Crash]) -> list[Crash]:
        """Return the sensitive crashes, and the new ones that could disclose one of them."""
        if not crashes:
            return []
        registry = discover()
        # A target that fails to import for one night must not lose its published crashes.
        private = [
            crash
            for crash in crashes
            if sensitive.reason(crash, registry, trust_unknown=crash.id in self._published)
        ]
        settled = self._published | {crash.id for crash in private}
        return private + [
            crash
            for crash in crashes
            if crash.id not in settled and any(_discloses(crash, other) for other in private)
        ]

    def _move_away(self, path: pathlib.Path) -> None:
        destination = self.local / path.parent.name / path.name
        shutil.rmtree(destination, ignore_errors=True)
        destination.parent.mkdir(parents=True, exist_ok=True)
        with contextlib.suppress(FileNotFoundError):
            path.rename(destination)


def screen_arrived(inputs: ActionInputs, environment: Mapping[str, str]) -> None:
    """Remove private crashes from the artifacts of jobs that have not done so themselves."""
    privacy = Privacy(inputs, environment)
    if not privacy.is_public:
        return
    for kept in (*inputs.arrived.glob("kept"), *inputs.arrived.glob("*/kept")):
        if not (kept / FOLDER / SEEN).exists():
            Privacy(inputs, environment).screen_saved(kept)
            (kept.with_name("reports") / "junit.xml").unlink(missing_ok=True)
            public = {path.name for path in Home(kept).crashes.glob("crash-*")}
            for journal in journals(Home(kept.with_name("reports") / "home")).values():
                log = public_events.screen(public_events.read(journal), public)
                write_atomic(journal, log.text())


def add_records(state: pathlib.Path, kept: pathlib.Path) -> None:
    """Add the IDs and the encrypted copies of another screened state's private crashes."""
    if not (state / FOLDER / SEEN).exists():
        return
    times_s = seen(kept)
    (kept / FOLDER).mkdir(parents=True, exist_ok=True)
    for name, time_s in seen(state).items():
        archive = state / FOLDER / f"{name}{ARCHIVE}"
        if time_s > times_s.get(name, 0):
            times_s[name] = time_s
            if archive.is_file():
                shutil.copy(archive, kept / FOLDER)
    _write_seen(kept, times_s, fresh=())


def seen(kept: pathlib.Path) -> dict[str, int]:
    """Return the Unix time at which a run last found each private crash, by crash ID."""
    try:
        text = (kept / FOLDER / SEEN).read_text(encoding="utf-8", errors="replace")
    except FileNotFoundError:
        return {}
    return {name: int(time_s) for name, time_s in _SEEN_LINE.findall(text)}


def _write_seen(kept: pathlib.Path, times_s: Mapping[str, int], fresh: Collection[str]) -> None:
    """Write the recent occurrences, and remove the archives of crashes not in them or `fresh`."""
    recent = {name: at for name, at in times_s.items() if at > time.time() - REMEMBER_S}
    (kept / FOLDER).mkdir(parents=True, exist_ok=True)
    for archive in (kept / FOLDER).glob(f"*{ARCHIVE}"):
        if archive.name.removesuffix(ARCHIVE) not in {*recent, *fresh}:
            archive.unlink()
    lines = (f"{name} {time_s}\n" for name, time_s in sorted(recent.items()))
    write_atomic(kept / FOLDER / SEEN, "".join(lines).encode())


def _discloses(crash: Crash, private: Crash) -> bool:
    """Return whether publishing `crash` could disclose the input or the stack of `private`."""
    if crash.target != private.target:
        return False
    # The report of a process crash includes the worker's output, also that of earlier inputs.
    shares_output = crash.kind == "death" and not set(crash.checks).isdisjoint(private.checks)
    return shares_output or public_corpus.discloses(crash.data, private)
