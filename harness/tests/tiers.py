"""A pytest plugin that completes the selection of tiers. It is named in pyproject.toml."""

import pytest

FAST = "not integration and not nightly"


def pytest_configure(config: pytest.Config) -> None:
    selection = config.option.markexpr
    names_a_file = any(name.partition("::")[0].endswith(".py") for name in config.args)
    if selection == FAST and names_a_file:  # many files have no fast test
        config.option.markexpr = "not nightly"
    elif selection == "integration":  # a nightly case of an integration test has both markers
        config.option.markexpr = "integration and not nightly"
