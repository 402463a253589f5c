"""Assigns each cell of the journey to a tier. `.ci/run --all` has every row and every column."""

import pytest

WHOLE_ROWS = {"function", "libfuzzer", "subject"}
BASIC_COLUMNS = {"bare_run", "replay"}
OTHER_CELLS = {("gate", "go"), ("doctor", "portable-package")}
SLOW_CELLS = {
    "function": "local_data bisect",
    "libfuzzer": "gate_with_an_old_bug",
    "subject": "listed_commands gate gate_with_an_old_bug local_data diff bisect verify",
}


def is_in_ci(column, row):
    if row in WHOLE_ROWS:
        return column not in SLOW_CELLS[row].split()
    return column in BASIC_COLUMNS or (column, row) in OTHER_CELLS


def pytest_itemcollected(item):
    if item.path.name == "test_journey.py":
        column, row = item.originalname.removeprefix("test_"), item.callspec.id
        item.add_marker(pytest.mark.integration if is_in_ci(column, row) else pytest.mark.nightly)
