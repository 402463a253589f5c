"""Assigns each cell of the journey to a tier. `.ci/run --all` has every row and every column."""

import pytest

from fuzzfarm.reports.tests.journey.rows import WHOLE_ROWS

BASIC_COLUMNS = {"bare_run", "replay"}
OTHER_CELLS = {("gate", "go"), ("doctor", "portable-package")}


def pytest_itemcollected(item):
    if item.path.name != "test_journey.py":
        return
    column, row = item.originalname.removeprefix("test_"), item.callspec.id
    if row in WHOLE_ROWS or column in BASIC_COLUMNS or (column, row) in OTHER_CELLS:
        item.add_marker(pytest.mark.integration)
    else:
        item.add_marker(pytest.mark.nightly)
