"""Reduces a failing statement to its shape, which survives harmless edits of the source.

`"self._rows[at + 1]"` becomes `"._rows[_]"`. A shape has no positions, layout, quoting style, local
names or values, and only as much inner detail as is needed to distinguish the statement. The
functions have no side effects and use only the standard library.
"""

from __future__ import annotations

import ast
import builtins
import dataclasses
import functools
import re
import warnings
from collections.abc import Iterable, Iterator

MAX_STATEMENT = 240
"""The maximum number of characters of a statement that are kept."""
MAX_SHAPE = 120
"""The maximum number of characters of a shape."""

_TOKEN = re.compile(
    r"""[rRbBuUfFtT]{0,2}(?:'''|\"\"\"|'(?:[^'\\\n]|\\.)*'|"(?:[^"\\\n]|\\.)*")"""
    r"|(?P<comment>\#.*)|(?P<open>[(\[{])|(?P<close>[)\]}])|[^'\"#()\[\]{}]+|."
)
_PLACEHOLDER = re.compile(r"%[^%\s]*[a-zA-Z]|\{[^{}]*\}")
_CLOSING = {"(": ")", "[": "]", "{": "}"}
_BUILTINS = frozenset(dir(builtins))
_METHODS = frozenset(
    name
    for known in (str, bytes, list, dict, set, int, float, re.Pattern, re.Match)
    for name in dir(known)
) | {"read", "write", "close", "name", "value", "type"}
"""Attribute names that are too common to identify a location."""
_SYMBOLS: dict[type[ast.AST], str] = {
    **{ast.Add: "+", ast.Sub: "-", ast.Mult: "*", ast.Div: "/", ast.FloorDiv: "//"},
    **{ast.Mod: "%", ast.Pow: "**", ast.LShift: "<<", ast.RShift: ">>", ast.MatMult: "@"},
    **{ast.BitOr: "|", ast.BitXor: "^", ast.BitAnd: "&", ast.UAdd: "+", ast.USub: "-"},
    **{ast.Invert: "~", ast.Not: "not ", ast.And: "and", ast.Or: "or", ast.Eq: "=="},
    **{ast.NotEq: "!=", ast.Lt: "<", ast.LtE: "<=", ast.Gt: ">", ast.GtE: ">=", ast.Is: "is"},
    **{ast.IsNot: "is not", ast.In: "in", ast.NotIn: "not in"},
}


@dataclasses.dataclass(frozen=True, slots=True)
class Shape:
    """The shape of a statement.

    `names` counts its program-specific names, and `steps` its operations.
    """

    text: str = ""
    names: int = 0
    steps: int = 0

    @property
    def is_telling(self) -> bool:
        """Whether the shape is distinctive enough to identify a location by itself."""
        return self.names > 0 or self.steps > 1


def failing(line: str, begin: int | None = None, end: int | None = None) -> str:
    """Return the failing part of a source line.

    Columns count characters, and None means the whole line.
    """
    part = line if begin is None else line[begin:end]
    if begin and re.search(r"\.\s*$", line[:begin]):
        part = f"_.{part}"  # an attribute of an expression on the lines above
    return part.strip()[:MAX_STATEMENT]


def raises(statement: str) -> bool:
    """Return whether the statement is a `raise` statement."""
    return re.match(r"raise\b", statement) is not None


def is_assertion(statement: str, source: str) -> bool:
    """Return whether the line raises AssertionError or asserts only plain names, as an assertion
    helper does.

    >>> is_assertion("a == b", "assert a == b"), is_assertion("n < 10", "assert n < 10")
    (True, False)
    """
    if re.match(r"raise AssertionError\b", statement) or asserts_truth(source):
        return True
    match parsed(source.strip()[:MAX_STATEMENT]) if source.lstrip().startswith("assert") else None:
        case ast.Assert(test=ast.Compare(left=ast.Name(), comparators=[ast.Name()])):
            return True
    return False


def asserts_truth(source: str) -> bool:
    """Return whether the line asserts a single name or its negation.

    >>> asserts_truth("assert ok, why"), asserts_truth("assert a == b")
    (True, False)
    """
    match parsed(source.strip()[:MAX_STATEMENT]) if source.lstrip().startswith("assert") else None:
        case ast.Assert(test=ast.Name() | ast.UnaryOp(operand=ast.Name())):
            return True
    return False


