"""The parts of an exported test that concern a server from the project's settings."""

from __future__ import annotations

import dataclasses
import re
from typing import Final

from fuzzfarm.targets.toolkit.servers.settings import POSTGRESQL, ServerSettings

SETTLE: Final = "fuzzfarm.targets.toolkit.servers.launcher:settle"
"""The function that waits for a server's delayed failure."""
_FARM: Final = "fuzzfarm, installed as for the run that found this crash"
_PATH: Final = re.compile(r"\{project\}/[^\s\"';]+")


def record(entry: ServerSettings) -> str:
    """Return an expression for the adapter's argument. The project is the working directory."""
    defaults = dataclasses.asdict(ServerSettings("", project=entry.project))
    own = {key: it for key, it in dataclasses.asdict(entry).items() if it != defaults[key]}
    lines = "".join(f"        {key!r}: {value!r},\n" for key, value in own.items())
    return f"{{\n    'server': {{\n{lines}        'project': os.getcwd(),\n    }}\n}}"


def needs(entry: ServerSettings) -> str:
    """Return the sentences that name the programs, files and variables that the test needs."""
    programs = [words[0] for words in (entry.command, entry.backend, entry.setup) if words]
    if entry.backend == POSTGRESQL:
        programs.remove(entry.backend[0])
    texts = (*entry.command, *entry.backend, *entry.files.values(), *entry.environment.values())
    paths = [*_PATH.findall(" ".join(map(str, texts))), entry.root]
    paths += [entry.log] if entry.address else []
    found = [f"a running server at {entry.address}"] if entry.address else [_FARM]
    found += [f"the program {it}" + " on PATH" * ("/" not in it) for it in programs]
    found += [f"the path {it}" for it in dict.fromkeys(paths) if it and it not in programs]
    if entry.backend == POSTGRESQL:
        found.append("an installed PostgreSQL server")
    if entry.password:
        found.append("the environment variable that `password` in SERVER names")
    listed = "; ".join(found).replace("{project}/", "")
    return f"It also needs {listed}. Run it in the folder that has the project's pyproject.toml."
