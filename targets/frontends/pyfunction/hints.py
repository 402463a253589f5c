"""Evaluates type hints, and derives from them which values a parameter takes."""

from __future__ import annotations

import collections.abc
import enum
import inspect
import io
import os
import pathlib
import types
import typing
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.contents import Form

FILES: Final = (Form.BINARY_FILE, Form.TEXT_FILE)
MAX_UNDEFINED: Final = 16
"""The number of undefined names that one annotation may contain."""
_USUAL_NAMES: Final = {
    **{name: getattr(module, name) for module in (io, typing) for name in module.__all__},
    **{module.__name__: module for module in (collections, io, os, pathlib, typing)},
    "Path": pathlib.Path,
    "PathLike": os.PathLike,
    "StrPath": os.PathLike,
    "StrOrBytesPath": os.PathLike,
    "Buffer": bytes,
    "ReadableBuffer": bytes,
    "SupportsRead": typing.IO,
}
"""The likely meanings of names that a module imports only for type checkers."""
_CLASSES: Final[tuple[tuple[Any, tuple[Form, ...]], ...]] = (
    ((typing.TextIO, io.TextIOBase), (Form.TEXT_FILE,)),
    ((typing.BinaryIO, io.BufferedIOBase, io.RawIOBase), (Form.BINARY_FILE,)),
    ((typing.IO, io.IOBase), FILES),
    (os.PathLike, (Form.PATH,)),
)
_EXACT: Final = {
    "str": Form.TEXT,
    "LiteralString": Form.TEXT,
    "bytes": Form.BYTES,
    "Buffer": Form.BYTES,
    "ByteString": Form.BYTES,
    "bytearray": Form.BYTEARRAY,
    "memoryview": Form.MEMORYVIEW,
}


def evaluated(annotation: object, namespace: dict[str, Any]) -> Any:
    """Return the type that an annotation stands for, or `Any` if it is absent or unusable."""
    if annotation is inspect.Parameter.empty:
        return Any
    holder: Any = types.SimpleNamespace(__annotations__={"hint": annotation})
    missing: dict[str, Any] = {}
    for _ in range(MAX_UNDEFINED):
        try:
            return typing.get_type_hints(holder, namespace, missing, include_extras=True)["hint"]
        except NameError as error:
            missing[error.name or ""] = _USUAL_NAMES.get(error.name or "", Any)
        except Exception:  # an annotation can be any expression
            break
    return Any


def members(hint: Any) -> list[Any]:
    """Return the alternatives of a union, without aliases and metadata."""
    try:
        inner = _alternatives(hint)
        if inner is None:
            is_unknown = hint is object or isinstance(hint, typing.ForwardRef)
            return [Any] if is_unknown else [hint]
        return [member for alternative in inner for member in members(alternative)]
    except Exception:  # aliases and bounds are evaluated only now, and may name what is not there
        return [Any]


def _alternatives(hint: Any) -> tuple[Any, ...] | None:
    """Return the hints that another one stands for, or None if it stands for itself."""
    origin = typing.get_origin(hint)
    if origin is typing.Annotated:
        return typing.get_args(hint)[:1]
    if isinstance(hint, typing.TypeVar):
        return hint.__constraints__ or (hint.__bound__ or Any,)
    if isinstance(hint, typing.NewType):
        return (hint.__supertype__,)
    if type(hint).__name__ == "TypeAliasType":
        return (hint.__value__,)
    if origin in (typing.Union, types.UnionType):
        return typing.get_args(hint)
    return None


def is_open(hint: Any) -> bool:
    """Return whether a hint leaves the type open, so that only probing can find it."""
    return Any in members(hint) and not forms(hint)


def forms(hint: Any) -> tuple[Form, ...]:
    """Return the forms of input that a hint allows."""
    return tuple(dict.fromkeys(form for member in members(hint) for form in _forms(member)))


def choices(hint: Any) -> tuple[Any, ...]:
    """Return all values of a hint that allows only a few, and otherwise none."""
    found: list[Any] = []
    for member in members(hint):
        if member is bool:
            found += (False, True)
        elif member is types.NoneType:
            found.append(None)
        elif typing.get_origin(member) is typing.Literal:
            found += typing.get_args(member)
        elif isinstance(member, enum.EnumMeta):
            found += member
        else:
            return ()
    return tuple(found)


def _forms(hint: Any) -> tuple[Form, ...]:
    base = typing.get_origin(hint) or hint
    if (name := getattr(base, "__name__", "")) in _EXACT and _is_standard(base):
        return (_EXACT[name],)
    if not isinstance(base, type):
        return ()
    is_reader = getattr(base, "_is_protocol", False) and hasattr(base, "read")
    found = next((it for classes, it in _CLASSES if issubclass(base, classes)), ())
    found = FILES if is_reader else found if _is_standard(base) else ()
    if found == FILES and typing.get_args(hint) in ((str,), (bytes,)):
        return (Form.TEXT_FILE if typing.get_args(hint) == (str,) else Form.BINARY_FILE,)
    return found


def _is_standard(thing: object) -> bool:
    module = str(getattr(thing, "__module__", "")).partition(".")[0].lstrip("_")
    return module in (
        "builtins",
        "collections",
        "io",
        "os",
        "pathlib",
        "typing",
        "typing_extensions",
    )
