"""A pytest plugin that puts each test into one tier. It is named in pyproject.toml.

A `nightly` case of an `integration` function or file has both markers, and is only nightly.
"""

import pytest


def pytest_configure(config: pytest.Config) -> None:
    if config.option.markexpr == "integration":
        config.option.markexpr = "integration and not nightly"
