"""Restores the corpus before a run of the action, and saves it afterwards."""

from __future__ import annotations

import pathlib
import shutil
import sys
from typing import Final

from fuzzfarm.harness.corpora.archive import histories, local_corpus
from fuzzfarm.harness.corpora.archive.errors import NoCredentialsError
from fuzzfarm.harness.corpora.archive.pack import packed
from fuzzfarm.harness.corpora.archive.pull import Pulled, pull
from fuzzfarm.harness.corpora.archive.push import Input, Push
from fuzzfarm.harness.corpora.archive.remote import Folder, Remote, open_place
from fuzzfarm.harness.corpora.archive.remote_contents import RemoteContents
from fuzzfarm.harness.support import signals
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.public_corpus import inputs
from fuzzfarm.reports.command import follow
from fuzzfarm.targets.support.secrets.publishing import published

MANAGED_BY_ACTION: Final = ("cache", "artifact")
"""Values of the `corpus` input for which `action.yml` itself restores and saves the corpus."""
HISTORIES: Final = "histories"


def save_histories(home: Home, state: pathlib.Path) -> None:
    """Write the histories of the jobs to a saved state, where a plan needs no corpus for them."""
    histories.push(home, Folder(state / HISTORIES))


def restore_histories(state: pathlib.Path, home: Home) -> None:
    """Merge the histories of a saved state into a state directory."""
    histories.pull(home, Folder(state / HISTORIES))


class SavedCorpus:
    """The corpus of one job.

    With a remote of the user's, `kept/corpus` holds only the inputs that still await their upload.
    """

    def __init__(self, inputs: ActionInputs) -> None:
        self._inputs = inputs
        self._home = Home(inputs.home)
        self._kept = inputs.kept / "corpus"
        self._in_remote: set[Input] = set()
        self._is_usable = inputs.corpus != "none"
        self.notes: list[str] = []
        """Lines for the summary about problems with the remote."""

    def restore(self, *, expected: bool, is_pull_request: bool) -> str:
        """Restore the corpus, and return the value of the output `corpus`.

        `expected` means that there was an earlier run.
        """
        if not self._is_usable:
            return "none"
        restore_histories(self._inputs.kept, self._home)
        if self._inputs.corpus in MANAGED_BY_ACTION:
            pulled = self._pull(Folder(self._kept))
        else:
            try:
                pulled = self._pull(open_place(self._inputs.corpus))
            except NoCredentialsError:
                if not is_pull_request:
                    raise
                self._is_usable = False
                self.notes.append(
                    f"This pull request has no credentials for {self._inputs.corpus}, so it "
                    "started from the seeds."
                )
                return "none"
            self._in_remote = inputs(self._home)
            if self._kept.is_dir():
                self._pull(Folder(self._kept))
        if (missed := self._inputs.missed / "corpus").is_dir():
            self._pull(Folder(missed))
        if pulled.whole:
            return "restored"
        if pulled.found:
            return "shrunk"
        return "lost" if expected or pulled.problems else "new"

    def save(self, *, prune: bool = False) -> int:
        """Save the corpus, and return an exit code, which is not 0 if the remote rejected it.

        With `prune`, it also loses the inputs that were deleted locally although a job needs them.
        """
        if not self._is_usable:
            return 0
        save_histories(self._home, self._inputs.kept)
        if self._inputs.corpus in MANAGED_BY_ACTION:
            Push(self._home, Folder(self._kept), prune=prune).run()
            return 0
        code, error = signals.INTERRUPTED, "the run was cancelled"
        if not signals.received():  # a cancelled job has no time for the network
            options = ("--home", str(self._home.root), *["--prune"] * prune)
            code, error = follow("fuzz", "corpus", "push", self._inputs.corpus, *options)
        shutil.rmtree(self._kept, ignore_errors=True)
        if code:
            self.notes.append(
                f"The corpus was not uploaded ({error or 'the upload was interrupted'}). New "
                f"inputs saved in the cache for the next run to upload: {self._keep_new():,}."
            )
        return code

    def _pull(self, place: Remote) -> Pulled:
        pulled = pull(self._home, [place], lambda _: None)
        sys.stderr.write(f"{pulled.place}: restored {pulled.restored:,} inputs\n")
        self.notes += pulled.problems
        return pulled

    def _keep_new(self) -> int:
        """Write the inputs that the remote lacks to `kept/corpus`, and return their number."""
        new = inputs(self._home) - self._in_remote
        items = (
            item
            for key in local_corpus.keys(self._home)
            for item in local_corpus.items(self._home, key, [it for of, it in new if of == key])
            if item.data is None or published(item.data) == item.data
        )
        held = RemoteContents(Folder(self._kept))
        for pack, index in packed(items):
            held.add(pack, index)
        return len(new)
