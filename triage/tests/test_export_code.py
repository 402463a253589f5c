"""Bytes and names are written as Python source that has the intended meaning."""

import ast
import base64
import zlib

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from fuzzfarm.triage.export.literals import imports_for, in_docstring, of_bytes

PARTS = st.lists(
    st.builds(
        lambda unit, times: unit * times, st.binary(max_size=20), st.sampled_from([1, 2, 60, 700])
    ),
    max_size=6,
)


@pytest.mark.integration
@given(PARTS.map(b"".join))
@example(b"\\" * 100 + b'"' * 100 + b"'")
@example(bytes(range(256)) * 3)
@example(b"x\n" * 3 + b"\\x41\n" * 30)
def test_bytes_come_back(data: bytes) -> None:
    """Any bytes survive, within the line limit. Only long data is compressed."""
    source = of_bytes(data)
    assert eval(source, {"base64": base64, "zlib": zlib}) == data
    assert all(len(line) <= 100 for line in f"DATA = {source}".splitlines())
    assert ("zlib" in imports_for(source, ())) <= (len(data) > 400)


def test_repetition_is_readable() -> None:
    assert of_bytes(b"[" * 5000 + b"]" * 5000) == 'b"[" * 5000 + b"]" * 5000'
    assert of_bytes(b"a[1," * 3000 + b"\x00") == 'b"a[1," * 3000 + b"\\x00"'
    assert of_bytes(b"") == 'b""'


@given(st.text(), st.sampled_from(["", '"', "\\", '"""']))
def test_a_docstring_holds_any_text(text: str, end: str) -> None:
    """The docstring is terminated correctly, and contains only printable characters."""
    inside = in_docstring(text + end)
    (statement,) = ast.parse(f'"""{inside}"""').body
    assert isinstance(statement, ast.Expr)
    assert isinstance(statement.value, ast.Constant)
    assert inside.isprintable()