def states(statement: str) -> bool:
    """Return whether the statement is a call whose first argument is a condition, as for an
    assertion helper.

    >>> states("ensure(n != 7)"), states("parse(text)"), states("check(isinstance(n, int), n)")
    (True, False, True)
    """
    tree = parsed(statement.strip()[:MAX_STATEMENT])
    match _failing_part(tree) if tree is not None else None:
        case ast.Call(args=[first, *_]) | ast.Call(keywords=[ast.keyword(value=first)]):
            return _is_condition(first)
    return False


def _is_condition(node: ast.AST) -> bool:
    match node:
        case ast.Compare() | ast.BoolOp() | ast.UnaryOp(op=ast.Not()):
            return True
        case ast.Lambda(body=body):
            return _is_condition(body)
        case ast.Call(func=ast.Name(id=name)):
            return name in ("isinstance", "issubclass", "callable", "hasattr", "all", "any", "bool")
    return False


def forwards(statement: str) -> bool:
    """Return whether the statement is a call that only passes on plain names as positional
    arguments.

    >>> forwards("ensure(ok)"), forwards("ensure(rows[0])")
    (True, False)
    """
    tree = parsed(statement.strip()[:MAX_STATEMENT])
    match _failing_part(tree) if tree is not None else None:
        case ast.Call(args=[_, *_] as args):
            return all(isinstance(arg, ast.Name) for arg in args)
    return False


def hands_over(source: str) -> bool:
    """Return whether the line is a call with several arguments whose result is ignored.

    >>> hands_over("same(total(rows), 7)"), hands_over("at = find(rows, 7)")
    (True, False)
    """
    match parsed(source.strip()[:MAX_STATEMENT]):
        case ast.Expr(value=ast.Call() as call):
            return len(call.args) + len(call.keywords) > 1
    return False


def literal(statement: str) -> str:
    """Return the first string literal in the statement up to its first format placeholder, or "" if
    there is none.
    """
    for text in _strings(statement.strip()[:MAX_STATEMENT]):
        if start := constant_parts(text)[0].strip():
            return start
    return ""


def literals(statement: str) -> list[str]:
    """Return the parts of a statement's string literals that lie between format placeholders."""
    return [part.strip() for text in _strings(statement.strip()) for part in constant_parts(text)]


def constant_parts(text: str) -> list[str]:
    """Split a format string at its placeholders."""
    return _PLACEHOLDER.split(text)


def _strings(statement: str) -> Iterator[str]:
    tree = parsed(statement)
    for node in ast.walk(tree) if tree is not None else ():
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value


def shape(statement: str) -> Shape:
    """Return the shape of a statement, with empty text if the statement cannot be parsed.

    The statement may be only the first of several lines.

    >>> shape("x = self.rows[at]").text, shape("if name in found(").text, shape("a, b = c").text
    ('.rows[_]', '_ in found()', '_')
    """
    tree = parsed(statement.strip()[:MAX_STATEMENT])
    if tree is None:
        return Shape()
    part = _failing_part(tree)
    for writer in (_Writer(), _Writer(detailed=True)):
        text = writer.method(part) if isinstance(part, ast.Attribute) else writer.visit(part)
        if writer.names:
            break
    return Shape(text[:MAX_SHAPE], writer.names, writer.steps)


@functools.lru_cache(maxsize=256)  # every fingerprint version parses the same statements
def parsed(text: str) -> ast.AST | None:
    """Parse a possibly incomplete statement, or return None.

    The result is cached and must not be modified.
    """
    text, rest = _open_end(text[2:] if text.startswith("elif") else text)
    for ending in (rest, f"{rest} pass", f"{rest}: pass", f" _{rest}", f" _{rest}: pass"):
        try:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")  # about invalid escapes in the subject's strings
                body = ast.parse(text + ending).body
        except (SyntaxError, ValueError, RecursionError, MemoryError):
            continue
        if body:
            return body[0]
    return None


