"""Starts coverage and the injection detectors in a Python server, before its own code runs."""

from __future__ import annotations

import importlib.machinery
import json
import os
import pathlib
import sys
from collections.abc import Mapping, Sequence
from typing import Any

from fuzzfarm.harness.sandbox import audit
from fuzzfarm.harness.workers.in_server.own_code import OwnCode
from fuzzfarm.targets.support import stale_bytecode
from fuzzfarm.targets.toolkit.servers.coverage.python_channel import Channel
from fuzzfarm.targets.toolkit.servers.coverage.shared_memory import SEGMENT
from fuzzfarm.targets.toolkit.servers.python_probe import VARIABLE


class _Lent:
    """The import finder of last resort for the farm's packages that the server lacks."""

    def __init__(self, folders: Mapping[str, str]) -> None:
        self._folders = folders

    def find_spec(
        self, name: str, _path: Sequence[str] | None = None, _target: object = None
    ) -> importlib.machinery.ModuleSpec | None:
        """Return the spec of one of those packages, or None for any other module."""
        folder = self._folders.get(name)
        return importlib.machinery.PathFinder.find_spec(name, [folder]) if folder else None


def start() -> None:
    """Do what the worker that has started this server asks for."""
    stale_bytecode.reject_on_import()
    request: dict[str, Any] = json.loads(os.environ[VARIABLE])
    own = OwnCode(request["project"], request["modules"], sys.orig_argv)
    if request["lines"]:
        from fuzzfarm.harness.workers.analysis import arc_log

        arc_log.start(pathlib.Path(request["lines"]), own)
    try:
        channel = Channel(int(os.environ[SEGMENT]))
    except (KeyError, OSError):  # another IPC namespace; the summary calls the search unguided
        return
    if request["detectors"]:
        from fuzzfarm.harness.workers.in_server.detectors import ServerWatch

        ServerWatch(tuple(request["detectors"]), channel, pathlib.Path(request["folder"]))
    if request["is_guided"]:
        from fuzzfarm.harness.workers.in_server import branches

        if request["python"] == sys.implementation.cache_tag:  # atheris is compiled for one version
            sys.meta_path.append(_Lent(request["packages"]))
        branches.BranchProbe(own, channel).install()
        # A script that only starts a server in another language opens no socket.
        audit.listen(["socket.bind"], lambda *_: channel.announce())
