"""Caches bytecode between processes when Python itself cannot.

Python writes bytecode next to each source file, unless PYTHONDONTWRITEBYTECODE is set (as in many
containers) or the packages belong to another user. Every process would then compile all of its
imports, which is the slowest part of its start-up. This module stores the bytecode in one folder
per user, which all state directories share. Valid bytecode next to the sources is still read.

Bytecode files depend on the path and the time of their source, so a new installation has none.
Installed code is therefore also cached by its content.
"""

from __future__ import annotations

import _imp
import contextlib
import importlib.machinery
import importlib.util
import marshal
import os
import pathlib
import sys
import time
import types
from collections.abc import Callable, Iterator
from typing import Any, Final

from fuzzfarm.targets.support import stale_bytecode
from fuzzfarm.targets.support.user_cache import HEADERS, LISTINGS, SEEDS
from fuzzfarm.targets.support.user_cache import folder as folder  # noqa: PLC0414 - a re-export
from fuzzfarm.targets.support.user_cache import (
    portable_folder as portable_folder,  # noqa: PLC0414 - a re-export
)
from fuzzfarm.targets.support.user_cache import write as write  # noqa: PLC0414 - a re-export

UNUSED_S: Final = 30 * 86400.0
"""The seconds after which a cached file that has not been used is deleted."""
INSTRUMENTED: Final = "instrumented"
"""The name of the subfolder with patched functions."""
COMPILED: Final = "compiled"
"""The name of the subfolder with the code of modules, by their content."""
BRING: Final = "bring"
"""The name of the folder, in a pinned environment, with links to the packages that the farm
supplies.
"""
PACKAGES: Final = "packages"
"""The part of the folder with the farm's packages for other versions of Python."""
LINKS: Final = "links"
"""The part of the folder through which a project's interpreter imports the farm."""
_FARM: Final = __file__.removesuffix("harness/workers/instrumentation/code_cache.py")
_DAY_S: Final = 86400.0
_HEADER: Final = 16
"""The size of a .pyc header: Python's magic number, flags, and the time and size of the source."""


def keep(*, always: bool = False) -> None:
    """Make later imports use the bytecode cache. Call this before any large import.

    With `always`, new bytecode goes to the cache even if Python could write next to the sources.
    """
    stale_bytecode.reject_on_import()
    _keep_installed_code()
    has_prefix = sys.pycache_prefix is not None
    brought = f"{sys.prefix}/{BRING}/"
    if not has_prefix:
        kept = None if not always and _python_keeps() else folder()
        if kept is None:
            return
        sys.pycache_prefix = str(kept / "bytecode")
        sys.dont_write_bytecode = False
    usual = importlib.util.cache_from_source
    machinery: Any = sys.modules[usual.__module__]

    def cache_from_source(path: str, *terms: Any, **named: Any) -> str:
        """Return the path of a source file's bytecode.

        This replaces the import system's own function.
        """
        # Follow the link, or each environment would compile the farm and Hypothesis again.
        if path.startswith(brought):
            name, slash, rest = path.removeprefix(brought).partition("/")
            with contextlib.suppress(OSError):  # it is not a link
                # This runs on each import of a supplied module, and the result has to be a str.
                target = os.readlink(brought + name)  # noqa: PTH115 - pathlib is slower
                path = target + slash + rest
        if not has_prefix and _fits(default := _default_path(path), path):
            return default
        return usual(path, *terms, **named)

    machinery.cache_from_source = cache_from_source


def _keep_installed_code() -> None:
    """Make imports look installed code up by its content before they compile it."""
    loader: Any = importlib.machinery.SourceFileLoader
    if "source_to_code" in vars(loader):
        return
    usual = loader.source_to_code

    def source_to_code(self: Any, data: Any, path: Any, *more: Any, **options: Any) -> Any:
        def compile_() -> Any:
            return usual(self, data, path, *more, **options)

        if options or type(data) is not bytes or not is_installed(str(path)):
            return compile_()
        return compiled(str(path), data, "", compile_)

    loader.source_to_code = source_to_code


def is_installed(path: str) -> bool:
    """Return whether a source file belongs to Python, to an installed package or to fuzzfarm."""
    return stale_bytecode.is_installed(path) or path.startswith(_FARM)