def _open_end(text: str) -> tuple[str, str]:
    """Return the text without its trailing comment, and the closing brackets that it lacks."""
    kept, missing = list[str](), list[str]()
    for token in _TOKEN.finditer(text):
        if token["comment"]:
            break
        if token["open"]:
            missing.append(_CLOSING[token["open"]])
        elif token["close"] and missing:
            missing.pop()
        kept.append(token[0])
    text = "".join(kept).rstrip().removesuffix("\\").rstrip()
    return text if missing else text.rstrip(","), "".join(reversed(missing))


def _failing_part(node: ast.AST) -> ast.AST:
    """Return the part of a statement that can fail: the expression, if the statement only uses its
    value.
    """
    match node:
        case ast.Assign(value=part) | ast.AnnAssign(value=ast.expr() as part):
            return _failing_part(part)
        case ast.Expr(value=part) | ast.Await(value=part) | ast.NamedExpr(value=part):
            return _failing_part(part)
        case ast.Return(value=ast.expr() as part) | ast.Yield(value=ast.expr() as part):
            return _failing_part(part)
        case ast.YieldFrom(value=part) | ast.Lambda(body=part):
            return _failing_part(part)
        case ast.UnaryOp(op=ast.Not(), operand=part):
            return _failing_part(part)
        case ast.If(test=part) | ast.While(test=part) | ast.Assert(test=part):
            return _failing_part(part)
        case ast.For(iter=part) | ast.AsyncFor(iter=part):
            return _failing_part(part)
        case ast.With(items=[item, *_]) | ast.AsyncWith(items=[item, *_]):
            return _failing_part(item.context_expr)
        case ast.FunctionDef(body=[first, *_]) | ast.AsyncFunctionDef(body=[first, *_]):
            return _failing_part(first)
    return node


def surroundings(source: str) -> Shape:
    """Return a detailed shape of the whole line, for a statement that is too generic by itself.

    >>> surroundings("self.total = int(text)").text, surroundings("total = int(text)").text
    ('.total = int(_)', 'int(_)')
    """
    tree = parsed(source.strip()[:MAX_STATEMENT])
    if tree is None:
        return Shape()
    writer = _Writer(detailed=True)
    text = writer.visit(_failing_part(tree))
    if isinstance(tree, ast.Assign) and isinstance(tree.targets[0], ast.Attribute | ast.Subscript):
        text = f"{writer.visit(tree.targets[0])} = {text}"
    return Shape(text[:MAX_SHAPE], writer.names, writer.steps)


def first_choice(statement: str) -> str:
    """Return the first operand if the failing part is an `or` expression, and otherwise the
    statement.
    """
    tree = parsed(statement.strip()[:MAX_STATEMENT])
    match tree and _failing_part(tree):
        case ast.BoolOp(op=ast.Or(), values=[first, *_]):
            return first_choice(ast.unparse(first))
    return statement


def operand(source: str, statement: str) -> str:
    """Return the smallest operand of `and` or `or` in the line that contains the statement, or else
    the line.
    """
    line, part = (parsed(text.strip()[:MAX_STATEMENT]) for text in (source, statement))
    if line is None or part is None:
        return source
    wanted = ast.unparse(_failing_part(part))
    operands = (it for node in ast.walk(line) if isinstance(node, ast.BoolOp) for it in node.values)
    return min((it for it in map(ast.unparse, operands) if wanted in it), key=len, default=source)


