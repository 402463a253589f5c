"""Infers which part of a source line failed, if the traceback does not mark it with `^^^`.

Python before 3.11 and most loggers print only whole lines. The next frame, or the error message,
usually identifies the part. If several parts fit, the one that is evaluated first is chosen.
"""

from __future__ import annotations

import ast
import dataclasses
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.failures.failure import Frame
from fuzzfarm.harness.failures.statement import parsed, shape

_SIGNS: Final = tuple(
    (re.compile(error), steps)
    for error, steps in (
        (r"AttributeError: .*attribute '(\w+)'.*", r".\1"),
        (r"KeyError: (\S*).*", r"[\1] [_] pop() remove()"),
        (r".*pop (?:from|index).*", "pop() popleft()"),
        (r".*(?:assignment index out of range|support item assignment)", "[]="),
        (r".*slice indices must be .*", "[:]"),
        (r"IndexError: .*|.* not subscriptable|.* indices must be .*", "[] [:]"),
        (r".*unhashable type.*", "in [_] []= add() get() setdefault() set() hash()"),
        (r".* object is not iterable", "list() tuple() set() sorted() enumerate() zip() extend()"),
        (r".*expected string or bytes-like.*", "match() search() fullmatch() sub() findall()"),
        (r".*bytes? must be in range.*", "bytes() bytearray() append() []="),
        (r"OverflowError: .*(?:too big to convert|to unsigned)", "to_bytes()"),
        (r".*cannot be interpreted as an integer", "range() chr() bytes() bytearray() read()"),
        (r"OverflowError: .*index-sized integer", "read() recv() bytes() bytearray() *"),
        (r".*not (?:all arguments converted|enough arguments for format).*", "%"),
        (r"UnboundLocalError: .*variable '(\w+)'.*", r"\1"),
        (r"ZeroDivisionError: .*", "/ // % divmod()"),
        (r".*unsupported operand type\(s\) for ([^\s:=]+).*", r"\1"),
        (r".*can only concatenate .*|.*can't concat .*", "+"),
        (r".*can't multiply sequence .*", "*"),
        (r".*negative shift count", "<< >>"),
        (r".*' not supported between instances .*", "< sorted() sort() min() max()"),
        (r".*argument of type .* iterable|.*'in <string>' requires .*", "in"),
        (r".* values to unpack.*|.*cannot unpack .*", "a,b="),
        (r".*could not convert string to float.*", "float()"),
        (r".*cannot convert float .* to integer|.* integer string conversion.*", "int() round()"),
        (r".*substring not found|.*subsection not found|.* is not in list", "index() rindex()"),
        (r".*sequence item \d+: .*", "join()"),
        (r"UnicodeDecodeError: .*", "decode() str()"),
        (r"UnicodeEncodeError: .*", "encode() bytes()"),
        (r"StopIteration: .*", "next()"),
        (r"struct\.error: .*", "unpack() unpack_from() pack()"),
        (r".*?\b(\w+)\(x?\).*", r"\1()"),
    )
)
"""Patterns of error lines, each with the operations that raise that error, the likeliest first."""
_HIDDEN: Final = {"__getitem__": "[]", "__setitem__": "[]=", "__init__": "A()", "__new__": "A()"}
"""The operation that calls each of these special methods implicitly."""
_OPERATORS: Final[dict[type[ast.AST], str]] = {
    **{ast.Add: "+", ast.Sub: "-", ast.Mult: "*", ast.Div: "/", ast.FloorDiv: "//", ast.Mod: "%"},
    **{ast.Pow: "**", ast.LShift: "<<", ast.RShift: ">>", ast.BitAnd: "&", ast.BitOr: "|"},
    **dict.fromkeys((ast.Lt, ast.LtE, ast.Gt, ast.GtE), "<"),
    **{ast.BitXor: "^", ast.In: "in", ast.NotIn: "in"},
}


def narrowed(frames: Sequence[Frame], error: str) -> tuple[Frame, ...]:
    """Return the frames, each with the failing part of its line as its statement.

    If any frame has carets, the frames are returned unchanged. `error` is the traceback's last
    line.
    """
    if not frames or any(frame.statement != frame.source for frame in frames):
        return tuple(frames)
    names = [frame.function for frame in frames[1:]]
    wanted = [*([f"{name}()", _HIDDEN.get(name, f".{name}")] for name in names), _causes(error)]
    return tuple(
        dataclasses.replace(frame, statement=_part(frame.source, steps))
        for frame, steps in zip(frames, wanted, strict=True)
    )


def _causes(error: str) -> list[str]:
    for pattern, steps in _SIGNS:
        if found := pattern.fullmatch(error[:200]):
            return found.expand(steps).split()
    return []


def _part(source: str, steps: Sequence[str]) -> str:
    """Return the first part of a line that is one of these operations, or else the whole line."""
    return next(iter(_fitting(source, steps)), source)


def _fitting(source: str, steps: Sequence[str]) -> list[str]:
    """Return the parts of a line that match the first of these operations that occurs in it."""
    tree = parsed(source)
    if isinstance(tree, ast.Raise):
        # A lookup in the arguments of `raise` may fail before the intended error is raised.
        is_other = "[_]" in steps and isinstance(tree.exc, ast.Call) and "KeyError" not in source
        tree = tree if is_other else None
    nodes = [] if tree is None else list(_in_order(tree))
    each = ([ast.unparse(node) for node in nodes if step in _steps(node)] for step in steps)
    return next(filter(None, each), [])


def is_guess(source: str, error: str) -> bool:
    """Return whether several different parts of the line could have raised the error."""
    found = _fitting(source, _causes(error)) or _fitting(source, ["()"])
    return len({shape(part).text for part in found}) > 1


def _in_order(node: ast.AST) -> Iterator[ast.AST]:
    """Yield nodes roughly in evaluation order: operands first, and a value before its target."""
    children = list(ast.iter_child_nodes(node))
    for child in reversed(children) if isinstance(node, ast.Assign) else children:
        yield from _in_order(child)
    yield node


def _steps(node: ast.AST) -> tuple[str, ...]:
    """Return the names of the operation that a node performs, in the notation of `_SIGNS`."""
    match node:
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name)):
            return f"{name}()", "()", "A()" if name[0].isupper() else "()"
        case ast.Attribute(attr=name):
            return (f".{name}",)
        case ast.Name(id=name, ctx=ast.Load()):
            return (name,)
        case ast.Subscript(slice=ast.Slice()):  # a slice is never out of range
            return ("[:]",)
        case ast.Subscript(slice=key, ctx=use):
            shown_key = repr(key.value) if isinstance(key, ast.Constant) else "_"
            return "[]", f"[{shown_key}]", "[]=" if isinstance(use, ast.Store) else "[]"
        case ast.BinOp(op=sign) | ast.Compare(ops=[sign, *_]):
            return (_OPERATORS.get(type(sign), ""),)
        case ast.Tuple(ctx=ast.Store()):
            return ("a,b=",)
    return ()
