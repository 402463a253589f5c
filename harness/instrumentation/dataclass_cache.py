"""Compiled methods of dataclasses, kept in the folder of `bytecode`.

`dataclasses` writes the source of each method and compiles it whenever a class is defined, so no
bytecode of a module has it. That is a quarter of the time that the farm's imports take.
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

from fuzzfarm.harness.instrumentation import code_cache


def keep() -> None:
    """Have dataclasses that are defined from now on use kept code."""
    if code_cache.folder() is not None:
        vars(dataclasses)["exec"] = _execute


def _execute(source: Any, *namespaces: Any) -> None:
    """Stand-in for `exec` within the module `dataclasses`."""
    exec(compiled(source) if isinstance(source, str) else source, *namespaces)


@functools.lru_cache(maxsize=1024)
def compiled(source: str) -> types.CodeType:
    """Code of a source text. Its file has the text, too: two texts may share a name."""
    key = (importlib.util.MAGIC_NUMBER, sys.flags.optimize, source)
    path = f"{code_cache.folder()}/{code_cache.METHODS}/{zlib.crc32(ascii(key).encode()):08x}"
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
