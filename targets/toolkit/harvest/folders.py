"""Finds and reads the seeds that a project keeps for a harness, by the usual names of folders."""

from __future__ import annotations

import os
import pathlib
import re
import sys
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.folder_walk import files_below
from fuzzfarm.targets.support.secrets.secret_detector import is_secret_file, kind_in
from fuzzfarm.targets.support.user_code import project_root

TABLE: Final = "tool.fuzzfarm.seeds"
"""The setting with further folders."""
MOST_SEED_BYTES: Final = 256 << 20
"""The limit for all seeds of a target together, which also bounds what an archive unpacks to."""
SEED_PARENTS: Final = ("corpus", "corpora", "seeds", "seed_corpus")
"""The folders that hold one folder of seeds for each fuzz target."""
_SHARED: Final = (*SEED_PARENTS, "in", "inputs")
_OWN: Final = (
    "{}_seed_corpus.zip", "{}_seed_corpus", "{}_corpus.zip", "{}_corpus", "{}_seeds", "corpus_{}",
    *(f"{parent}/{{}}" for parent in _SHARED),
)  # fmt: skip
_OWNER: Final = re.compile(
    r"/([^/]+?)(?:_seed)?_(?:corpus|seeds)(?=/|\.zip$)|/corpus_([^/]+)(?=/)"
    rf"|/(?:{'|'.join(_SHARED)}|testdata)(?=/([^/]+)/)"
)
"""The parts of a path that may name the harness to which the file belongs."""


def of_harness(path: pathlib.Path, source: pathlib.Path | None) -> tuple[pathlib.Path, ...]:
    """Return the folders and zip files with the seeds of a harness, whose path has no suffix."""
    beside = [path.parent, *([source.parent] if source else [])]
    stems = [path.name, *([source.stem] if source else [])]
    names = dict.fromkeys((*stems, *map(topic_of, stems)))
    root = project_root()
    places = [*beside, root / "fuzz", root] if beside[-1].is_relative_to(root) else beside
    for place in places:
        own = (place / pattern.format(name) for name in names for pattern in _OWN)
        if found := tuple(
            it for it in own if (it.is_file() if it.suffix == ".zip" else it.is_dir())
        ):
            return found
    # A project with one kind of input often has a single folder for all targets.
    return tuple(
        folder
        for folder in (place / name for place in dict.fromkeys(beside) for name in _SHARED)
        if folder.is_dir() and not _leads_out(folder, folder.parent) and _is_for_all(folder)
    )


def topic_of(name: str) -> str:
    """Return the name of a harness without the word that all of them have.

    >>> [topic_of(it) for it in ("fuzz_parse", "parse-fuzzer", "FuzzParse", "fuzzer")]
    ['parse', 'parse', 'parse', 'fuzzer']
    """
    return re.sub(r"^fuzz(?:er)?+[-_]?(?=.)|[-_]fuzz(?:er)?$", "", name.lower())


def _is_for_all(folder: pathlib.Path) -> bool:
    """Return whether a folder has files of its own, and no folder for a harness beside it."""
    entries = [it for it in folder.glob("[!.]*") if not it.name.startswith("README")]
    inner = {topic_of(it.name) for it in entries if it.is_dir()}
    harnesses = (*folder.parent.glob("*"), *folder.parent.glob("fuzz_targets/*"))
    return len(inner) < len(entries) and inner.isdisjoint(topic_of(it.stem) for it in harnesses)


def without_those_of_others(
    files: Iterable[pathlib.Path], harness: str, sources: Iterable[pathlib.Path]
) -> list[pathlib.Path]:
    """Return the files that are in no folder of another harness among the project's sources."""
    named = (it for it in sources if "fuzz" in "/".join(it.parts[-3:]).lower())
    others = {topic_of(it.stem) for it in named}

    def is_of_another(file: pathlib.Path) -> bool:
        names = ("".join(groups) for groups in _OWNER.findall(str(file)))
        owners = (it for it in names if "fuzz" in it.lower() or topic_of(it) in others)
        return any(topic_of(it) != topic_of(harness) for it in owners)

    return [file for file in files if not is_of_another(file)]


def contents(sources: Iterable[pathlib.Path], largest: int) -> Iterator[bytes]:
    """Yield the first `largest` bytes of each seed in some folders and zip files."""
    left = MOST_SEED_BYTES
    for source in sources:
        for data in _in_folder(source, largest) if source.is_dir() else _in_zip(source, largest):
            left -= len(data)
            if left < 0:
                limit = f"the seeds exceed {MOST_SEED_BYTES >> 20} MiB; remove large files"
                print(f"left out: the rest of {source}: {limit}", file=sys.stderr)
                return
            yield data


def _is_hidden(path: pathlib.PurePath) -> bool:
    names = (part for part in path.parts if part != "..")
    return any(name.startswith(".") or name == "__MACOSX" for name in names)


def _in_folder(folder: pathlib.Path, largest: int) -> Iterator[bytes]:
    for name in files_below(str(folder)):
        path = folder / name
        if not os.path.isfile(path) or "__MACOSX/" in name:  # noqa: PTH113 - it never raises
            continue
        if path.is_symlink() and _leads_out(path, folder):
            _leave_out(path, "it is a link that leads out of the project")
            continue
        try:
            with path.open("rb", buffering=0) as file:
                data = file.read(min(os.fstat(file.fileno()).st_size, largest))
        except OSError as error:
            raise FarmError(
                f"seed {path} cannot be read: {error.strerror}: fix or remove it"
            ) from error
        # A folder that is named after the harness may well have keys for it to parse.
        if folder.name in _SHARED and (is_secret_file(os.path.realpath(path)) or kind_in(data)):
            _leave_out(path, "it looks like a credential")
        else:
            yield data


def _leads_out(path: pathlib.Path, folder: pathlib.Path) -> bool:
    return not any(path.resolve().is_relative_to(it.resolve()) for it in (project_root(), folder))


def _leave_out(path: pathlib.Path, reason: str) -> None:
    fix = f"to use it, add its folder to [{TABLE}]"
    print(f"left out: the seed {os.path.relpath(path)!r}: {reason}; {fix}", file=sys.stderr)


def _in_zip(path: pathlib.Path, largest: int) -> Iterator[bytes]:
    import zipfile
    import zlib

    try:
        with zipfile.ZipFile(path) as archive:
            for entry in archive.infolist():
                if not entry.is_dir() and not _is_hidden(pathlib.PurePath(entry.filename)):
                    with archive.open(entry) as file:
                        yield file.read(largest)
    except (OSError, EOFError, RuntimeError, zipfile.BadZipFile, zlib.error) as error:
        raise FarmError(
            f"{path} cannot be unpacked: {one_line(error)}: replace it with a valid zip file"
        ) from error
