"""Replaces Python's file functions with ones that use the private copies.

An audit hook can stop a call but cannot change its path, and a mount needs a namespace, which many
machines deny. The functions that only examine files are replaced when the first copy is made, so
that they cost nothing in code that writes nothing.
"""

from __future__ import annotations

import _thread
import builtins
import contextlib
import functools
import io
import os
import sys
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any, Final, Self, TypeVar

from fuzzfarm.harness.sandbox.copies import Copies

WRITING: Final = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_FLAGS: Final = {"w": os.O_TRUNC, "a": os.O_APPEND, "x": os.O_EXCL, "+": os.O_RDWR}
_READING: Final = frozenset(("r", "rb", "rt", "br", "tr"))
_EXAMINING: Final = (
    "stat",
    "lstat",
    "access",
    "chdir",
    "chmod",
    "chown",
    "utime",
    "listxattr",
    "getxattr",
    "setxattr",
)
_CAPABILITIES: Final = (
    os.supports_dir_fd,
    os.supports_fd,
    os.supports_follow_symlinks,
    os.supports_effective_ids,
)
_T = TypeVar("_T")
Choose = Callable[..., str | None]
"""A function of a path and a call's other arguments, which returns the path to use or None."""

_busy: Final[set[int]] = set()
"""The threads that are choosing a path, and therefore have to see the real files."""


def unredirected(function: Callable[..., _T], *arguments: Any) -> _T:
    """Call a function that works on the real files and on the copies, by their own paths."""
    thread = _thread.get_ident()
    try:
        _busy.add(thread)
        return function(*arguments)
    finally:
        _busy.discard(thread)


class _Function:
    """A file function with redirected paths. Like a built-in function, it is never bound."""

    def __init__(self, owner: Any, name: str, paths: dict[str, Choose]) -> None:
        self._original = getattr(owner, name)
        self._paths = tuple(enumerate(paths.items()))
        self.after: Callable[..., Any] | None = None
        functools.update_wrapper(self, self._original, updated=())  # it may be a wrapper too
        self.__module__, self._name = owner.__name__, name
        for functions in _CAPABILITIES:
            if self._original in functions:
                functions.add(self)
        setattr(owner, name, self)

    def __reduce__(self) -> str:
        return self._name

    def __repr__(self) -> str:
        return repr(self._original)

    def __call__(self, /, *arguments: Any, **named: Any) -> Any:
        changed: dict[Any, Any] = {}
        is_outer = _thread.get_ident() not in _busy
        if is_outer:
            arguments = unredirected(self._redirect, list(arguments), named, changed)
        try:
            result = self._original(*arguments, **named)
        except BaseException as error:
            if changed and isinstance(error, OSError) and error.filename in changed:
                error.filename = changed[error.filename]
            # Drop this frame, so that it does not change the crash ID.
            error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
            raise
        if self.after is None or changed or not is_outer:
            return result
        return unredirected(self.after, result, *arguments, *named.values())

    def _redirect(self, arguments: list[Any], named: Any, changed: Any) -> tuple[Any, ...]:
        if named and any(name.endswith("dir_fd") and it is not None for name, it in named.items()):
            return tuple(arguments)
        others = arguments[len(self._paths) :]
        for index, (name, choose) in self._paths:
            holder: Any = arguments if index < len(arguments) else named
            key = index if holder is arguments else name
            try:
                given: str | bytes = os.fspath(holder[key])
                path = choose(os.fsdecode(given), *others, **named) if given else None
            except (OSError, ValueError, TypeError, KeyError):  # the call raises its usual error
                continue
            if path is not None:
                holder[key] = os.fsencode(path) if isinstance(given, bytes) else path
                changed[holder[key]] = given
        return tuple(arguments)


class _Open(_Function):
    """The built-in `open`, with a short way for reading while there are no copies."""

    names: set[str]

    def __call__(self, /, *arguments: Any, **named: Any) -> Any:
        mode = arguments[1] if len(arguments) > 1 else named.get("mode", "r")
        is_plain = not self.names and type(mode) is str and mode in _READING
        try:
            return (self._original if is_plain else super().__call__)(*arguments, **named)
        except BaseException as error:
            error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
            raise


class Repeated(_Function):
    """A file function that is called again if a signal interrupts its wait for the monitor.

    Python repeats only the calls that can block without a sandbox.
    """

    def __call__(self, /, *arguments: Any, **named: Any) -> Any:
        """Call the function until it is not interrupted."""
        while True:
            try:
                return self._original(*arguments, **named)
            except InterruptedError:
                continue
            except BaseException as error:
                error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
                raise


