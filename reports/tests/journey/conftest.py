"""Leaves the slowest cells of the quick rows to the nightly tests."""

import pytest

SLOW_CELLS = (
    *("test_bisect[function]", "test_minimize[libfuzzer]", "test_gate[libfuzzer]"),
    "test_bisect[portable-package]",
)


def pytest_itemcollected(item):
    if item.name in SLOW_CELLS:
        item.add_marker(pytest.mark.nightly)
