"""Patches single functions with atheris, and caches the result in the folder of `code_cache`.

Patching takes about a millisecond for each line, and each worker would repeat it. A cache file is
named by a hash of the function's instructions, without its constants and its path. All engines,
state directories, clones and environments therefore share it. Two things in patched code are
specific to one process and are stored as placeholders: the module `atheris`, and the numbers that
it assigned to branches and comparisons.
"""

from __future__ import annotations

import contextlib
import dis
import functools
import hashlib
import importlib.util
import marshal
import pathlib
import types
from collections.abc import Callable, Hashable
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.harness.workers.instrumentation.branch_counts import MORE, branches_of
from fuzzfarm.targets.support.libraries import atheris_internals

_COMPARE: Final = dis.opmap["COMPARE_OP"]


class Hooks(NamedTuple):
    """The options for how patched code reports branches and comparisons."""

    counts: bool
    """Whether branches increment inline counters (see `branch_counts`) instead of calling
    atheris."""
    compares: bool
    """Whether comparisons are reported."""


CALLS: Final = Hooks(counts=False, compares=True)
COUNTS: Final = Hooks(counts=True, compares=True)


class _Patch(NamedTuple):
    """The parts of a code object that patching changes."""

    instructions: bytes
    line_table: bytes
    exception_table: bytes
    names: tuple[str, ...]
    stack_size: int
    added_constants: tuple[Any, ...]
    branches: int
    """The number of inline counters."""


def patched(
    code: types.CodeType, hooks: Hooks, owner: Hashable, reserve: Callable[[], int]
) -> types.CodeType:
    """Return the patched code of a function. The functions within it stay as they are.

    All versions of one `owner` share their inline counters. `reserve` returns an unused number for
    a branch or a comparison. This raises whatever atheris raises.
    """
    if _COMPARE not in code.co_code[::2]:  # the engines can then share the patch
        hooks = hooks._replace(compares=False)
    patch = _cached_patch(code, hooks)
    branches = branches_of(owner, patch.branches, reserve) if patch.branches else []
    added = atheris_internals.settled(patch.added_constants, branches, MORE, reserve)
    return code.replace(
        co_code=patch.instructions,
        co_linetable=patch.line_table,
        co_exceptiontable=patch.exception_table,
        co_names=patch.names,
        co_stacksize=patch.stack_size,
        co_consts=(*code.co_consts, *added),
    )


@functools.cache
def digest_of(*files: str) -> str:
    """Return a digest of the code in these files, so that a change to it invalidates the cache."""
    return hashlib.sha256(b"".join(pathlib.Path(file).read_bytes() for file in files)).hexdigest()


def _cached_patch(code: types.CodeType, hooks: Hooks) -> _Patch:
    makers = (*atheris_internals.patching_files(), __file__)
    shape = (code.co_names, len(code.co_consts), code.co_stacksize, code.co_firstlineno)
    tables = (code.co_linetable, code.co_exceptiontable)
    folder = code_cache.portable_folder()
    if folder is None:
        return _new_patch(code, hooks)
    key = (importlib.util.MAGIC_NUMBER, digest_of(*makers), hooks, shape, tables, code.co_code)
    name = hashlib.sha256(ascii(key).encode()).hexdigest()
    kept = folder / f"{code_cache.INSTRUMENTED}/{name[:2]}/{name[2:]}"
    with contextlib.suppress(TypeError):  # absent, or damaged
        return _Patch(*code_cache.read(kept))
    patch = _new_patch(code, hooks)
    code_cache.write(kept, marshal.dumps(tuple(patch)))
    return patch


def _new_patch(code: types.CodeType, hooks: Hooks) -> _Patch:
    """Patch code with atheris, using placeholders."""
    new, added, branches = atheris_internals.patch(
        code, counts=hooks.counts, compares=hooks.compares
    )
    return _Patch(
        instructions=new.co_code,
        line_table=new.co_linetable,
        exception_table=new.co_exceptiontable,
        names=new.co_names,
        stack_size=new.co_stacksize,
        added_constants=added,
        branches=branches,
    )
