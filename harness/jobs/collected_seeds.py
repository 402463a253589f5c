"""Writes the seeds that a subject collects from archives or from source code into a folder.

A dictionary that is merged from two files is stored in the same way.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import os
import pathlib
import shutil
import tempfile
from collections.abc import Iterable

from fuzzfarm.harness.jobs import environment_locks
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import dictionaries, formats, harvest
from fuzzfarm.targets.toolkit.binaries.companions import LARGEST_BYTES
from fuzzfarm.targets.toolkit.harvest import folders
from fuzzfarm.targets.toolkit.kinds import Reference, Subject
from fuzzfarm.targets.toolkit.references import load


@functools.cache
def folder_of(collect: Reference, subject: Subject, root: pathlib.Path) -> pathlib.Path:
    """Return a folder below `root` with one file for each seed."""
    return _stored(load(collect)(subject), root)


@functools.cache
def harvest_of(
    subject: Subject, saved: tuple[pathlib.Path, ...], largest: int, root: pathlib.Path
) -> pathlib.Path:
    """Return a folder below `root` with the inputs in the project's tests, sorted best first."""
    found = [it for it in harvest.of(subject, tuple(map(str, saved))) if len(it) <= largest]
    return _stored(_encoded(subject, found), root, is_ordered=True)


@functools.cache
def encoded_copy(subject: Subject, saved: pathlib.Path, root: pathlib.Path) -> pathlib.Path:
    """Return a folder below `root` with the files of another one as inputs of the subject."""
    return _stored(_encoded(subject, [*folders.contents([saved], LARGEST_BYTES)]), root)


def _encoded(subject: Subject, texts: list[bytes]) -> Iterable[bytes]:
    encode = subject.inputs and subject.inputs.encode
    return load(encode)(subject, texts) if encode else texts


@functools.cache
def examples_of(examples: Reference, check: str, root: pathlib.Path) -> pathlib.Path:
    """Return a folder below `root` with one file for each of a check's examples."""
    return _stored(load(examples)(check), root)


@functools.cache
def merged_dictionary(own: pathlib.Path, format_name: str, root: pathlib.Path) -> pathlib.Path:
    """Return a file below `root` with the words of a dictionary and those of a format."""
    try:
        words = dict.fromkeys((*dictionaries.read(own), *formats.words_of(format_name)))
    except FarmError:  # the job's worker reports this, so that other jobs go on
        return own
    return next(_stored([dictionaries.written(words).encode()], root).iterdir())


def _stored(
    contents: Iterable[bytes], root: pathlib.Path, *, is_ordered: bool = False
) -> pathlib.Path:
    """Return a folder below `root` with one file for each content.

    The folder is named after its content and never changes, so parallel runs can share it.
    """
    seeds = {hashlib.sha256(data).hexdigest(): data for data in contents}
    if is_ordered:
        seeds = {f"{number:05d}-{name[:16]}": seeds[name] for number, name in enumerate(seeds)}
    folder = root / hashlib.sha256("".join(sorted(seeds)).encode()).hexdigest()[:16]
    if environment_locks.use(folder):
        with contextlib.suppress(OSError):  # `fuzz clean` reads the time of the last use
            os.utime(folder)
        return folder
    root.mkdir(parents=True, exist_ok=True)
    draft = pathlib.Path(tempfile.mkdtemp(prefix=".new-", dir=root))
    try:
        for name, data in seeds.items():
            with open(f"{draft}/{name}", "wb") as file:  # noqa: PTH123 - pathlib is slower
                file.write(data)
        draft.rename(folder)
    except OSError:
        shutil.rmtree(draft, ignore_errors=True)
        if not folder.is_dir():  # otherwise another run has written the same seeds
            raise
    environment_locks.use(folder)
    return folder
