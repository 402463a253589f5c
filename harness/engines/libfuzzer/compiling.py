"""Compiles the preloaded libraries on first use, and caches them."""

from __future__ import annotations

import contextlib
import hashlib
import os
import pathlib
import shutil
import subprocess
from typing import Final

from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.targets.support import deadlines

_FLAGS: Final = ("-O2", "-std=gnu11", "-shared", "-fPIC", "-U_FORTIFY_SOURCE", "-Wl,-z,now")
_COMPILERS: Final = ("cc", "gcc", "clang")
_LIMIT_S: Final = deadlines.scaled(60.0)


def library(home: pathlib.Path, stem: str = "preload") -> pathlib.Path | None:
    """Return the library for `STEM.c`, or None if no compiler on this machine can build it."""
    source = pathlib.Path(__file__).with_name(f"{stem}.c")
    key = source.read_bytes() + repr((_FLAGS, os.uname().machine, os.uname().release)).encode()
    name = f"libfuzzer-{stem}-{hashlib.sha256(key).hexdigest()[:16]}.so"
    paths = [folder / name for folder in (code_cache.folder(), home) if folder is not None]
    for path in paths:
        with contextlib.suppress(OSError):  # the next folder may be writable
            if path.is_file() or _compile(source, path):
                return path
    return None


def _compile(source: pathlib.Path, path: pathlib.Path) -> bool:
    path.parent.mkdir(parents=True, exist_ok=True)
    unfinished = path.with_suffix(f".{os.getpid()}")
    try:
        for compiler in filter(None, map(shutil.which, _COMPILERS)):
            command = [compiler, *_FLAGS, str(source), "-o", str(unfinished), "-ldl"]
            with contextlib.suppress(subprocess.SubprocessError):
                subprocess.run(command, capture_output=True, timeout=_LIMIT_S, check=True)
                unfinished.replace(path)
                return True
    finally:
        unfinished.unlink(missing_ok=True)
    return False
