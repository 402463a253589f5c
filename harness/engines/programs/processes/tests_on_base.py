"""Runs the tests that a change has edited on the base, and answers with those that pass there.

The only argument is a `Side` as JSON. A request has the recorder's task, and the edited tests in
the form of `Wishes`.
"""

from __future__ import annotations

import json
import os
import pathlib
from typing import Any

from fuzzfarm.harness.engines.programs.differences.comparisons import Side
from fuzzfarm.harness.engines.programs.processes import observer
from fuzzfarm.harness.engines.programs.processes.call_recorder import MEMORY_MIB
from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.protocol.subjects import check_and_subject
from fuzzfarm.targets.frontends.pyfunction import preparation
from fuzzfarm.targets.frontends.pyfunction.oracles import other_version
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api
from fuzzfarm.targets.frontends.pyfunction.programs.recording import sources, stored, suites
from fuzzfarm.targets.frontends.pyfunction.programs.recording.schedule import Wishes
from fuzzfarm.targets.frontends.pyfunction.programs.recording.wrappers import Recorder
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.support.processes import own_time


def _passing(settings: FunctionSettings, task: dict[str, Any], edited: list[str]) -> list[str]:
    lines: list[bytes] = []
    recorder = Recorder(lines.append, confinement.blocks)
    # The base is imported first, because pytest puts the working tree on the search path.
    recorder.install(Api(settings.own[0], settings.own, is_whole=True))
    wishes = Wishes(edited=edited, only=edited)
    suite = suites.Suite(recorder, lambda: None, own_time.now_s() + task["seconds"], wishes)
    suite.run(sources.commands_of(task, settings), pathlib.Path(task["root"]))
    recording = stored.parse(lines)
    return [call.check.test for call in (*recording.calls, *recording.spare) if call.check]


def main(arguments: list[str]) -> int:
    """Serve the side in the only argument."""
    limits.die_with_parent()
    limits.no_core_file()
    spec = observer.entered(Side(*json.loads(arguments[0])))
    settings = FunctionSettings.of_subject(check_and_subject(spec)[1])

    def answer(request: tuple[dict[str, Any], list[str]]) -> list[str]:
        limits.die_with_parent()
        confinement.begin_executing(spec, pathlib.Path(spec.folder))
        limits.limit_unwatched_memory(MEMORY_MIB)
        preparation.set_up(settings.project, settings.django, [])
        return _passing(settings, *request)

    confinement.begin_loading(spec)
    other_version.serve(answer)
    os._exit(0)  # the package's threads must not delay the exit
