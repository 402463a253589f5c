"""Replays a recording, to see which code each call reaches and which properties hold.

The arguments are a specification file, a `suite_log`, and `PROPERTIES` if those are wanted. The log
has the index of each call before the arcs that no earlier call took. No failure is reported.
"""

from __future__ import annotations

import collections
import os
import pathlib
import random
import sys
import time
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.engines.byte_mutation.loop import ExecutionOutcome
from fuzzfarm.harness.engines.programs.model.knowledge import EFFECTS
from fuzzfarm.harness.engines.programs.search.session import ProgramSession
from fuzzfarm.harness.workers import confinement, limits
from fuzzfarm.harness.workers.analysis import suite_log
from fuzzfarm.harness.workers.analysis.library_tracer import CallerTracer
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol import answers, last_input
from fuzzfarm.harness.workers.protocol.spec import Spec, read
from fuzzfarm.targets.frontends.pyfunction.programs.program import dumps
from fuzzfarm.targets.frontends.pyfunction.programs.recording import stored
from fuzzfarm.targets.support.errors import FarmError

PROPERTIES: Final = "properties"
CORPUS: Final = "package run"
"""The origin of the calls that a package run has generated."""
CALL_S, ORIGIN_S, PROPERTIES_S = 0.5, 8.0, 5.0
"""The CPU time for one call, for all calls of one origin, and for trying the properties."""


def main(arguments: list[str]) -> int:
    """Replay the recording, and answer with the properties and the number of skipped calls."""
    limits.die_with_parent()
    limits.no_core_file()
    spec, log = read(pathlib.Path(arguments[0])), suite_log.Writer(pathlib.Path(arguments[1]))
    folder = pathlib.Path(spec.folder)
    recording = stored.parse(pathlib.Path(spec.recording).read_bytes().split(b"\n"))
    confinement.begin_loading(spec)
    try:
        loaded = load_job(spec, instrumented=False)
        session = _session(spec, loaded, recording)
        tracer = CallerTracer(log, loaded.adapter.calls.settings.own)
        late = _replay(session, recording.calls, tracer)
        learned = []
        if PROPERTIES in arguments:
            learned = _properties(session)
        answers.write(folder, {"late": late, PROPERTIES: learned})
    except FarmError as error:
        answers.write(folder, error)
    os._exit(0)  # Python would wait for the threads that calls have started


def _session(spec: Spec, loaded: Loaded, recording: stored.Recording) -> ProgramSession:
    """Return a session that leaves out the same callables as a package run."""
    session = ProgramSession(
        loaded.adapter.calls,
        random.Random(0),
        run=lambda data: loaded.run(data, loaded.adapter),
        report=lambda _error, _data: ExecutionOutcome.IGNORED,
    )
    session.is_learning = True
    for name in recording.effects:
        session.knowledge.leave_out(name, EFFECTS)
    confinement.begin_executing(spec, pathlib.Path(spec.folder))
    confinement.also_on_block(session.blocked)
    last_input.create(pathlib.Path(spec.folder), 0)
    limits.limit_unwatched_memory(loaded.check.memory_mib)
    session.interruptions.start()
    return session


def _replay(session: ProgramSession, calls: Sequence[stored.Call], tracer: CallerTracer) -> int:
    """Run the calls, and return the number for which there was no time."""
    spent_s, late = collections.defaultdict[str, float](float), 0
    for index, call in enumerate(calls):
        if spent_s[call.origin] > ORIGIN_S:
            late += 1
            continue
        try:
            data = dumps(session.knowledge.canonical(call.program))
        except LookupError:  # the package has changed since the corpus was stored
            continue
        began_s = time.process_time()
        with session.interruptions.hurried(CALL_S), tracer.tracing(str(index)):
            session.execute(data)
        spent_s[call.origin] += time.process_time() - began_s
        sample = session.sample()
        if sample and sample.has_finished and not call.error and call.origin != CORPUS:
            session.knowledge.record(sample, is_slow=False)
    return late


def _properties(session: ProgramSession) -> list[tuple[object, ...]]:
    """Return the fields of each `Property` that holds for the recorded calls."""
    until_s = time.process_time() + PROPERTIES_S
    with session.interruptions.hurried():
        for _ in session.properties.learn(session.holds, is_recorded=True):
            if time.process_time() > until_s:
                break
    learned = sorted(session.properties.learned.values(), key=lambda prop: bool(prop.doubt))
    return [prop.candidate.prop._replace(evidence=prop.evidence) for prop in learned]


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
