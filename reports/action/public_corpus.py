"""Removes the inputs from a corpus that would disclose a private crash."""

from __future__ import annotations

import pathlib
import shutil
import tempfile
from collections.abc import Collection, Sequence
from typing import Final

from fuzzfarm.harness.corpora.archive import local_corpus
from fuzzfarm.harness.corpora.archive.pack import Key
from fuzzfarm.harness.corpora.archive.pull import pull
from fuzzfarm.harness.corpora.archive.push import Input, Push
from fuzzfarm.harness.corpora.archive.remote import Folder
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.workers.protocol.corpus_index import SPENT

DISTINCT_BYTES: Final = 8
"""The size from which an input is unlikely to occur inside another one by chance."""


def discloses(data: bytes, crash: Crash) -> bool:
    """Return whether `data` is or contains the input of the crash."""
    return data == crash.data or (len(crash.data) >= DISTINCT_BYTES and crash.data in data)


def inputs(home: Home) -> set[Input]:
    """Return the inputs of all corpora in a state directory."""
    return {
        (key, name) for key in local_corpus.keys(home) for name in local_corpus.files(home, key)
    }


def remove_new(home: Home, checks: Collection[str], restored: Collection[Input]) -> None:
    """Remove the inputs of these checks that are not in `restored`.

    They are the steps by which the fuzzer reached the crash, and the last is one mutation away.
    """
    for key, name in inputs(home):
        if (key, name) not in restored and _belongs(key, checks):
            (local_corpus.folder(home, key) / name).unlink()


def remove_failing(home: Home, crashes: Sequence[Crash]) -> None:
    """Remove the inputs of these crashes from their targets, and all that fail on their checks."""
    checks = {f"{crash.target}:{check}" for crash in crashes for check in crash.checks}
    for key in local_corpus.keys(home):
        own = [crash for crash in crashes if crash.target == key.target]
        indexes = local_corpus.read_indexes(home, key).values() if _belongs(key, checks) else ()
        for name in local_corpus.files(home, key) if own else ():
            path = local_corpus.folder(home, key) / name
            data = path.read_bytes()
            fails = any(index.get(name) == SPENT for index in indexes)
            if fails or any(discloses(data, crash) for crash in own):
                path.unlink()


def repack(folder: pathlib.Path, crashes: Sequence[Crash]) -> None:
    """Rewrite the corpus remote in `folder` without the inputs that `remove_failing` removes."""
    with tempfile.TemporaryDirectory() as scratch:
        home = open_home(pathlib.Path(scratch))
        pull(home, [Folder(folder)], lambda _: None)
        remove_failing(home, crashes)
        shutil.rmtree(folder)
        Push(home, Folder(folder), prune=False).run()


def _belongs(key: Key, checks: Collection[str]) -> bool:
    """Return whether one of the checks owns the corpus, whose name may end in an input format."""
    return any(f"{key}-".startswith(f"{check}-") for check in checks)
