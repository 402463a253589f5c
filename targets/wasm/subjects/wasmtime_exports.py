"""The host actions on an instance's exports, performed through wasmtime's API."""

from __future__ import annotations

import dataclasses
import importlib
import os
import pathlib
import sys
import tempfile
import zlib
from collections.abc import Callable, Collection
from typing import Any

from fuzzfarm.targets.wasm.interface import CallOutcome, HostStop
from fuzzfarm.targets.wasm.reference.exports import BOXED, DONE, REFUSED, UNKNOWN, Named
from fuzzfarm.targets.wasm.reference.numeric import as_signed, from_bits, to_bits

LETTERS = {
    "i32": "i", "i64": "I", "f32": "f", "f64": "F", "v128": "V", "funcref": "r", "externref": "x",
    "anyref": "x",
}  # fmt: skip
"""Maps wasmtime's type names to type letters. Its Python API calls externref `anyref`."""


def letter_of(kind: Any) -> str:
    """Return the type letter for a wasmtime value type."""
    return LETTERS[str(kind)]


def from_farm(letter: str, value: Any) -> Any:
    """Convert a value for wasmtime, which takes signed integers and Python floats."""
    if letter in "iI":
        return as_signed(value, 32 if letter == "i" else 64)
    if letter in "fF":
        return from_bits(value, 32 if letter == "f" else 64)
    return value


def to_farm(letter: str, value: Any) -> Any:
    """Convert a value from wasmtime to unsigned integers and float bits."""
    if letter == "i":
        return value & 0xFFFFFFFF
    if letter == "I":
        return value & 0xFFFFFFFFFFFFFFFF
    if letter in "fF":
        return to_bits(value, 32 if letter == "f" else 64)
    return value


@dataclasses.dataclass(frozen=True, slots=True)
class Held:
    """The object that an externref refers to. Old releases do not accept a plain number."""

    number: int


def object_of(letter: str, value: Any) -> Any:
    """Convert a value for wasmtime, and wrap an externref in `Held`."""
    return Held(value) if letter == "x" and value is not None else from_farm(letter, value)


def unboxed(letter: str, value: Any) -> Any:
    """Convert a result from wasmtime. Old releases wrap multiple results in `Val` objects."""
    found = value.value if hasattr(value, "as_f32") else value
    return found.number if isinstance(found, Held) else to_farm(letter, found)


def described(package: Any, items: Any, names: Collection[str]) -> list[tuple[Any, ...]]:
    """Describe the exports that wasmtime reports, in the format of `exports.described`."""
    found: list[tuple[Any, ...]] = []
    for item in items:
        if item.name not in names:
            continue
        kind = item.type
        if isinstance(kind, package.FuncType):
            letters = ["".join(map(letter_of, types)) for types in (kind.params, kind.results)]
            found.append((item.name, "function", *letters))
        elif isinstance(kind, package.GlobalType):
            found.append((item.name, "global", letter_of(kind.content), kind.mutable))
        elif isinstance(kind, package.TableType):
            limits = kind.limits
            found.append((item.name, "table", letter_of(kind.element), limits.min, limits.max))
        else:
            found.append((item.name, "memory", kind.limits.min, kind.limits.max))
    return found


def escaped(found: sys.UnraisableHookArgs) -> None:
    """Abort the process if `HostStop` escaped from a callback into native code.

    The native code would continue with an uninitialized result and behave unpredictably. Aborting
    here makes the cause visible.
    """
    if isinstance(found.exc_value, HostStop):
        os.abort()
    sys.__unraisablehook__(found)


def imported(data: bytes) -> dict[str, Any]:
    """Import a module from a temporary file through wasmtime's loader, and return its namespace."""
    name = f"farm_{zlib.crc32(data):08x}"
    importlib.import_module("wasmtime.loader")
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, f"{name}.wasm").write_bytes(data)
        sys.path.insert(0, folder)
        try:
            return dict(vars(importlib.import_module(name)))
        finally:
            sys.path.remove(folder)
            sys.modules.pop(name, None)


class HostSide:
    """The methods of `exports.Exports` for a wasmtime instance.

    Values are passed and expected as plain Python objects, as the package documents.
    """

    _exports: Any
    _store: Any
    _wasmtime: Any

    def _answer(self, run: Callable[[], Any], letter: str = "") -> CallOutcome:
        """Call `run` and return its outcome.

        WasmtimeError and IndexError are documented rejections.
        """
        try:
            value = run()
        except (self._wasmtime.WasmtimeError, IndexError) as error:
            error.__traceback__ = None  # the traceback's frames would keep the store alive
            return REFUSED
        if value is None and not letter:
            return DONE
        return CallOutcome("values", (self._plain(letter, value),))

    def _plain(self, letter: str, value: Any) -> Any:
        if isinstance(value, self._wasmtime.Val):
            return BOXED
        if isinstance(value, self._wasmtime.Func):
            return True
        return unboxed(letter, value) if letter else value

    def _passed(self, letter: str, value: Any) -> Any:
        return self._exports[value.name] if isinstance(value, Named) else from_farm(letter, value)

    def read(self, name: str, start: int | None, stop: int | None) -> CallOutcome:
        """Read memory with the semantics of a Python slice."""
        memory = self._exports[name]
        if not hasattr(memory, "read"):
            return UNKNOWN
        return self._answer(lambda: bytes(memory.read(self._store, start, stop)))

    def write(self, name: str, content: bytes, start: int) -> CallOutcome:
        """Write to memory and return the number of bytes written, or a rejection."""
        memory = self._exports[name]
        if not hasattr(memory, "write"):
            return UNKNOWN
        return self._answer(lambda: memory.write(self._store, content, start))

    def grow(self, name: str, by: int) -> CallOutcome:
        """Grow a memory and return its previous page count, or a rejection."""
        return self._answer(lambda: self._exports[name].grow(self._store, by), "i")

    def fill(self, name: str, by: int, value: Any) -> CallOutcome:
        """Grow a table and return its previous size, or a rejection."""
        table = self._exports[name]
        passed = self._passed(self._element(table), value)
        return self._answer(lambda: table.grow(self._store, by, passed), "i")

    def get(self, name: str) -> CallOutcome:
        """Read a global."""
        found = self._exports[name]
        letter = letter_of(found.type(self._store).content)
        return self._answer(lambda: found.value(self._store), letter)

    def set(self, name: str, value: Any) -> CallOutcome:
        """Write a global."""
        found = self._exports[name]
        passed = self._passed(letter_of(found.type(self._store).content), value)
        return self._answer(lambda: found.set_value(self._store, passed))

    def element(self, name: str, at: int) -> CallOutcome:
        """Read a table element."""
        table = self._exports[name]
        return self._answer(lambda: table.get(self._store, at), self._element(table))

    def put(self, name: str, at: int, value: Any) -> CallOutcome:
        """Write a table element."""
        table = self._exports[name]
        passed = self._passed(self._element(table), value)
        return self._answer(lambda: table.set(self._store, at, passed))

    def _element(self, table: Any) -> str:
        return letter_of(table.type(self._store).element)
