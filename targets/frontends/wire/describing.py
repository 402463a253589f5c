"""Completes the subjects of `wire` with a server's seeds, corpus and graph."""

from __future__ import annotations

import dataclasses
import pathlib
import re

from fuzzfarm.targets.discovery import attached_servers, server_subjects
from fuzzfarm.targets.frontends.wire import TARGET
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.kinds import Inputs, Subject
from fuzzfarm.targets.toolkit.servers.settings import TABLE, ServerSettings


def entry_named(name: str) -> ServerSettings:
    """Return the settings of a server. Raise FarmError unless `wire` may be used on it."""
    entry = server_subjects.entry_named(name)
    if entry.address and entry.target != "wire":
        raise FarmError(
            f"[{TABLE}.{name}] allows only the target {entry.target} on {entry.address}: add an "
            'entry with target = "wire" if that server may receive arbitrary bytes'
        )
    return entry


def selection_of(entry: ServerSettings) -> str:
    """Return the shortest selection that fuzzes a server with `wire`."""
    return f"wire@{entry.name}" if entry.target == "wire" else f"wire@server://{entry.name}"


def seeds_folder(entry: ServerSettings) -> pathlib.Path:
    """Return the folder that `fuzz record` writes and a run reads. It need not exist."""
    return pathlib.Path(entry.project, entry.seeds or f".fuzzfarm/wire/seeds/{_slug(entry.name)}")


def server(name: str) -> Subject:
    """Return the subject for an entry of the project's settings."""
    entry = entry_named(name)
    subject = server_subjects.described(TARGET.subjects["server"], name)
    facts = subject.described
    if entry.graph and facts is not None:
        folders = (entry.project, str(pathlib.Path(entry.project, "src")))
        limits = {**facts.limits, "graph": entry.graph}
        facts = dataclasses.replace(facts, limits=limits, folders=folders)
    return dataclasses.replace(subject, described=facts, inputs=_inputs(entry))


def address(host_and_port: str) -> Subject:
    """Return the subject for an address, with the seeds of its entry if it has one."""
    entry = attached_servers.at(host_and_port, "wire")
    inputs = _inputs(entry) if entry else Inputs(_slug(host_and_port), dictionary=None)
    return dataclasses.replace(TARGET.subjects["tcp"], describe=None, inputs=inputs)


def _inputs(entry: ServerSettings) -> Inputs:
    return Inputs(_slug(entry.name), seeds=str(seeds_folder(entry)), dictionary=None)


def _slug(name: str) -> str:
    return re.sub(r"[^\w-]", "_", name)
