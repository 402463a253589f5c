"""The exported test that is attached to an issue."""

from __future__ import annotations

import traceback

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.export import standalone


def attached_test(crash: Crash, registry: Registry, home: Home) -> tuple[str, str]:
    """Return the source of the crash's test, or else "" and the reason why it has none."""
    try:
        return standalone.pytest_file(crash, registry, home), ""
    except FarmError as error:
        return "", str(error)
    except Exception:  # otherwise one stored crash would stop all filing, night after night
        traceback.print_exc()
        return "", "fuzzfarm had an internal error while writing it"
