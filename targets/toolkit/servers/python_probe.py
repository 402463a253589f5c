"""Tells a Python server what to instrument. `harness.workers.in_server` runs inside that server."""

from __future__ import annotations

import json
import os
import pathlib
import re
import shutil
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.toolkit.injection import ALL, KINDS
from fuzzfarm.targets.toolkit.servers.settings import ServerSettings, filled

REQUEST: Final = "FUZZ_SERVER_PROBE_REQUEST"
"""The variable in which a worker describes the probe that its servers are to get, as JSON."""
VARIABLE: Final = "FUZZ_SERVER_PROBE"
"""The variable in which a server receives that description, with the facts about its entry."""
_INTERPRETER: Final = re.compile(rb"(?:python|pypy)[\d.]*")
_SCRIPT_BYTES: Final = 512


def variables(settings: ServerSettings, others: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that load the probe into a user's server, in addition to `others`."""
    if not settings.project or REQUEST not in os.environ:
        return {}
    request = json.loads(os.environ[REQUEST])
    off = KINDS if ALL in settings.no_detect else settings.no_detect
    request |= {
        "project": settings.project,
        "modules": settings.instrument,
        "detectors": [kind for kind in KINDS if kind not in off],
    }
    folders = (request["site"], others.get("PYTHONPATH", os.environ.get("PYTHONPATH")))
    return {VARIABLE: json.dumps(request), "PYTHONPATH": os.pathsep.join(filter(None, folders))}


def is_python(settings: ServerSettings) -> bool:
    """Return whether a server's command names Python, a Python script, or a script that runs it."""
    if {"-I", "-E", "-S"}.intersection(settings.command[1:2]):  # Python then ignores the probe
        return False
    for word in (filled(it, {"project": settings.project}) for it in settings.command):
        if word.endswith(".py") or _INTERPRETER.fullmatch(os.fsencode(word.rpartition("/")[2])):
            return True
        program = shutil.which(pathlib.Path(settings.project, word) if "/" in word else word)
        if program and os.access(program, os.R_OK):
            with pathlib.Path(program).open("rb") as file:
                head = file.read(_SCRIPT_BYTES)
            if head.startswith(b"#!") and _INTERPRETER.search(head):
                return True
    return bool(settings.instrument)
