"""Collects seeds for a function from its package's tests, examples and data files.

Nothing is imported from the package. The result is cached until a file that was read changes.
"""

from __future__ import annotations

import hashlib
import json
import os
import pathlib
import sys
from collections.abc import Iterable

from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support import user_cache
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.kinds import Subject


def collect(subject: Subject) -> Iterable[bytes]:
    """Return values for the function's main argument, best first, and then large sample files."""
    described = subject.described
    if described is None:
        return []
    settings = FunctionSettings.of(described.settings)
    module, qualname = settings.module, settings.qualname
    modules = tuple(dict.fromkeys(it.partition(".")[0] for it in (module, *subject.instrument)))
    key = (module, qualname, modules, subject.package, described.folders, project_root(), sys.path)
    name = hashlib.sha256(ascii(key).encode()).hexdigest()[:32]
    folder = user_cache.folder()
    file = folder and folder / user_cache.SEEDS / name
    seeds = _cached(file) if file else None
    if seeds is None:
        from fuzzfarm.targets.frontends.pyfunction.seeds import files, mining

        locations = [it for name in modules if (it := files.locate(name, described.folders))]
        found = files.of_packages(locations)
        miner = mining.Miner(found, module, qualname)
        seeds = _without_secrets(miner.seeds(subject.package) + miner.samples())
        own = pathlib.Path(__file__).parent.glob("*.py")
        paths = [*map(str, (*own, *locations, *found.watched, *miner.read))]
        record = {"paths": paths, "state": state_of(paths), "seeds": [it.hex() for it in seeds]}
        if file and locations:
            user_cache.write(file, json.dumps(record).encode())
        return seeds
    return _without_secrets(seeds)


def _cached(file: pathlib.Path) -> list[bytes] | None:
    """Return the seeds in a cache file, or None if it is missing, damaged or out of date."""
    try:
        record = json.loads(file.read_bytes())
        is_current = record["state"] == state_of(record["paths"])
        return [bytes.fromhex(text) for text in record["seeds"]] if is_current else None
    except (OSError, ValueError, KeyError, TypeError):
        return None


def state_of(paths: list[str]) -> str:
    """Return a digest of the sizes and modification times of files and folders."""
    digest = hashlib.sha256()
    for path in paths:
        try:
            status = os.stat(path)  # noqa: PTH116 - pathlib would triple the time of a warm start
            digest.update(b"%d %d," % (status.st_mtime_ns, status.st_size))
        except OSError:
            digest.update(b"missing,")
    return digest.hexdigest()


def _without_secrets(seeds: list[bytes]) -> list[bytes]:
    """Leave out the seeds that contain a known secret."""
    masker = masking.current()
    return [data for data in seeds if not masker.in_input(data)]
