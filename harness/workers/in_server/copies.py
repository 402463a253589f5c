"""Redirects the writes of a Python server to private copies; see `sandbox/server_site`."""

from __future__ import annotations

import json
import os
import pathlib

from fuzzfarm.harness.sandbox import policy
from fuzzfarm.harness.sandbox.copies import Copies
from fuzzfarm.harness.sandbox.redirection import Redirection


def start() -> None:
    """Redirect this process's writes, as the worker that has started it describes."""
    text, folder = json.loads(os.environ[policy.SERVER_VARIABLE])
    given = policy.from_json(text)

    def is_chosen(path: str) -> bool:
        from fuzzfarm.harness.workers import confinement
        from fuzzfarm.harness.workers.protocol import last_input  # few servers write to the project

        data = last_input.read(pathlib.Path(folder)) if folder else None
        return confinement.is_chosen(path, data, given)

    rules = policy.Rules([*given.write, given.root], given.protect)
    copies = Copies(given, rules, os.environ["FUZZ_SERVER_COPIES"], str)
    copies.is_loading, copies.is_chosen = False, is_chosen
    Redirection(copies)
