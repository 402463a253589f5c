"""Compiled code that outlives a process, where Python itself leaves none.

Python writes bytecode beside each source, but not when it is told to write none
(PYTHONDONTWRITEBYTECODE, as in many containers), or when the packages belong to somebody else. Each
process would compile all that it imports then, which takes longer than anything else of its start.
So it is kept in one folder of the user's, for all homes; what lies beside the sources is still
read.
"""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import os
import pathlib
import sys
import time
from collections.abc import Iterator
from typing import Any, Final

UNUSED_S: Final = 30 * 86400.0
"""What nobody read for so long is removed."""
INSTRUMENTED: Final = "instrumented"
"""Name of the part of the folder for code that `patches` keeps."""
METHODS: Final = "methods"
"""Name of the part of the folder for code that `methods` keeps."""
BRING: Final = "bring"
"""Name of the folder of a pinned environment that has links to what the farm brings along."""
PACKAGES: Final = "packages"
"""The part of the folder with the farm's packages for other versions of Python."""
LINKS: Final = "links"
"""The part of the folder through which a project's interpreter imports the farm."""
_DAY_S: Final = 86400.0
_HEADER: Final = 16
"""Bytes before the code: Python's magic number, flags, time and size of the source."""


@functools.cache
def folder() -> pathlib.Path | None:
    """Folder of kept code; None where nothing can be written.

    `$PYTHONPYCACHEPREFIX`, `$XDG_CACHE_HOME/fuzzfarm` or `~/.cache/fuzzfarm`; else one of this
    user's alone among the temporary files.
    """
    if sys.pycache_prefix is not None:
        return pathlib.Path(sys.pycache_prefix)
    for place in _places():
        try:
            pathlib.Path(place).mkdir(0o700, parents=True, exist_ok=True)
            status = os.lstat(place)  # code is loaded from there: nobody else may write it
        except OSError:
            continue
        if status.st_uid == os.geteuid() and not status.st_mode & 0o022 and os.access(place, 7):
            return pathlib.Path(place)
    return None


def _places() -> Iterator[str]:
    told = os.environ.get("XDG_CACHE_HOME", "")
    usual = os.path.expanduser("~/.cache")  # noqa: PTH111 - pathlib raises where there is no home
    yield f"{told if pathlib.PurePath(told).is_absolute() else usual}/fuzzfarm"
    import tempfile  # each process asks for the folder, and few get this far

    yield f"{tempfile.gettempdir()}/fuzzfarm-{os.geteuid()}"


def keep(*, always: bool = False) -> None:
    """Have later imports read and leave compiled code; to be called before any large one.

    With `always`, new code goes to the farm's folder even if Python could write beside the sources.
    """
    is_told, brought = sys.pycache_prefix is not None, f"{sys.prefix}/{BRING}/"
    if not is_told:
        kept = None if not always and _python_keeps() else folder()
        if kept is None:
            return
        sys.pycache_prefix, sys.dont_write_bytecode = str(kept / "bytecode"), False
    usual = importlib.util.cache_from_source
    machinery: Any = sys.modules[usual.__module__]

    def cache_from_source(path: str, *terms: Any, **named: Any) -> str:
        """Path at which the import system reads and writes the code of a file; it stands in for
        its own."""
        if path.startswith(brought):  # or each environment would compile the farm and Hypothesis
            name, slash, rest = path.removeprefix(brought).partition("/")
            with contextlib.suppress(OSError):  # it is no link
                # This runs at each import of a brought module, and the result has to be a str.
                place = os.readlink(brought + name)  # noqa: PTH115 - a Path costs time for nothing
                path = place + slash + rest
        if not is_told and _fits(beside := _beside(path), path):
            return beside
        return usual(path, *terms, **named)

    machinery.cache_from_source = cache_from_source


def _python_keeps() -> bool:
    """Whether Python may write beside the installed packages."""
    packages = [path for path in sys.path if path.endswith("-packages")]
    return not sys.dont_write_bytecode and all(os.access(path, os.W_OK) for path in packages)


def _beside(path: str) -> str:
    """Where Python keeps the code of a source file if nobody tells it another place."""
    head, name = os.path.split(path)
    level = f".opt-{sys.flags.optimize}" if sys.flags.optimize else ""
    tag = sys.implementation.cache_tag
    return f"{head}/__pycache__/{name.removesuffix('.py')}.{tag}{level}.pyc"


def _fits(kept: str, source: str) -> bool:
    """Whether there is code of just this source."""
    try:
        # Asked for every module of the subject, before the first execution.
        with open(kept, "rb", buffering=0) as file:  # noqa: PTH123 - pathlib is slower
            header = file.read(_HEADER)
        status = os.stat(source)  # noqa: PTH116 - pathlib is slower
    except OSError:
        return False
    if header[:4] != importlib.util.MAGIC_NUMBER:
        return False
    if header[4:8] != bytes(4):  # known by the hash of its source, which Python checks itself
        return True
    numbers = (int(status.st_mtime), status.st_size)
    return header[8:] == b"".join((number & 0xFFFFFFFF).to_bytes(4, "little") for number in numbers)


def write(path: str | pathlib.Path, data: bytes) -> None:
    """Keep a file, whole or not at all; where nothing can be written, nothing is kept."""
    draft = pathlib.Path(f"{path}.{os.urandom(8).hex()}")
    with contextlib.suppress(OSError):
        draft.parent.mkdir(parents=True, exist_ok=True)
        draft.write_bytes(data)
        draft.replace(path)


def used(path: pathlib.Path) -> None:
    """Note that a kept file is of use still; at most once a day."""
    if time.time() - path.stat().st_mtime > _DAY_S:
        os.utime(path)


def prune() -> None:
    """Remove what nobody read for `UNUSED_S`; looks at most once a day."""
    place = folder()
    if place is None:
        return
    now_s, stamp = time.time(), place / "pruned"
    try:
        if stamp.exists() and now_s - stamp.stat().st_mtime < _DAY_S:
            return
        stamp.touch()
        theirs = str(place) == sys.pycache_prefix
        for part in (INSTRUMENTED, METHODS, *(() if theirs else ("bytecode",))):
            for path in (place / part).rglob("*"):
                if path.is_file() and now_s - path.stat().st_mtime > UNUSED_S:
                    path.unlink(missing_ok=True)
        for path in (place / PACKAGES).glob("*"):
            if now_s - path.stat().st_mtime > UNUSED_S:
                import shutil  # every process imports this module, and few get here

                # The rename keeps a command that starts now from using half of the packages.
                shutil.rmtree(path.rename(path.with_name(f".unused{path.name}")))
    except OSError:  # another run does the same, or nothing can be written: no harm
        return
