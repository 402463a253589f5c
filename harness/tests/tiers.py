"""A pytest plugin that completes the selection of tiers. It is named in pyproject.toml."""

import collections

import pytest

FAST = "not integration and not nightly"


def pytest_configure(config: pytest.Config) -> None:
    selection = config.option.markexpr
    names_a_file = any(name.partition("::")[0].endswith(".py") for name in config.args)
    if selection == FAST and names_a_file:  # many files have no fast test
        config.option.markexpr = "not nightly"
    elif selection == "integration":  # a nightly case of an integration test has both markers
        config.option.markexpr = "integration and not nightly"
    elif selection == "core":
        config.option.markexpr = "core and integration and not nightly"


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Add the cases that `core_cases` and `nightly_cases` name to those tiers."""
    for tier in ("core", "nightly"):
        _mark_cases(config, items, tier)


def _mark_cases(config: pytest.Config, items: list[pytest.Item], tier: str) -> None:
    named, found = {}, collections.defaultdict(set)
    for item in items:
        if marker := item.get_closest_marker(f"{tier}_cases"):
            test = item.nodeid.partition("[")[0]
            named[test] = set(marker.args)
            found[test].add(item.callspec.id)
            if item.callspec.id in marker.args:
                item.add_marker(tier)
    if any("[" in name for name in config.args):  # the other cases have not been collected
        return
    for test, cases in named.items():
        if unknown := cases - found[test]:
            raise pytest.UsageError(f"{test} has no case {min(unknown)}: correct `{tier}_cases`")