def compiled(
    path: str, text: bytes, maker: str, compile_: Callable[[], types.CodeType]
) -> types.CodeType:
    """Return the result of `compile_` for the text of a source file, from the cache if possible.

    `maker` describes any transformation of the text, and is part of the cache key.
    """
    root = portable_folder() if is_installed(path) else folder()
    if root is None:
        return compile_()
    key = f"{sys.flags.optimize} {maker}\0".encode("utf-8", "surrogateescape") + text
    name = f"{importlib.util.source_hash(key).hex()}-{len(key)}"  # the hash covers Python's version
    kept = root / f"{COMPILED}/{name[:2]}/{name[2:]}"
    code = read(kept)
    if isinstance(code, types.CodeType):
        vars(_imp)["_fix_co_filename"](code, path)  # as for a bytecode file that has been moved
        return code
    new = compile_()
    write(kept, marshal.dumps(new))
    return new


def read(kept: pathlib.Path) -> Any:
    """Return the value in a cache file, or None if the file is absent or damaged."""
    try:
        value = marshal.loads(kept.read_bytes())
    except (OSError, ValueError, EOFError, TypeError):
        return None
    with contextlib.suppress(OSError):  # the cache may be read-only
        used(kept)
    return value


def _python_keeps() -> bool:
    """Return whether Python can write bytecode next to the installed packages."""
    packages = [path for path in sys.path if path.endswith("-packages")]
    return not sys.dont_write_bytecode and all(os.access(path, os.W_OK) for path in packages)


def _default_path(path: str) -> str:
    """Return the default `__pycache__` path of a source file's bytecode."""
    head, name = os.path.split(path)
    level = f".opt-{sys.flags.optimize}" if sys.flags.optimize else ""
    tag = sys.implementation.cache_tag
    return f"{head}/__pycache__/{name.removesuffix('.py')}.{tag}{level}.pyc"


def _fits(kept: str, source: str) -> bool:
    """Return whether the bytecode file `kept` exists and is up to date for this source file."""
    try:
        # This runs for every module of the subject, before the first execution.
        with open(kept, "rb", buffering=0) as file:  # noqa: PTH123 - pathlib is slower
            header = file.read(_HEADER)
        status = os.stat(source)  # noqa: PTH116 - pathlib is slower
    except OSError:
        return False
    if header[:4] != importlib.util.MAGIC_NUMBER or stale_bytecode.is_stale(kept, source):
        return False
    if header[4:8] != bytes(4):  # a hash-based .pyc, which Python validates itself
        return True
    numbers = (int(status.st_mtime), status.st_size)
    return header[8:] == b"".join((number & 0xFFFFFFFF).to_bytes(4, "little") for number in numbers)


def used(path: pathlib.Path) -> None:
    """Refresh a cached file's modification time so that it is not pruned, at most once a day."""
    if time.time() - path.stat().st_mtime > _DAY_S:
        os.utime(path)


def expiring_folders() -> Iterator[pathlib.Path]:
    """Yield the folders whose files are deleted once they have been unused for `UNUSED_S`."""
    for root in dict.fromkeys(filter(None, (folder(), portable_folder()))):
        yield from (root / part for part in (INSTRUMENTED, COMPILED, SEEDS, LISTINGS, HEADERS))
        # If PYTHONPYCACHEPREFIX is set, the bytecode belongs to the user.
        if not os.environ.get("PYTHONPYCACHEPREFIX"):
            yield root / "bytecode"


def prune() -> None:
    """Delete the cached files that have been unused for `UNUSED_S`.

    This scans at most once a day.
    """
    root = folder()
    if root is None:
        return
    now_s = time.time()
    stamp = root / "pruned"
    try:
        if stamp.exists() and now_s - stamp.stat().st_mtime < _DAY_S:
            return
        stamp.touch()
        for part in expiring_folders():
            for path in part.rglob("*"):
                if path.is_file() and now_s - path.stat().st_mtime > UNUSED_S:
                    path.unlink(missing_ok=True)
        for path in (root / PACKAGES).glob("*"):
            if now_s - path.stat().st_mtime > UNUSED_S:
                import shutil  # every process imports this module, and few get here

                # The rename keeps a command that starts now from using half of the packages.
                shutil.rmtree(path.rename(path.with_name(f".unused{path.name}")))
    except OSError:  # another run is pruning, or the folder is read-only; both are harmless
        return
