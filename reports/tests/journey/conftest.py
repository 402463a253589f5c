"""Assigns each cell of the journey to a tier. `.ci/run --all` has every row and every column."""

import pytest

from fuzzfarm.reports.tests.journey.local_data import ISOLATED_ROWS
from fuzzfarm.reports.tests.journey.rows import ROWS

WHOLE_ROWS = {"function", "libfuzzer", "portable-package"}
BASIC_COLUMNS = {"list", "bare_run", "replay", "show"}
ENGINE_COLUMNS = {"minimize", "keep", "export_pytest", "coverage", "corpus", "gate", "verify"}
"""The commands that run different code for each kind of target."""
VARIANT_ROWS = {"class", "application"}
"""The rows that have the engine of `package` and of `api`, and are only selected in another way."""
SLOW_CELLS = {("gate", "wire"), ("gate_with_an_old_bug", "portable-package")} | {
    (column, "portable-package")
    for column in ("listed_commands", "bisect", "export", "file", "reports")
}


def is_in_ci(column, row):
    if (column, row) in SLOW_CELLS:
        return False
    if row in WHOLE_ROWS or column in BASIC_COLUMNS or (column, row) == ("file", "subject"):
        return True
    if column == "local_data":
        return row in ISOLATED_ROWS
    if row in VARIANT_ROWS:
        return column == "gate"
    return column in ENGINE_COLUMNS and not ROWS[row].is_portable


def pytest_itemcollected(item):
    if item.path.name != "test_journey.py":
        return
    column, row = item.originalname.removeprefix("test_"), item.callspec.id
    if not is_in_ci(column, row):
        item.add_marker(pytest.mark.nightly)
    else:
        item.add_marker(pytest.mark.integration)
