"""A pytest plugin with which a seed fixes the examples of every property test.

Hypothesis also draws constants from all local modules that happen to be imported, so one more
import, or another order of the tests, would change the examples. `--explore` keeps that variety,
for nightly runs. The plugin is named in pyproject.toml.
"""

from __future__ import annotations

import os

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--explore",
        action="store_true",
        help="Let Hypothesis draw constants from the imported modules, so that examples vary.",
    )


def pytest_configure(config: pytest.Config) -> None:
    """Configure Hypothesis before any test module is imported and creates its settings."""
    settings.register_profile(
        "busy",
        # Where CI is set, Hypothesis starts with a profile that rejects `--hypothesis-seed`.
        parent=settings.get_profile("default"),
        deadline=None,
        print_blob=True,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile("busy")
    if not config.getoption("explore"):
        providers._get_local_constants = lambda: providers._local_constants
        # The order of sets is then the same in the workers of pytest-xdist and in commands.
        os.environ.setdefault("PYTHONHASHSEED", "0")
