"""Finds seeds for any subject in its project's test files, and in the literals of its tests.

These are guesses: an engine tries them as time allows, and keeps those that add coverage. `folders`
finds the seeds that the user has put beside a harness. Nothing is imported from the project, and
the result is cached until a file that was read changes.
"""

from __future__ import annotations

import hashlib
import json
import os
import pathlib
import re
import sys
from typing import Final, NamedTuple

from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.kinds import Subject

COMPILED_SCALE: Final = 3
"""The factor by which code in other languages, which runs faster, gets more seeds than Python."""


class Clues(NamedTuple):
    """The facts about a subject that decide where to look for seeds, and which ones come first."""

    modules: tuple[str, ...]
    """The top-level modules under test, if the subject is in Python."""
    folders: tuple[str, ...]
    """The folders from which those are imported."""
    package: str | None
    qualname: str
    """The Python function that receives the input."""
    root: str
    """The project to search, apart from those of `modules`."""
    near: str
    """The subject's own file or folder."""
    harness: str
    """The name of the harness, if the subject is one."""
    words: tuple[str, ...]
    """The words that the path or the suffix of a fitting file may have."""
    used: tuple[str, ...]
    """The folders whose files are seeds already."""


def of(subject: Subject, used: tuple[str, ...] = ()) -> list[bytes]:
    """Return the inputs that may suit a described subject, best first, and then large files."""
    settings = CommonSettings.of_subject(subject)
    # A harness may rely on a format that only its own mutator writes.
    if subject.described is None or settings.has_mutator:
        return []
    flags, masker = settings.flags or {}, masking.current()
    return [
        data
        for data in _found(_clues(subject, settings, used))
        if len(data) <= (flags.get("max_len") or sys.maxsize)
        and (data.isascii() or not flags.get("only_ascii"))
        and not masker.in_input(data)
    ]


def _clues(subject: Subject, settings: CommonSettings, used: tuple[str, ...]) -> Clues:
    described = subject.described
    assert described is not None, "the caller has checked that"
    harness = settings.harness
    modules = (settings.module, *subject.instrument) if subject.instrument else ()
    if settings.path:  # the other modules of a harness are its helpers and tools
        modules = (described.project,) if described.project != settings.module else ()
    root = project_root()
    home = os.path.expanduser("~")  # noqa: PTH111 - pathlib raises without a home folder
    is_home = str(root) in (home, "/")
    # A function or a harness from elsewhere has nothing to do with the tests of this project.
    is_inside = pathlib.Path(described.source).is_relative_to(root) or bool(settings.binary)
    uses_root = is_inside if harness else not modules
    qualname = settings.entry or (settings.qualname if modules else "")
    names = (settings.module, qualname, harness, subject.of_target, settings.format)
    text = re.sub("(?<=[a-z])(?=[A-Z])", " ", " ".join(names)).lower()
    return Clues(
        modules=tuple(dict.fromkeys(name.partition(".")[0] for name in modules if name)),
        folders=described.folders,
        package=subject.package,
        qualname=qualname,
        root=str(root) if uses_root and not is_home else "",
        near=described.source,
        harness=harness,
        words=tuple(sorted(set(re.findall("[a-z0-9]{3,}", text)) - {"fuzz", "fuzzer"})),
        used=(*settings.seeds, *used),
    )


def _found(clues: Clues) -> list[bytes]:
    from fuzzfarm.targets.toolkit.harvest import files

    name = hashlib.sha256(ascii((clues, project_root(), sys.path)).encode()).hexdigest()[:32]
    folder = user_cache.folder()
    cache = folder and folder / user_cache.SEEDS / name
    try:
        record = json.loads(cache.read_bytes()) if cache else {}
        if record["state"] == files.state_of(record["paths"]):
            return [bytes.fromhex(text) for text in record["seeds"]]
    except (OSError, ValueError, KeyError, TypeError):
        pass  # the cache is missing or damaged
    from fuzzfarm.targets.toolkit.harvest import mining

    locations = [it for name in clues.modules if (it := files.locate(name, clues.folders))]
    found = files.of_packages(locations, clues.root, clues.near)
    miner = mining.Miner(found, clues, scale=1 if clues.modules else COMPILED_SCALE)
    masker = masking.current()
    seeds = [data for data in miner.seeds() + miner.samples() if not masker.in_input(data)]
    own = pathlib.Path(__file__).parent.glob("*.py")
    paths = [*map(str, (*own, *locations, *found.watched, *miner.read))]
    record = {"paths": paths, "state": files.state_of(paths), "seeds": [it.hex() for it in seeds]}
    if cache and (locations or clues.root):
        user_cache.write(cache, json.dumps(record).encode())
    return seeds
