"""The adapter of the reference server."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from fuzzfarm.targets.kv.subjects.adapters import judge
from fuzzfarm.targets.kv.subjects.reference_in_process import Embedded
from fuzzfarm.targets.kv.subjects.servers import Pair, Private, answers
from fuzzfarm.targets.support.processes.python_children import module_command, python_variables
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.servers.launcher import Launched
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings


def reference() -> Pair:
    """Return the reference server, which runs in this process or as a program when TCP is
    needed."""
    program = configured({"compression": "gzip", "compress_from_bytes": 32})
    return Pair(Embedded(), judge(), program, configured)


def configured(settings: Mapping[str, Any]) -> Private:
    """Return the reference server as a separate process, with these settings and any injected
    bug."""

    def make() -> Launched:
        program = module_command(
            "fuzzfarm.targets.kv.reference.program", json.dumps(dict(settings))
        )
        command = (*program, "--port", "{port}", "--fault", faults.name())
        entry = ServerSettings(
            "reference", "kv", command=command, environment=python_variables(), late_seconds=0
        )
        return Launched(entry, answers)

    return Private("the server", make, settings=())
