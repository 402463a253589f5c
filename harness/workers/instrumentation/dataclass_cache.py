"""Caches the compiled methods of dataclasses in the folder of `code_cache`.

`dataclasses` generates and compiles the source of each method whenever a class is defined, so the
methods are in no module's bytecode. That takes a quarter of the farm's import time.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import importlib.util
import marshal
import sys
import types
import zlib
from typing import Any

from fuzzfarm.harness.workers.instrumentation import code_cache


def keep() -> None:
    """Make dataclasses that are defined from now on use the cache."""
    if code_cache.portable_folder() is not None:
        vars(dataclasses)["exec"] = _execute


def _execute(source: Any, *namespaces: Any) -> None:
    """Execute a source text from the cache.

    This replaces `exec` inside the module `dataclasses`.
    """
    exec(compiled(source) if isinstance(source, str) else source, *namespaces)


@functools.lru_cache(maxsize=1024)
def compiled(source: str) -> types.CodeType:
    """Return the code of a source text, from the cache if possible.

    The cache file also stores the text, because the checksums of two texts may collide.
    """
    key = (importlib.util.MAGIC_NUMBER, sys.flags.optimize, source)
    checksum = zlib.crc32(ascii(key).encode())
    path = f"{code_cache.portable_folder()}/{code_cache.METHODS}/{checksum:08x}"
    with (
        contextlib.suppress(OSError, ValueError, EOFError, TypeError),  # absent, or damaged
        open(path, "rb", buffering=0) as file,  # noqa: PTH123 - pathlib is slower
    ):
        kept, code = marshal.loads(file.read())
        if kept == key and isinstance(code, types.CodeType):
            return code
    made = compile(source, "<string>", "exec", dont_inherit=True)
    code_cache.write(path, marshal.dumps((key, made)))
    return made
