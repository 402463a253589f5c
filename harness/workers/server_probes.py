"""Asks for the probe of `in_server` in the Python servers that this process starts."""

from __future__ import annotations

import importlib.util
import json
import os
import pathlib
import sys

from fuzzfarm.harness.sandbox import policy
from fuzzfarm.harness.workers.protocol.spec import Spec

_REQUEST = "FUZZ_SERVER_PROBE_REQUEST"
"""The variable that `toolkit.servers.python_probe` reads. Most workers never import that module."""


def has_server(spec: Spec) -> bool:
    """Return whether the job's subject is a server from the project's settings."""
    return spec.subject.startswith("server://")


def request(spec: Spec, folder: pathlib.Path, *, is_guided: bool = False, lines: str = "") -> None:
    """Ask for the injection detectors, which read the current input from `folder`.

    With `is_guided`, the server also counts its branches. It logs its arcs in the file `lines`.
    """
    if not has_server(spec):
        return
    found = importlib.util.find_spec("atheris") if is_guided else None
    record = {
        "site": str(pathlib.Path(policy.__file__).with_name("server_site")),
        "folder": str(folder),
        "is_guided": is_guided,
        "lines": lines,
        "python": sys.implementation.cache_tag,
        "packages": {"atheris": str(pathlib.Path(found.origin or "").parent.parent)}
        if found
        else {},
    }
    os.environ[_REQUEST] = json.dumps(record)