class _Writer(ast.NodeVisitor):
    """A visitor that writes the text of one shape, and counts its names and operations."""

    def __init__(self, *, detailed: bool = False) -> None:
        self._detailed = detailed
        self.names = 0
        self.steps = 0

    def generic_visit(self, node: ast.AST) -> str:
        self.steps += 1
        return type(node).__name__.lower()

    def visit_Name(self, node: ast.Name) -> str:
        if node.id in _BUILTINS:
            return node.id
        return "_" if node.id.islower() else self._named(node.id)  # most are local

    def visit_Constant(self, node: ast.Constant) -> str:
        match node.value:
            case str() | bytes():
                return "''"
            case bool() | None:
                return repr(node.value)
        return "0"

    def visit_JoinedStr(self, _: ast.JoinedStr) -> str:
        return "''"

    def visit_Dict(self, _: ast.Dict) -> str:
        return "''"

    def visit_Set(self, _: ast.Set) -> str:
        return "''"  # this may be a field of a format string

    def visit_Attribute(self, node: ast.Attribute) -> str:
        # Local names are not distinctive, and `self` is renamed when a method becomes a function.
        of = "" if isinstance(node.value, ast.Name) else self.visit(node.value)
        return f"{of}.{self._named(node.attr)}"

    def method(self, node: ast.Attribute) -> str:
        """Return the shape of an attribute that is called, or whose lookup failed."""
        of = "" if isinstance(node.value, ast.Name) else self.visit(node.value)
        return f"{of}.{self._named(node.attr, generic=_METHODS)}"

    def visit_Call(self, node: ast.Call) -> str:
        self.steps += 1
        match node.func:
            case ast.Name(id=called):
                name = self._named(called)
            case ast.Attribute() as called:
                name = self.method(called)
            case called:
                name = self.visit(called)
        if self._detailed:
            return f"{name}({self._all([*node.args, *(word.value for word in node.keywords)])})"
        return f"{name}()"  # the arguments are often on the following lines

    def visit_Subscript(self, node: ast.Subscript) -> str:
        self.steps += 1
        match node.slice:
            case ast.Constant(value=str() as key):
                self.names += 1
                return f"{self.visit(node.value)}[{key[:40]!r}]"
        at = self.visit(node.slice) if self._detailed else "_"
        return f"{self.visit(node.value)}[{at}]"

    def visit_Slice(self, node: ast.Slice) -> str:
        bounds = (node.lower, node.upper, node.step)
        return ":".join("" if bound is None else self.visit(bound) for bound in bounds)

    def visit_BinOp(self, node: ast.BinOp) -> str:
        return self._joined(node.op, (node.left, node.right))

    def visit_BoolOp(self, node: ast.BoolOp) -> str:
        return self._joined(node.op, node.values)

    def visit_UnaryOp(self, node: ast.UnaryOp) -> str:
        return f"{_SYMBOLS[type(node.op)]}{self.visit(node.operand)}"

    def visit_Compare(self, node: ast.Compare) -> str:
        return self._joined(node.ops[0], (node.left, *node.comparators))

    def visit_AugAssign(self, node: ast.AugAssign) -> str:
        return self._joined(node.op, (node.target, node.value))

    def visit_Tuple(self, node: ast.Tuple | ast.List) -> str:
        return f"[{self._all(node.elts)}]"

    visit_List = visit_Tuple

    def visit_Delete(self, node: ast.Delete) -> str:
        return f"del {self._all(node.targets)}"

    def visit_IfExp(self, node: ast.IfExp) -> str:
        return f"{self.visit(node.body)} if {self.visit(node.test)} else {self.visit(node.orelse)}"

    def visit_Await(self, node: ast.Await | ast.Starred | ast.NamedExpr) -> str:
        return str(self.visit(node.value))

    visit_Starred = visit_NamedExpr = visit_Await

    def visit_GeneratorExp(self, node: ast.GeneratorExp | ast.ListComp | ast.SetComp) -> str:
        self.steps += 1
        return f"{self.visit(node.elt)} for {self._all([part.iter for part in node.generators])}"

    visit_ListComp = visit_SetComp = visit_GeneratorExp

    def _named(self, name: str, *, generic: frozenset[str] = _BUILTINS) -> str:
        self.names += name not in generic
        return name

    def _all(self, nodes: Iterable[ast.AST]) -> str:
        return ", ".join([self.visit(node) for node in nodes])

    def _joined(self, op: ast.AST, operands: Iterable[ast.AST]) -> str:
        self.steps += 1
        return f" {_SYMBOLS[type(op)]} ".join([self._operand(operand) for operand in operands])

    def _operand(self, node: ast.AST) -> str:
        """Write only simple operands, because subexpressions are often extracted into functions."""
        simple = isinstance(node, ast.Attribute | ast.Name | ast.Constant)
        return str(self.visit(node)) if simple or self._detailed else "_"