class _Entries:
    """The result of `os.scandir` for a folder with private entries."""

    def __init__(self, entries: list[Any]) -> None:
        self._entries = iter(entries)

    def __iter__(self) -> Iterator[Any]:
        return self

    def __next__(self) -> Any:
        return next(self._entries)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()

    def close(self) -> None:
        """Drop the remaining entries."""
        self._entries = iter(())


class Redirection:
    """The replaced functions of this process, which stay in place until it ends."""

    def __init__(self, copies: Copies) -> None:
        self._copies = copies
        self._sees_copies = False
        opener = _Open(io, "open", {"file": self._open})
        opener.names = copies.names
        vars(builtins)["open"] = opener
        _Function(os, "open", {"path": self._open_descriptor})
        _Function(os, "truncate", {"path": self._with(copies.for_opening, flags=os.O_WRONLY)})
        _Function(os, "mkdir", {"path": self._with(copies.for_folder)})
        for name in ("remove", "unlink", "rmdir"):
            _Function(os, name, {"path": self._with(copies.for_removal)})
        source = self._with(copies.for_removal, keeps_content=True)
        for name in ("rename", "replace"):
            _Function(os, name, {"src": source, "dst": self._with(copies.for_replacing)})
        with contextlib.suppress(ImportError):  # Python can be built without SQLite
            connect = _Function(__import__("_sqlite3"), "connect", {"database": self._connect})
            for name in {"sqlite3", "sqlite3.dbapi2"} & sys.modules.keys():
                vars(sys.modules[name])["connect"] = connect
        self._show_copies()

    def _with(self, method: Choose, **fixed: Any) -> Choose:
        def choose(path: str, /, *_arguments: Any, **_named: Any) -> str | None:
            if self._copies.is_elsewhere(path):
                return None
            private = method(path, **fixed)
            self._show_copies()
            return private

        return choose

    def _open(self, path: str, /, mode: str = "r", *_arguments: Any, **_named: Any) -> str | None:
        flags = sum(flag for letter, flag in _FLAGS.items() if letter in mode)
        return self._open_descriptor(path, flags and flags | os.O_WRONLY)

    def _open_descriptor(self, path: str, /, flags: int, *_more: Any, **_named: Any) -> str | None:
        if flags & WRITING:
            return self._with(self._copies.for_opening, flags=flags)(path)
        return self._copies.for_reading(path) if self._copies.names else None

    def _connect(self, name: str, /, *_arguments: Any, **_named: Any) -> str | None:
        path, options = database_of(name)
        if not path:
            return None
        is_reading = "mode=ro" in options or "immutable=1" in options
        method = self._copies.for_reading if is_reading else self._copies.for_database
        private = self._with(method)(path)
        if private is None or not name.startswith("file:"):
            return private
        return f"file:{urllib.parse.quote(os.fsencode(private))}?{options}"

    def _show_copies(self) -> None:
        """Replace the functions that examine files, once there are copies."""
        if self._sees_copies or not self._copies.names:
            return
        self._sees_copies = True
        paths: dict[str, Choose] = {
            "path": lambda path, /, *_, **__: self._copies.for_reading(path)
        }
        for name in _EXAMINING:
            if hasattr(os, name):  # only Linux has the functions for extended attributes
                _Function(os, name, paths)
        _Function(os, "listdir", paths).after = self._list
        _Function(os, "scandir", paths).after = self._scan
        # Since Python 3.13, the class behind `Path.glob` has its own references to them.
        globber = getattr(sys.modules.get("glob"), "_StringGlobber", None)
        for name in ("lstat", "scandir"):
            if getattr(globber, name, None) is getattr(os, name).__wrapped__:
                setattr(globber, name, getattr(os, name))

    def _list(self, names: list[Any], path: Any = None) -> list[Any]:
        if isinstance(path, int | bytes):
            return names
        _, added, hidden = self._copies.changes_in(os.fsdecode(path or "."))
        return [name for name in names if name not in hidden] + sorted(added)

    def _scan(self, entries: Any, path: Any = None) -> Any:
        if isinstance(path, int | bytes):
            return entries
        private, added, hidden = self._copies.changes_in(os.fsdecode(path or "."))
        if not hidden:
            return entries
        ours = [entry for entry in os.scandir(private) if entry.name in added] if added else []
        return _Entries([entry for entry in entries if entry.name not in hidden] + ours)


def database_of(name: str) -> tuple[str, str]:
    """Return the path in an argument of `sqlite3.connect`, or "", and the options of its URI."""
    options = ""
    if name.startswith("file:"):
        parts = urllib.parse.urlsplit(name)
        name, options = urllib.parse.unquote(parts.path), parts.query
    return "" if name == ":memory:" or "mode=memory" in options else name, options
