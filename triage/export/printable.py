"""Makes exported Python code safe to print without changing what it does."""

from __future__ import annotations

import ast
import io
import itertools
import re
import tokenize

from fuzzfarm.targets.support.escaping import for_terminal


def python(source: str) -> str:
    r"""Return the source without control characters and workflow commands.

    An escape means the same inside an ordinary string, and nothing inside a comment. Raw strings
    and slices at the start of a line are rewritten first.

    >>> print(python('x = r"\\d##["'))
    x = '\\d##\x5b'
    """
    if for_terminal(source) == source:
        return source
    lines = io.StringIO(source).readlines()
    starts = [0, *itertools.accumulate(map(len, lines))]
    for token in reversed(list(tokenize.generate_tokens(iter(lines).__next__))):
        if (text := _rewritten(token)) is not None:
            begin, end = (starts[row - 1] + column for row, column in (token.start, token.end))
            source = source[:begin] + text + source[end:]
    return for_terminal(source).replace("\n\\x0c\n", "\n\n")  # a page break between definitions


def _rewritten(token: tokenize.TokenInfo) -> str | None:
    """Return other source for a token in which an escape would not work, or else None."""
    text = token.string
    if token.type == tokenize.OP and text == ":":
        is_first = not token.line[: token.start[1]].strip()
        return ": " if is_first and token.line.lstrip().startswith("::") else None
    is_raw = token.type == tokenize.STRING and re.match(r"(?i)(r|br|rb)['\"]", text)
    return repr(ast.literal_eval(text)) if is_raw and for_terminal(text) != text else None
