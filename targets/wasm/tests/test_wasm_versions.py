"""An encoding that only a later version allows is not demanded of a loader of version 1."""

import pytest
import wasmtime

from fuzzfarm.targets.wasm.checks.load import verdict
from fuzzfarm.targets.wasm.inputs.module import HEADER

DECLARATIONS = b"\1\4\1\x60\0\0" + b"\3\2\1\0" + b"\4\4\1\x70\0\1"
"""One function without parameters or results, and one table."""


def module_with(code):
    body = b"\0" + code + b"\x0b"
    return HEADER + DECLARATIONS + bytes([10, len(body) + 2, 1, len(body)]) + body


@pytest.mark.parametrize(
    ("code", "proposals"),
    [
        pytest.param(b"\x41\0\x11\0\0", set(), id="plain table index"),
        pytest.param(b"\x41\0\x11\x80\0\0", set(), id="padded type index"),
        pytest.param(b"\x41\0\x11\0\x80\0", {"reference-types"}, id="padded table index"),
        pytest.param(b"\2\x7b\0\x0b\x1a", {"simd"}, id="block of a vector"),
        pytest.param(b"\2\x6f\0\x0b\x1a", {"reference-types"}, id="block of a reference"),
        pytest.param(
            b"\2\x7c\2\x7d\0\x41\1\x0e\2\0\1\1\x0b\x1a\0\x0b\x1a",
            {"reference-types"},
            id="labels of two types in unreachable code",
        ),
    ],
)
def test_a_valid_module_needs_the_proposals_of_its_encodings(code, proposals):
    data = module_with(code)
    wasmtime.Module.validate(wasmtime.Engine(), data)
    assert verdict(data).features == proposals


def test_labels_of_two_types_are_invalid_in_reachable_code():
    code = b"\2\x7c\2\x7d\x43\0\0\0\0\x41\1\x0e\2\0\1\1\x0b\x1a\0\x0b\x1a"
    assert verdict(module_with(code)) == "type mismatch: br_table"
